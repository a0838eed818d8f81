// ReceiverPace decides when a webhook may get another request.
//
// A receiver with few workers queues requests, and still works on those that have timed out. So the
// number in flight follows the time that answers take, and settles before any is late. The class
// also keeps webhook.rate_max, and decides which failures start the backoff of its RequestPace,
// which must outlive it. Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/net/http_call.h"
#include "config/config.h"
#include "sinks/keyed/request_pace.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class ReceiverPace {
 public:
  /// The concurrency before the first answer. Only late answers, not failures, reduce it further.
  static constexpr std::size_t kRequestsFirst = 6;

  /// The state in which a request began.
  struct Request {
    std::uint64_t number = 0;
    std::uint64_t round = 0;
    MonoTime sent_at{};
    std::size_t in_flight = 0;  ///< With itself.
    std::size_t window = 0;
  };

  ReceiverPace(RequestPace& backoff, const WebhookConfig& config);

  void advance(MonoTime now);
  std::optional<MonoTime> deadline() const;
  /// Returns how many requests may be in flight, which is zero during a pause.
  std::size_t window() const { return spaced_ ? 0 : std::min(capacity_, backoff_.window()); }
  std::size_t risky_sends_max() const { return std::max<std::size_t>(window() / 2, 1); }

  Request begin(std::size_t others_in_flight, MonoTime now);
  void end(const Request& request, const HttpReply& reply, const SendOutcome& outcome,
           MonoTime now);

 private:
  void note_delivery(const Request& request, MonoTime now);
  void note_timeout(const Request& request, MonoTime now);

  RequestPace& backoff_;
  const std::size_t requests_max_;
  const MonoTime::duration timeout_;
  const MonoTime::duration spacing_;  ///< Between two requests, by webhook.rate_max.
  MonoTime next_request_at_{};
  bool spaced_ = false;  ///< True until then.

  std::size_t capacity_;
  MonoTime::duration fastest_;  ///< What an answer takes if it waits in no queue.
  /// A gateway in front of the receiver may give up before our own timeout.
  MonoTime::duration seen_timeout_;
  MonoTime seen_timeout_until_{};
  std::size_t too_many_ = 0;  ///< The requests in flight at the last timeout.
  /// The deliveries that a step up to so many takes, and those made so far.
  std::size_t deliveries_per_step_ = 1;
  std::size_t deliveries_ = 0;

  std::uint64_t last_number_ = 0;
  /// The timeout of a request up to this one says nothing about the present load.
  std::uint64_t outdated_number_ = 0;
  std::optional<MonoTime> delivered_at_;
};

}  // namespace outrider
