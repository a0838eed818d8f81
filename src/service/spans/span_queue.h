// SpanQueue holds encoded spans in batches, from an event's end until the collector has answered.
//
// It counts the fate of every span. A span that finds it full is dropped, so it never makes anybody
// wait. Limits: the settings' number of spans and kBytesMax, both including the batches that have
// been taken and are not finished. Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "base/clock.h"
#include "service/spans/export_settings.h"
#include "service/spans/span.h"

namespace outrider {

struct SpanCounts {
  std::uint64_t dropped() const { return queue_full + unreachable + rejected; }

  std::uint64_t queued = 0;  ///< Now; the others are totals.
  std::uint64_t exported = 0;
  std::uint64_t queue_full = 0;
  std::uint64_t unreachable = 0;  ///< The collector did not take them in time.
  std::uint64_t rejected = 0;
};

class SpanQueue {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{32} << 20U;
  /// A batch ends at this size, which stays below the 1 MB that some collectors allow a request.
  static constexpr std::size_t kBatchBytes = 900'000;

  struct Batch {
    std::string spans;
    std::size_t count = 0;
    MonoTime due{};  ///< When it is sent even if it is not full.
  };
  /// What a batch that has been taken counts against the limits.
  struct Share {
    std::size_t count = 0;
    std::size_t bytes = 0;
  };

  /// The settings must outlive the queue.
  explicit SpanQueue(const ExportSettings& settings) : settings_(settings) {}

  void add(const SpanOrigin& origin, const Span& span, MonoTime now);
  /// When the oldest batch should be sent; nothing if no batch waits.
  std::optional<MonoTime> due() const;
  /// Takes the oldest batch, which must exist. Call one of the next two when its fate is known.
  Batch take();
  void finish(Share share, std::uint64_t rejected);
  void give_up(Share share);

  const SpanCounts& counts() const { return counts_; }

 private:
  bool is_full(const Batch& batch) const;
  void release(Share share);

  const ExportSettings& settings_;
  std::deque<Batch> batches_;
  std::size_t bytes_ = 0;
  SpanCounts counts_;
};

}  // namespace outrider
