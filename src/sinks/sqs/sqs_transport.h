// The Transport to Amazon SQS: SendMessageBatch, many requests at once.
//
// A batch without entries tries the login and each queue first, which needs no right beyond
// sending. Making and destroying it neither connects nor waits. Thread: loop. Limits: below, and
// sqs.requests_max.
#pragma once

#include <cstddef>
#include <memory>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "sinks/keyed/transport.h"

namespace outrider {

inline constexpr std::size_t kSqsBatchEntriesMax = 10;
/// Of a batch with several entries. SQS takes 1 MiB, but some servers with its interface only this.
inline constexpr std::size_t kSqsBatchBytesMax = std::size_t{256} << 10U;
/// With so much in its requests the transport takes no further message.
inline constexpr std::size_t kSqsHeldBytesMax = std::size_t{4} << 20U;

Result<std::unique_ptr<Transport>> make_sqs_transport(EventLoop& loop, const SqsConfig& config);

}  // namespace outrider
