// SlotHolder is the relay through which a repair works: one that runs, or one of its own.
//
// Only the holder of the slot can tell a missed row from one in flight, and only it ends gaps.
// Calls block in the Activity, which must outlive the holder. They fail if the relay stops, or is
// not ready and sends nothing for the timeout.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "commands/shared/losses/damage.h"
#include "commands/shared/terminal/activity.h"
#include "service/pipeline/republish.h"

namespace outrider {

class SlotHolder {
 public:
  virtual ~SlotHolder() = default;

  struct State {
    bool has_receipts = false;
    bool recovers = false;  ///< It sends recent missed rows by itself.
    std::vector<Gap> gaps;
  };
  /// Waits until the relay streams, and is in no recovery.
  virtual Result<State> await_stream() = 0;
  /// Records in the gaps that they wait for the operator, so that nothing advises another repair.
  virtual Result<> await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) = 0;

  struct MissingRows {
    bool only_counts = false;
    std::string table = {};  ///< Empty: all.
    std::string where = {};
    bool ignores_receipts = false;  ///< Every row that `where` selects counts as missing.
  };
  /// `republish --missing`, or else a plain `republish`. The former has each table audited, unless
  /// the relay has done that since this object was made.
  virtual Result<RepublishProgress> republish_missing(const MissingRows& rows) = 0;
};

/// A relay that runs on the repair's terms (service/pipeline/repair_starts.h).
class RepairRelay : public SlotHolder {
 public:
  /// Starts it, and returns when a recovery has sent all that it can.
  virtual Result<> catch_up() = 0;
  /// Drains it, and frees the slot. Call it after a failure too.
  virtual Result<> stop() = 0;
  virtual std::uint64_t recovered_rows() const = 0;
  virtual std::uint64_t dead_letters() const = 0;
};

/// Shows the progress of a republish. It fails once that has waited for `timeout`, on some trouble
/// or for acknowledgements. A comparison may take any time.
class RepublishWatch {
 public:
  RepublishWatch(verify::Activity& activity, std::chrono::seconds timeout)
      : activity_(activity), timeout_(timeout), progress_at_(activity.now().mono) {}

  Result<> check(const RepublishProgress& progress);

 private:
  verify::Activity& activity_;
  std::chrono::seconds timeout_;
  MonoTime progress_at_;
  std::uint64_t done_ = 0;  ///< The rows that are compared or settled.
};

/// Turns a republish until it is done, or times out.
Result<RepublishProgress> run_republish(Republish& republish, verify::Activity& activity,
                                        std::chrono::seconds timeout);

/// The value of RepublishOrder::audit_age_max that accepts an audit which began after `since`.
std::chrono::milliseconds age_of(MonoTime since, const verify::Activity& activity);

Result<> rest_for(verify::Activity& activity, std::chrono::milliseconds time);

/// The error of a repair whose relay does not get on, for this reason.
Error repair_stalled(const std::string& reason);

}  // namespace outrider
