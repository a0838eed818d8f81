#include "sinks/handler/handler_queue.h"

#include <algorithm>
#include <functional>
#include <string_view>

namespace outrider {
namespace {

/// Events without a key have no order, and so hold nothing back.
template <typename Visit>
void for_each_key_hash(const HandlerBatch& batch, const Visit& visit) {
  const std::hash<std::string_view> hash;
  const std::size_t pipeline = hash(batch.sender->pipeline());
  for (const MessagePtr& message : batch.messages) {
    if (const auto& key = message->record.key) visit(pipeline ^ hash(*key));
  }
}

}  // namespace

void HandlerQueue::offer(std::vector<HandlerBatchPtr> batches) {
  {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty()) attended_at_ = std::chrono::steady_clock::now();
    for (HandlerBatchPtr& batch : batches) {
      ++batch->sender->waiting_;
      waiting_.push_back(std::move(batch));
    }
  }
  changed_.notify_one();
}

HandlerQueue::News HandlerQueue::collect(HandlerSender& sender) {
  const std::lock_guard lock(mutex_);
  return {std::exchange(sender.answers_, {}), sender.waiting_};
}

void HandlerQueue::withdraw(HandlerSender& sender, std::uint64_t last_ticket) {
  const std::lock_guard lock(mutex_);
  sender.withdrawn_ = last_ticket;
  sender.answers_.clear();
  sender.waiting_ = 0;
  std::erase_if(waiting_, [&sender](const auto& batch) { return batch->sender.get() == &sender; });
}

std::optional<HandlerQueue::Loan> HandlerQueue::oldest_loan(const std::string& pipeline) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [number, loan] : loans_) {
    if (loan.batch->sender->pipeline() == pipeline) return loan;
  }
  return std::nullopt;
}

std::optional<MonoTime> HandlerQueue::unattended_since() const {
  const std::lock_guard lock(mutex_);
  if (waiting_.empty() || !loans_.empty() || attendants_ > 0) return std::nullopt;
  return attended_at_;
}

void HandlerQueue::close() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  changed_.notify_all();
}

std::optional<HandlerQueue::Loan> HandlerQueue::take(std::optional<MonoTime> until) {
  const Attendance attendance(*this);
  std::unique_lock lock(mutex_);
  const auto is_free = [this](const HandlerBatchPtr& batch) { return !has_key_out(*batch); };
  while (!is_closed_) {
    const auto found = std::ranges::find_if(waiting_, is_free);
    if (found == waiting_.end()) {
      if (until && std::chrono::steady_clock::now() >= *until) break;
      until ? static_cast<void>(changed_.wait_until(lock, *until)) : changed_.wait(lock);
      continue;
    }
    Loan loan = lend(*found);
    waiting_.erase(found);
    const bool was_last = --loan.batch->sender->waiting_ == 0;
    const bool has_more = !waiting_.empty();
    lock.unlock();
    if (was_last) loan.batch->sender->doorbell_.ring();
    if (has_more) changed_.notify_one();  // Each thread that finds work wakes the next.
    return loan;
  }
  return std::nullopt;
}

void HandlerQueue::answer(const Loan& loan, HandlerAnswer answer) {
  const HandlerBatch& batch = *loan.batch;
  HandlerSender& sender = *batch.sender;
  std::unique_lock lock(mutex_);
  loans_.erase(loan.number);
  for_each_key_hash(batch, [this](std::size_t key) { keys_out_.erase(key); });
  attended_at_ = std::chrono::steady_clock::now();
  const bool is_first = sender.answers_.empty();
  if (!sender.has_withdrawn(batch.ticket)) {
    sender.answers_.emplace_back(batch.ticket, std::move(answer));
  }
  const bool may_free_others = !waiting_.empty();
  lock.unlock();
  if (is_first) sender.doorbell_.ring();
  if (may_free_others) changed_.notify_one();
}

bool HandlerQueue::has_key_out(const HandlerBatch& batch) const {
  if (keys_out_.empty()) return false;
  bool is_out = false;
  for_each_key_hash(batch, [&](std::size_t key) { is_out = is_out || keys_out_.contains(key); });
  return is_out;
}

HandlerQueue::Loan HandlerQueue::lend(const HandlerBatchPtr& batch) {
  for_each_key_hash(*batch, [this](std::size_t key) { keys_out_.insert(key); });
  Loan loan{batch, ++last_loan_, std::chrono::steady_clock::now()};
  loans_.emplace_hint(loans_.end(), loan.number, loan);
  return loan;
}

}  // namespace outrider
