// OwnRelay runs the pipeline within the repair, if no other relay holds the slot.
//
// It replaces a lost slot and recovers its rows whatever the configuration says, but takes no new
// snapshot and cleans nothing up. All its progress is in the checkpoint and the receipts, so it can
// be killed like any relay. It is turned whenever the Activity waits.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "commands/repair/slot_holder.h"

namespace outrider {

class Pipeline;

/// Whether the relay that replaces a lost slot records all the gap that is due. Otherwise the
/// repair has to. `config` is the operator's, without what the repair sets for one start.
bool relay_answers_for_gap(const PipelineConfig& config, const Damage& damage, bool recovers);

class OwnRelay final : public SlotHolder {
 public:
  OwnRelay(PipelineConfig config, const Damage& damage, verify::Activity& activity, Log& log,
           std::chrono::seconds timeout);
  ~OwnRelay() override;

  /// As RecoverySource::vouch_for(). Call it before catch_up().
  void vouch_for(std::map<std::string, std::string> doubts) { vouched_ = std::move(doubts); }
  /// Returns when all that the slot and a recovery can bring has been sent.
  Result<> catch_up();
  /// Drains, and frees the slot. Call it after a failure too.
  Result<> stop();
  std::uint64_t recovered_rows() const;
  std::uint64_t dead_letters() const;

  Result<State> await_stream() override;
  Result<RepublishProgress> republish_missing(const MissingRows& rows) override;

 private:
  Result<> start_and_catch_up();
  Result<std::optional<MonoTime>> turn();
  void record_slot_gap(Now now);
  bool streams() const;

  const PipelineConfig config_;
  const Damage& damage_;
  verify::Activity& activity_;
  Log& log_;
  const std::chrono::seconds timeout_;
  std::string slot_loss_;
  std::map<std::string, std::string> vouched_;
  bool has_recorded_gap_ = false;
  std::unique_ptr<Pipeline> pipeline_;
  std::uint64_t acknowledged_ = 0;
  MonoTime progress_at_{};
};

}  // namespace outrider
