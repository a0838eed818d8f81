// The Transport to Amazon SQS, which runs concurrent SendMessageBatch requests.
//
// An empty batch first probes the login and each queue, which needs only the permission to send.
// Construction and destruction neither connect nor block. Thread: loop. Limits: the constants
// below, and sqs.requests_max.
#pragma once

#include <cstddef>
#include <memory>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "sinks/keyed/transport.h"

namespace outrider {

inline constexpr std::size_t kSqsBatchEntriesMax = 10;
/// The size limit of a multi-entry batch. SQS allows 1 MiB, but some compatible servers only this.
inline constexpr std::size_t kSqsBatchBytesMax = std::size_t{256} << 10U;
/// The transport takes no more messages while its requests hold this many bytes.
inline constexpr std::size_t kSqsHeldBytesMax = std::size_t{4} << 20U;

Result<std::unique_ptr<Transport>> make_sqs_transport(EventLoop& loop, const SqsConfig& config);

}  // namespace outrider
