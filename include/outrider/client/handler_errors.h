// The exceptions by which a handler decides about an event, in an inbox or an embedded relay.
#pragma once

#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>

namespace outrider {

/// Thrown by a handler to get the event again. It uses up no attempt. Meanwhile its partition
/// waits in an inbox, and its key in an embedded relay.
class RetryLater : public std::runtime_error {
 public:
  /// Without a delay, the usual backoff applies.
  explicit RetryLater(const std::string& reason,
                      std::optional<std::chrono::milliseconds> after = std::nullopt)
      : std::runtime_error(reason), delay_(after) {}

  std::optional<std::chrono::milliseconds> delay() const noexcept { return delay_; }

 private:
  std::optional<std::chrono::milliseconds> delay_;
};

/// Thrown by a handler for an event that can never succeed. It becomes a dead letter at once.
class RejectEvent : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

}  // namespace outrider
