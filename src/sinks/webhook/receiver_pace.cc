#include "sinks/webhook/receiver_pace.h"

#include <chrono>

namespace outrider {
namespace {

/// A turn that is late by this much is made up for, or high rates would never be reached.
constexpr std::chrono::milliseconds kSpacingSlack{2};
/// A receiver that has taken an event within this time is not slowed down for another's failure.
constexpr std::chrono::seconds kLatelyDelivered{2};
/// A status 504 that comes sooner is no timeout of a gateway.
constexpr std::chrono::milliseconds kGatewayTimeoutMin{500};
constexpr std::chrono::minutes kGatewayTimeoutMemory{10};
constexpr std::size_t kDeliveriesPerStepMax = 256;

}  // namespace

ReceiverPace::ReceiverPace(RequestPace& backoff, const WebhookConfig& config)
    : backoff_(backoff),
      requests_max_(static_cast<std::size_t>(config.requests_max)),
      timeout_(std::chrono::milliseconds(config.timeout_ms)),
      spacing_(config.rate_max == 0
                   ? MonoTime::duration::zero()
                   : MonoTime::duration(std::chrono::seconds(1)) / config.rate_max),
      capacity_(std::min(kRequestsFirst, requests_max_)),
      fastest_(timeout_),
      seen_timeout_(timeout_) {}

void ReceiverPace::advance(MonoTime now) {
  backoff_.advance(now);
  spaced_ = now < next_request_at_;
}

std::optional<MonoTime> ReceiverPace::deadline() const {
  return spaced_ ? earliest(backoff_.pause_end(), next_request_at_) : backoff_.pause_end();
}

ReceiverPace::Request ReceiverPace::begin(std::size_t others_in_flight, MonoTime now) {
  const Request request{++last_number_, backoff_.round(), now, others_in_flight + 1, window()};
  next_request_at_ = std::max<MonoTime>(next_request_at_, now - kSpacingSlack) + spacing_;
  spaced_ = now < next_request_at_;
  return request;
}

void ReceiverPace::end(const Request& request, const HttpReply& reply, const SendOutcome& outcome,
                       MonoTime now) {
  using Kind = SendOutcome::Kind;
  if (outcome.kind == Kind::again) return backoff_.set_back(request.round, now);
  if (outcome.kind == Kind::delivered) note_delivery(request, now);
  if (outcome.kind != Kind::failed) return backoff_.succeed(request.round);
  // Messages that have failed before fill only half of the window, so they alone are no overload.
  const bool overload = outcome.failure == FailureClass::unanswered && request.in_flight > 1 &&
                        2 * request.in_flight > request.window;
  const bool outage = (!delivered_at_ || now - *delivered_at_ >= kLatelyDelivered) &&
                      request.in_flight >= request.window / 2;
  if (overload || outage) backoff_.set_back(request.round, now);
  const bool late =
      reply.timed_out || (reply.status == 504 && now - request.sent_at >= kGatewayTimeoutMin);
  if (overload && late && request.number > outdated_number_) note_timeout(request, now);
}

void ReceiverPace::note_delivery(const Request& request, MonoTime now) {
  // An older request that is still open hangs for a reason of its own, and not in a queue.
  outdated_number_ = std::max(outdated_number_, request.number);
  delivered_at_ = now;
  const MonoTime::duration took = now - request.sent_at;
  const MonoTime::duration limit = now < seen_timeout_until_ ? seen_timeout_ : timeout_;
  fastest_ = request.in_flight == 1 ? took : std::min(fastest_, took);
  if (took > fastest_ && took - fastest_ > (limit - fastest_) * 2 / 3) {
    // Requests that began before the last step down have been allowed for.
    if (request.in_flight <= capacity_ + 1 || took > limit * 4 / 5) {
      capacity_ = std::max<std::size_t>(capacity_ - 1, 1);
    }
    return;
  }
  if (capacity_ == requests_max_) return;
  // One more request is safe if even a single worker would answer them all in half of the time.
  const double growth = static_cast<double>(capacity_ + 1) / static_cast<double>(request.in_flight);
  const bool safe = took * growth <= limit / 2;
  const bool worth_trying =
      request.in_flight >= capacity_ && (took - fastest_) * growth <= (limit - fastest_) / 2;
  if (!safe && !worth_trying) return;
  if (!safe && capacity_ + 1 >= too_many_ && ++deliveries_ < deliveries_per_step_) return;
  deliveries_ = 0;
  if (++capacity_ > too_many_) {
    deliveries_per_step_ = std::max<std::size_t>(deliveries_per_step_ / 2, 1);
  }
}

void ReceiverPace::note_timeout(const Request& request, MonoTime now) {
  outdated_number_ = last_number_;
  capacity_ = std::max<std::size_t>(std::min(capacity_, request.in_flight) / 2, 1);
  // A receiver that has answered nothing meanwhile is down, which says nothing about its workers.
  if (delivered_at_ < request.sent_at) return;
  too_many_ = request.in_flight;
  deliveries_ = 0;
  deliveries_per_step_ = std::min(8 * deliveries_per_step_, kDeliveriesPerStepMax);
  seen_timeout_ = std::min(now - request.sent_at, timeout_);
  seen_timeout_until_ = now + kGatewayTimeoutMemory;
}

}  // namespace outrider
