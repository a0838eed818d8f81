// TableRecovery is the part of a source that sends the rows without a receipt from their tables.
//
// The rows come as changes like any others, with made-up positions below the slot's. So a recovery
// can only begin with a tenure. Thread: loop. Rules: docs/internals/design/receipts.md.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/lsn.h"
#include "base/result.h"

namespace outrider {

struct RecoveryProgress;

/// The error of a lost slot, with the reason why its rows are not recovered.
inline Error unrecovered(Error loss, const std::string& because) {
  const std::string words = "; nothing is sent from the table, because " + because;
  loss.summary = loss.headline() + words;
  loss.message += words;
  return never_retried(std::move(loss));
}

class TableRecovery {
 public:
  virtual ~TableRecovery() = default;

  /// Why the rows of a lost slot cannot be recovered, as a clause; empty if nothing is known
  /// against it. Valid in the source's state `asking`, and once the receipts are claimed.
  virtual std::string obstacle() const = 0;

  /// What the tables and the receipts say before there is a new slot.
  struct Forecast {
    std::string obstacle;  ///< As above.
    Lsn receipts_position;
  };
  /// Asks the server, and returns nothing until it has answered. Valid in state `asking`.
  /// `gap_from` is the epoch if it is not known.
  virtual Result<std::optional<Forecast>> forecast(WallTime gap_from, Now now) = 0;

  /// Creates the missing slot like the lost one, and without a snapshot. Valid in state `asking`.
  virtual void replace_slot() = 0;

  /// The reconciliation has found rows to send. The relay should settle what is in flight, and then
  /// end its tenure.
  virtual bool asks_for_tenure() const = 0;
  /// The last tenure was ended for that purpose.
  virtual bool has_late_rows() const = 0;

  /// Called before the source is joined. `loss` is what the relay reports if the rows turn out not
  /// to be recoverable; nothing if the slot has no gap.
  virtual void begin(RecoveryProgress progress, Trouble loss) = 0;

  /// Called in each turn of a recovery. `is_settled`: every row that was given has its receipt.
  virtual void note_progress(Lsn flushed, bool is_settled) = 0;

  virtual bool is_running() const = 0;
  /// Rows from before the slot's position may be unsent, so that position must not be stored.
  virtual bool owes_rows() const = 0;
  /// The rows in flight cannot be given again, so only a new tenure can go on.
  virtual bool is_broken() const = 0;
};

}  // namespace outrider
