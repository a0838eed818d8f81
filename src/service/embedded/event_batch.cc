#include "service/embedded/event_batch.h"

#include <utility>

namespace outrider {
namespace {

class QueueLoan final : public client_detail::BatchLoan {
 public:
  QueueLoan(std::shared_ptr<HandlerQueue> queue, HandlerQueue::Loan loan)
      : queue_(std::move(queue)), loan_(std::move(loan)) {}

  std::string_view pipeline() const noexcept override { return loan_.batch->sender->pipeline(); }
  bool is_obsolete() const noexcept override {
    return loan_.batch->sender->has_withdrawn(loan_.batch->ticket);
  }

 private:
  void take(HandlerAnswer given) override { queue_->answer(loan_, std::move(given)); }

  const std::shared_ptr<HandlerQueue> queue_;
  const HandlerQueue::Loan loan_;
};

RelayedEvent event_of(const Message& message, std::uint32_t sends, Lsn unsent_from) {
  const Record& record = message.record;
  const RowDetails& row = message.row;
  RelayedEvent event{row.event.event_id, row.event.event_type, record.topic,
                     record.key,         record.value,         {}};
  event.headers.reserve(record.headers.size());
  for (const RecordHeader& header : record.headers) {
    event.headers.emplace_back(header.name, header.value);
  }
  const bool is_from_transaction = row.xid != 0;
  if (is_from_transaction) {
    event.commit_time = row.commit_time;
    event.position = {row.place.commit_lsn.to_wire(), row.place.index};
  }
  event.attempt = row.earlier_attempts + sends;
  event.is_late = row.is_late;
  event.may_be_repeat = !is_from_transaction || row.is_late || event.attempt > 1 ||
                        row.place.commit_lsn < unsent_from;
  return event;
}

}  // namespace

EventBatch event_batch_of(std::shared_ptr<HandlerQueue> queue, HandlerQueue::Loan loan) {
  const HandlerBatch& batch = *loan.batch;
  const Lsn unsent_from = batch.sender->unsent_from();
  std::vector<RelayedEvent> events;
  events.reserve(batch.messages.size());
  for (std::size_t i = 0; i < batch.messages.size(); ++i) {
    events.push_back(event_of(*batch.messages[i], batch.sends[i], unsent_from));
  }
  return {std::make_unique<QueueLoan>(std::move(queue), std::move(loan)), std::move(events)};
}

}  // namespace outrider
