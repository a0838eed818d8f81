#include "sinks/webhook/receiver_pace.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace outrider {
namespace {

using namespace std::chrono_literals;

struct Served {
  std::size_t requests = 0;
  MonoTime::duration took{};
};

/// Delivers 1,000 events to workers that also finish the requests which have timed out.
Served serve(std::size_t workers, std::chrono::milliseconds each,
             const WebhookConfig& config = {}) {
  constexpr std::size_t kEvents = 1'000;
  const std::chrono::milliseconds timeout(config.timeout_ms);
  const MonoTime start(1h);
  RequestPace backoff(static_cast<std::size_t>(config.requests_max), 1,
                      ReceiverPace::kRequestsFirst);
  ReceiverPace pace(backoff, config);
  std::vector<MonoTime> free_at(workers, start);
  std::multimap<MonoTime, ReceiverPace::Request> open;
  Served served;
  MonoTime now = start;
  for (std::size_t delivered = 0; delivered < kEvents && served.requests < 10 * kEvents;) {
    pace.advance(now);
    for (; open.size() < std::min(pace.window(), kEvents - delivered); ++served.requests) {
      MonoTime& worker = *std::ranges::min_element(free_at);
      worker = std::max(worker, now) + each;
      open.emplace(std::min(worker, now + timeout), pace.begin(open.size(), now));
    }
    now = std::min(pace.deadline().value_or(MonoTime::max()),
                   open.empty() ? MonoTime::max() : open.begin()->first);
    if (open.empty() || open.begin()->first > now) continue;
    const ReceiverPace::Request request = open.extract(open.begin()).mapped();
    const bool late = now - request.sent_at >= timeout;
    const SendOutcome failed{.kind = SendOutcome::Kind::failed,
                             .failure = FailureClass::unanswered};
    pace.end(request, {.body = "", .timed_out = late}, late ? failed : SendOutcome{}, now);
    delivered += late ? 0 : 1;
  }
  served.took = now - start;
  return served;
}

TEST(ReceiverPace, FewWorkersAreKeptBusyAndRepeatLittle) {
  for (const int workers : {1, 2, 4}) {
    for (const auto each : {100ms, 1'000ms, 2'000ms, 6'000ms, 12'000ms, 20'000ms}) {
      const Served served = serve(static_cast<std::size_t>(workers), each);
      SCOPED_TRACE(std::to_string(workers) + " workers, " + std::to_string(each.count()) + " ms");
      EXPECT_LE(served.requests, 1'100U);
      EXPECT_LE(to_seconds(served.took), to_seconds(each * 2'000 / workers));
    }
  }
}

TEST(ReceiverPace, ASlowReceiverWithManyWorkersGetsAllRequests) {
  const Served served = serve(100, 24s);
  EXPECT_EQ(served.requests, 1'000U);
  EXPECT_LE(to_seconds(served.took), 24.0 * 1'000 / 20);
}

TEST(ReceiverPace, TheRateIsReachedAndNotExceeded) {
  WebhookConfig config;
  config.rate_max = 50;
  EXPECT_NEAR(to_seconds(serve(100, 10ms, config).took), 20.0, 0.05);
}

}  // namespace
}  // namespace outrider
