// SpanExporter sends the spans of all pipelines to a collector, by OTLP over HTTP.
//
// It owns the queue and the requests, and repeats those that OTLP calls retryable. No failure of it
// reaches a pipeline: it is logged and counted. Thread: loop; only flush() blocks. The loop, log
// and clock outlive it. Limits: kRequestsMax requests at once, and one while the collector fails.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "base/net/http_client.h"
#include "service/observe/log.h"
#include "service/spans/export_settings.h"
#include "service/spans/span_queue.h"

namespace outrider {

class SpanExporter {
 public:
  static constexpr std::size_t kRequestsMax = 8;
  static constexpr std::chrono::milliseconds kFlushTimeout{1'000};

  /// Returns null if spans are off. Logs the warnings about the process's OTEL_ variables.
  static Result<std::unique_ptr<SpanExporter>> create(EventLoop& loop, Log& log, const Clock& clock,
                                                      const SpansConfig& config);
  /// Call start_curl() first.
  SpanExporter(EventLoop& loop, Log& log, const Clock& clock, ExportSettings settings);

  /// Queues the span if the sampler takes it. It counts as added at the start of the last drive().
  void add(const SpanOrigin& origin, const Span& span);

  /// Call it in each turn, before the pipelines add their spans.
  void drive(Now now);
  std::optional<MonoTime> deadline() const;
  /// Sends what is left, for a process that stops. It ends at the first failure, or after
  /// kFlushTimeout.
  void flush();

  const SpanCounts& counts() const { return queue_.counts(); }

 private:
  struct Request {
    std::shared_ptr<const std::string> body;
    SpanQueue::Share share;
    MonoTime give_up_at;
    bool in_flight = false;
  };

  std::optional<MonoTime> next_send() const;
  void send_next();
  void on_reply(std::uint64_t number, const HttpReply& reply);
  void pause_after(const HttpReply& reply);
  void give_up_overdue();
  void warn(const std::string& what, const char* hint);

  EventLoop& loop_;
  Log& log_;
  const Clock& clock_;
  const ExportSettings settings_;
  SpanQueue queue_;
  HttpClient client_;
  std::map<std::uint64_t, Request> requests_;  ///< By their numbers, so the oldest comes first.
  std::uint64_t last_number_ = 0;
  Backoff backoff_;
  MonoTime paused_until_{};
  Now now_;
  bool is_flushing_ = false;
  std::uint64_t reported_overflow_ = 0;
};

}  // namespace outrider
