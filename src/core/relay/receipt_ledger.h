// ReceiptLedger is the one place that decides which rows get a receipt, and when.
//
// It keeps the identity of each row from the moment it is read until it is settled. A row that this
// process has sent gets its receipt once the tracker has its acknowledgement. A replayed row that
// is skipped by a position gets one only after WalHistory has verified the replay. Without a store,
// or with an unused one, the ledger limits nothing. Thread: loop. Pure. Limits: the tracker's span,
// and kUnverifiedBytesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include "core/ports/receipt_store.h"
#include "core/relay/ack_tracker.h"
#include "core/relay/wal_history.h"

namespace outrider {

class ReceiptLedger {
 public:
  static constexpr std::size_t kUnverifiedBytesMax = std::size_t{8} << 20U;

  /// Why the relay does not have to send a row later.
  enum class Reason : std::uint8_t { sent, skipped };

  ReceiptLedger(ReceiptStore* store, const AckTracker& tracker, const WalHistory& history)
      : store_(store), tracker_(tracker), history_(history) {}

  void stream_started(const SlotIdentity& identity, Now now);
  /// Returns true once the store is claimed or known to be unused. `checkpoints` must be open.
  /// Its later checkpoints then say from where on the receipts are kept.
  bool poll_claimed(CheckpointStore& checkpoints, const SlotIdentity& identity, Lsn slot);
  /// No relay has confirmed the slot beyond this position; nothing if the receipts cannot tell.
  std::optional<Lsn> exact_position() const { return exact_; }
  bool slot_was_lost() const { return slot_was_lost_; }
  /// Every row that was streamed before it has its receipt; invalid if the receipts begin anew.
  Lsn loaded_position() const { return loaded_position_; }
  /// The same, but invalid if it was reached with other tables or another filter.
  Lsn position_of_same_selection() const { return selection_differed_ ? Lsn() : loaded_position_; }
  /// Whether the process that stored that position has written the loaded checkpoint too.
  bool is_of_one_writer() const { return is_of_one_writer_; }
  /// Drops the rows that are not settled, which the new stream brings again. Call it before the
  /// tracker forgets any. `begins_at` is valid if this relay knows nothing of the rows before it.
  void stream_joined(Lsn begins_at);
  void link_lost();

  /// Notes the row that the next keep() is about. Returns false if the row has to wait.
  bool identify(const Change& change);
  /// `sequence` is the row's in the tracker, or zero if it has none. A row that was read from a
  /// table has no `commit_lsn`.
  void keep(Reason reason, std::uint64_t sequence, Lsn commit_lsn);
  /// The row will be settled although it was neither sent nor stored.
  void withhold(std::uint64_t sequence);
  void count_flushed(std::uint64_t events) { events_ += events; }
  std::uint64_t flushed_events() const { return events_; }
  /// Passes the settled rows to the store, with as much of `flushed` as they complete.
  void save(Lsn flushed, SaveMode mode);
  /// Has the position stored for a stream that has ended. Call save() first.
  void save_after_stream(Lsn flushed) { store_->save_after_stream(completed(flushed)); }

  bool in_use() const { return in_use_; }
  /// The highest position that may be confirmed to the slot.
  Lsn durable() const { return in_use_ ? store_->durable() : Lsn::max(); }
  bool is_full() const { return in_use_ && store_->is_full(); }
  bool has_unwritten() const;

 private:
  struct Entry {
    std::uint64_t sequence = 0;
    Lsn commit_lsn;
    std::uint32_t bytes = 0;
    Reason reason = Reason::sent;
  };

  void claim(const CheckpointStore& checkpoints, const SlotIdentity& identity, Lsn slot);
  Lsn completed(Lsn flushed) const;
  bool is_settled(const Entry& entry) const;
  void pop(bool gets_receipt);

  ReceiptStore* const store_;
  const AckTracker& tracker_;
  const WalHistory& history_;

  bool in_use_ = false;
  bool has_run_without_ = false;  ///< The last stream of this process wrote no receipts.
  bool selection_differed_ = false;
  bool slot_was_lost_ = false;
  bool is_of_one_writer_ = false;
  std::optional<Lsn> exact_;
  Lsn loaded_position_;
  Lsn receipts_from_;
  Lsn begins_at_;
  std::uint64_t events_ = 0;

  std::string identified_;  ///< Empty if the present change gets no receipt.
  std::deque<Entry> entries_;
  std::deque<char> rows_;  ///< The identities of all entries, one after another.
  std::string popped_;
  std::set<std::uint64_t> withheld_;
  bool has_withheld_ = false;
};

}  // namespace outrider
