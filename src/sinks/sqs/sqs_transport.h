// The Transport to Amazon SQS, which runs concurrent SendMessageBatch requests.
//
// Before sending messages, it tests the credentials and each queue with an empty batch, which needs
// only the sqs:SendMessage permission. It runs on the event loop's thread; construction and
// destruction neither connect nor block. The constants below and sqs.requests_max limit the
// requests.
#pragma once

#include <cstddef>
#include <memory>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "sinks/keyed/transport.h"

namespace outrider {

inline constexpr std::size_t kSqsBatchEntriesMax = 10;
/// The size limit of a multi-entry batch. SQS allows 1 MiB, but some compatible servers accept only
/// 256 KiB.
inline constexpr std::size_t kSqsBatchBytesMax = std::size_t{256} << 10U;
/// The transport takes no more messages while its requests hold this many bytes.
inline constexpr std::size_t kSqsHeldBytesMax = std::size_t{4} << 20U;

Result<std::unique_ptr<Transport>> make_sqs_transport(EventLoop& loop, const SqsConfig& config);

}  // namespace outrider
