// The event-rate thresholds and intervals that pace reads, batches and Kafka transactions.
//
// A thin (low-rate) stream is relayed at once, because waiting would not fill a batch. A dense
// (high-rate) stream is batched briefly, because a wake-up or request costs nearly the same for any
// batch size. A backlog is a dense stream of old events, where only throughput matters
// (docs/internals/design/kafka.md). A stream is busy if it is dense, or if as many commits without
// events wake its reader.
#pragma once

#include <chrono>
#include <cstdint>

namespace outrider {

enum class StreamRate : std::uint8_t { thin, dense, backlog };

namespace stream_rate {

inline constexpr std::int64_t kDenseEventsPerSecond = 2'500;
inline constexpr std::chrono::milliseconds kBacklogAge{1'000};

/// The interval at which a busy stream is read, and at which the batches of a dense one are sent.
inline constexpr std::chrono::milliseconds kTick{10};
/// The longest interval between the Kafka transactions of a dense stream.
inline constexpr std::chrono::milliseconds kDenseCommitInterval{100};

}  // namespace stream_rate
}  // namespace outrider
