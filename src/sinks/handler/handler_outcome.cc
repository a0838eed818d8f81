#include "sinks/handler/handler_outcome.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "base/text.h"

namespace outrider {
namespace {

/// An event that waits holds the slot back, so a mistaken delay must end some time.
constexpr std::chrono::milliseconds kDelayMax = std::chrono::hours(1);

}  // namespace

SendOutcome handler_outcome(std::uint64_t ticket, const HandlerAnswer& answer) {
  SendOutcome outcome{ticket};
  switch (answer.kind) {
    case HandlerAnswer::Kind::done:
      return outcome;
    case HandlerAnswer::Kind::rejected:
      outcome.kind = SendOutcome::Kind::refused;
      outcome.error = {{ErrorKind::poison, "the handler has rejected the event",
                        "its dead letter has the handler's reason", "REJECTED"}};
      break;
    case HandlerAnswer::Kind::retry_later:
      outcome.kind = SendOutcome::Kind::again;
      outcome.error = {transient("the handler asks for the event again later",
                                 "events are safe; see the service's own log", "RETRY_LATER")};
      outcome.is_asked_for = true;
      outcome.delay = std::clamp(answer.delay, std::chrono::milliseconds(0), kDelayMax);
      break;
    case HandlerAnswer::Kind::failed:
      outcome.kind = SendOutcome::Kind::failed;
      outcome.error = {transient("the handler has thrown an exception",
                                 "events are safe; see the service's own log", "HANDLER_FAILED")};
      break;
    case HandlerAnswer::Kind::dropped:
      outcome.kind = SendOutcome::Kind::again;
      outcome.error = {transient("the service has destroyed a batch without an answer",
                                 "events are safe; call done() or fail() on each batch",
                                 "NO_ANSWER")};
      break;
  }
  outcome.error.answer = start_of_answer(answer.reason);
  return outcome;
}

SendOutcome listed_event_outcome(std::uint64_t ticket) {
  return {ticket,
          SendOutcome::Kind::refused,
          {{ErrorKind::poison, "handler.reject_ids lists the event",
            "mend the handler, remove the id from that option, and retry the dead letter",
            "REJECTED_BY_ID"}}};
}

Error hung_handler_error(const std::vector<MessagePtr>& batch) {
  const Message& first = *batch.front();
  std::string events = "event " + quote_escaping(first.row.event.event_id, '"') + " (topic " +
                       quote_escaping(first.record.topic, '"') + ")";
  if (batch.size() > 1) events += " and the " + std::to_string(batch.size() - 1) + " behind it";
  return caused_by(
      ErrorCause::hung_handler,
      transient("the handler has not answered for " + events,
                "events are safe, but the slot retains WAL until it does; if it hangs, restart the "
                "service, and if it then hangs again, put the id into handler.reject_ids",
                "HANDLER_TIMEOUT"));
}

Error missing_handler_error() {
  return transient("no thread of the service asks for events",
                   "events are safe; call serve() or next() of the EmbeddedRelay on a thread",
                   "NO_HANDLER");
}

}  // namespace outrider
