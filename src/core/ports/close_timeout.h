// How long a sink may take to close, which is also how long an exit waits for it.
#pragma once

#include <chrono>

namespace outrider {

/// A closing Kafka client records that the relay has stopped, without which `outrider adopt` and
/// `forget-position` need --force. The time covers a new connection, with its handshake and login.
inline constexpr std::chrono::milliseconds kSinkCloseTimeout{5'000};

}  // namespace outrider
