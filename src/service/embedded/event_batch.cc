#include "service/embedded/event_batch.h"

namespace outrider {
namespace {

RelayedEvent event_of(const Message& message) {
  const Record& record = message.record;
  const OutboxEvent& row = message.row.event;
  RelayedEvent event{row.event_id, row.event_type, record.topic, record.key, record.value, {}};
  event.headers.reserve(record.headers.size());
  for (const RecordHeader& header : record.headers) {
    event.headers.emplace_back(header.name, header.value);
  }
  return event;
}

HandlerAnswer answer_for(const std::exception_ptr& error) {
  using Kind = HandlerAnswer::Kind;
  if (!error) return {Kind::failed};
  try {
    std::rethrow_exception(error);
  } catch (const RejectEvent& rejection) {
    return {Kind::rejected, rejection.what()};
  } catch (const RetryLater& retry) {
    return {Kind::retry_later, retry.what(), retry.delay().value_or(std::chrono::milliseconds(0))};
  } catch (const std::exception& other) {
    return {Kind::failed, other.what()};
  } catch (...) {
    return {Kind::failed, "an exception that is no std::exception"};
  }
}

}  // namespace

EventBatch::EventBatch(std::unique_ptr<Loan> loan) : loan_(std::move(loan)) {
  const std::vector<MessagePtr>& messages = loan_->batch().messages;
  events_.reserve(messages.size());
  for (const MessagePtr& message : messages) events_.push_back(event_of(*message));
}

EventBatch::EventBatch(EventBatch&& other) noexcept = default;
EventBatch& EventBatch::operator=(EventBatch&& other) noexcept = default;
EventBatch::~EventBatch() = default;

std::string_view EventBatch::pipeline() const noexcept {
  if (!loan_) return {};
  return loan_->batch().sender->pipeline();
}

bool EventBatch::is_obsolete() const noexcept {
  return !loan_ || loan_->batch().sender->has_withdrawn(loan_->batch().ticket);
}

void EventBatch::done() {
  if (loan_) loan_->answer({HandlerAnswer::Kind::done});
}

void EventBatch::fail(const std::exception_ptr& error) {
  if (loan_) loan_->answer(answer_for(error));
}

}  // namespace outrider
