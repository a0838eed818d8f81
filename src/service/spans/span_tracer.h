// SpanTracer makes a span of each event of one relay whose trace context is sampled.
//
// It keeps a span while its event is in flight, and then hands it to the exporter. It only reads
// the record's headers. Thread: loop. Limits: ids and
// topics are cut at kTextBytesMax, and a tracestate over kStateBytesMax is left out.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <unordered_map>
#include <vector>

#include "config/config.h"
#include "core/ports/event_tracer.h"
#include "service/spans/span.h"

namespace outrider {

class SpanTracer final : public EventTracer {
 public:
  static constexpr std::size_t kTextBytesMax = 255;
  static constexpr std::size_t kStateBytesMax = 512;

  using Emit = std::function<void(const SpanOrigin&, const Span&)>;

  SpanTracer(const PipelineConfig& pipeline, Emit emit);

  /// Tells how far the server's clock is ahead of ours. Each measurement includes a delay, so there
  /// are two bounds. Times are corrected only by as much as both prove.
  void set_clock_ahead(std::chrono::microseconds at_least, std::chrono::microseconds at_most);

  void taken(std::uint64_t sequence, const TracedEvent& event, WallTime now) override;
  void accepted(std::uint64_t sequence, BrokerPlace place) override;
  void refused(std::uint64_t sequence, DeadLetterReason reason) override;
  void settled(std::uint64_t sequence, BrokerPlace place, WallTime now) override;
  void forget(std::uint64_t sequence) override { open_.erase(sequence); }
  std::vector<std::uint64_t> under_way() const override;

 private:
  const SpanOrigin origin_;
  const Emit emit_;
  std::chrono::microseconds clock_ahead_{};
  std::mt19937_64 random_;
  std::unordered_map<std::uint64_t, Span> open_;
};

}  // namespace outrider
