// The event-rate thresholds and intervals that pace reads, batches and Kafka transactions.
//
// A thin (low-rate) stream is relayed at once, because waiting would not fill a batch. A dense
// (high-rate) stream is batched briefly, because a wake-up or request costs nearly the same for any
// batch size. A backlog is a dense stream of old events, where only throughput matters
// (docs/internals/design/kafka.md).
#pragma once

#include <chrono>
#include <cstdint>

namespace outrider {

enum class StreamRate : std::uint8_t { thin, dense, backlog };

namespace stream_rate {

inline constexpr std::int64_t kDenseEventsPerSecond = 2'500;
/// The size of a small event in the replication stream, including its Begin and Commit messages. It
/// is used to estimate the event rate from a byte count.
inline constexpr std::int64_t kEventWireBytes = 480;
inline constexpr std::chrono::milliseconds kBacklogAge{1'000};

/// The intervals between batches, and between Kafka transactions, at a high event rate.
inline constexpr std::chrono::milliseconds kDenseBatchInterval{15};
inline constexpr std::chrono::milliseconds kDenseCommitInterval{100};

}  // namespace stream_rate
}  // namespace outrider
