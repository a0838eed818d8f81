#include "core/relay/receipt_ledger.h"

#include <algorithm>
#include <variant>

namespace outrider {

void ReceiptLedger::stream_started(const SlotIdentity& identity, Now now) {
  exact_.reset();
  slot_was_lost_ = false;
  loaded_position_ = Lsn();
  if (store_ != nullptr) store_->open(identity, now);
}

bool ReceiptLedger::poll_claimed(CheckpointStore& checkpoints, const SlotIdentity& identity,
                                 Lsn slot) {
  using State = ReceiptStore::State;
  if (store_ != nullptr) {
    if (store_->state() == State::loaded) claim(checkpoints, identity, slot);
    if (store_->state() != State::open && store_->state() != State::unused) return false;
    in_use_ = store_->state() == State::open;
    has_run_without_ = !in_use_;
  }
  checkpoints.note_receipts_from(in_use_ ? receipts_from_ : Lsn::max());
  return true;
}

void ReceiptLedger::claim(const CheckpointStore& checkpoints, const SlotIdentity& identity,
                          Lsn slot) {
  const StoredReceipts& stored = store_->loaded();
  const std::optional<StoredPosition> checkpoint = checkpoints.loaded();
  // A relay without receipts may have confirmed up to its checkpoint.
  receipts_from_ = checkpoint && checkpoint->identity.system_id == identity.system_id
                       ? std::min({checkpoint->receipts_from, checkpoint->point.lsn, slot})
                       : Lsn();
  const bool anew = stored.is_interrupted || has_run_without_ || receipts_from_ > stored.position;
  if (!anew && stored.position.is_valid() && !stored.predates_promotion) exact_ = stored.position;
  slot_was_lost_ = stored.slot_was_lost;
  if (slot_was_lost_) exact_ = stored.position;
  if (!anew) loaded_position_ = stored.position;
  is_of_one_writer_ = checkpoint && checkpoint->writer == stored.writer;
  selection_differed_ |= stored.selection_differs;
  store_->claim(checkpoints.writer(), anew);
}

void ReceiptLedger::stream_joined(Lsn begins_at) {
  while (!entries_.empty()) pop(in_use_ && is_settled(entries_.front()));
  begins_at_ = std::max(begins_at_, begins_at);
}

void ReceiptLedger::link_lost() {
  if (store_ != nullptr) store_->withdraw();
}

bool ReceiptLedger::identify(const Change& change) {
  identified_.clear();
  const Insert* const insert = std::get_if<Insert>(&change);
  return !in_use_ || insert == nullptr || insert->change != nullptr ||
         store_->identify(*insert, identified_);
}

void ReceiptLedger::keep(Reason reason, std::uint64_t sequence, Lsn commit_lsn) {
  if (identified_.empty()) return;
  if (reason == Reason::sent) selection_differed_ = false;
  if (reason == Reason::skipped && commit_lsn.is_valid()) {
    // A row before these positions has its receipt already, or lies in a gap.
    if (commit_lsn < std::max(store_->durable(), begins_at_)) return;
    // A position that was reached with another filter does not show that this row was sent.
    const bool overflows = rows_.size() > kUnverifiedBytesMax && !history_.has_verified(commit_lsn);
    if (overflows || selection_differed_) return store_->forgo(identified_);
  }
  entries_.push_back(
      {sequence, commit_lsn, static_cast<std::uint32_t>(identified_.size()), reason});
  rows_.insert(rows_.end(), identified_.begin(), identified_.end());
}

void ReceiptLedger::withhold(std::uint64_t sequence) {
  if (in_use_) withheld_.insert(sequence);
}

bool ReceiptLedger::is_settled(const Entry& entry) const {
  return !tracker_.awaits(entry.sequence) &&
         (entry.reason == Reason::sent || !entry.commit_lsn.is_valid() ||
          history_.has_verified(entry.commit_lsn));
}

void ReceiptLedger::pop(bool gets_receipt) {
  const Entry entry = entries_.front();
  entries_.pop_front();
  const auto end = rows_.begin() + entry.bytes;
  // A skipped row may be one that was withheld when it first came.
  has_withheld_ |= !withheld_.empty();
  const bool is_withheld =
      has_withheld_ && (withheld_.erase(entry.sequence) > 0 || entry.reason == Reason::skipped);
  if (gets_receipt && !is_withheld) {
    popped_.resize(entry.bytes);
    std::copy(rows_.begin(), end, popped_.data());
    store_->add(popped_);
  }
  rows_.erase(rows_.begin(), end);
}

void ReceiptLedger::save(Lsn flushed, SaveMode mode) {
  if (!in_use_) return;
  while (!entries_.empty() && is_settled(entries_.front()) && !store_->is_full()) pop(true);
  store_->save(completed(flushed), events_, mode);
}

Lsn ReceiptLedger::completed(Lsn flushed) const {
  // While a replay is being verified, it may still bring rows from before the flushed position.
  Lsn position = std::min(flushed, history_.verified());
  if (!entries_.empty()) position = std::min(position, entries_.front().commit_lsn);
  return position;
}

bool ReceiptLedger::has_unwritten() const {
  return in_use_ &&
         (store_->has_unwritten() || (!entries_.empty() && is_settled(entries_.front())));
}

}  // namespace outrider
