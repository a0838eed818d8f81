// EventBatch::Loan ties a batch of the public API to the queue that has lent it.
#pragma once

#include <memory>
#include <utility>

#include "outrider/event_batch.h"
#include "sinks/handler/handler_queue.h"

namespace outrider {

class EventBatch::Loan {
 public:
  Loan(std::shared_ptr<HandlerQueue> queue, HandlerQueue::Loan loan)
      : queue_(std::move(queue)), loan_(std::move(loan)) {}
  ~Loan() { answer({HandlerAnswer::Kind::dropped}); }
  Loan(const Loan&) = delete;
  Loan& operator=(const Loan&) = delete;

  const HandlerBatch& batch() const { return *loan_.batch; }

  void answer(HandlerAnswer given) {
    if (!std::exchange(is_answered_, true)) queue_->answer(loan_, std::move(given));
  }

 private:
  const std::shared_ptr<HandlerQueue> queue_;
  const HandlerQueue::Loan loan_;
  bool is_answered_ = false;
};

}  // namespace outrider
