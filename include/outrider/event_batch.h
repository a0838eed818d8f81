// The events that an embedded relay gives to a handler, and the handler's answer. C++17.
#pragma once

#include <cstddef>
#include <exception>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/handler_errors.h"

namespace outrider {

#pragma GCC visibility push(default)

/// An event as a broker would get it. Its views are valid for as long as its batch lives.
struct RelayedEvent {
  std::string_view id;
  std::string_view type;
  std::string_view topic;
  std::optional<std::string_view> key;
  std::optional<std::string_view> payload;  ///< Nothing: a tombstone.
  std::vector<std::pair<std::string_view, std::optional<std::string_view>>> headers;

  /// Returns the last header of that name.
  std::optional<std::string_view> header(std::string_view name) const {
    for (auto each = headers.rbegin(); each != headers.rend(); ++each) {
      if (each->first == name) return each->second;
    }
    return std::nullopt;
  }
};

/// One or more events that succeed or fail together. Those of a key are in commit order, and no
/// other batch with that key is handed out until this one is answered.
///
/// A batch can be moved to any thread, and may outlive its relay. Only its first answer counts.
class EventBatch {
 public:
  using const_iterator = std::vector<RelayedEvent>::const_iterator;

  EventBatch(EventBatch&& other) noexcept;
  EventBatch& operator=(EventBatch&& other) noexcept;
  /// Without an answer, the events come again.
  ~EventBatch();

  const_iterator begin() const noexcept { return events_.begin(); }
  const_iterator end() const noexcept { return events_.end(); }
  std::size_t size() const noexcept { return events_.size(); }
  const RelayedEvent& operator[](std::size_t index) const { return events_[index]; }
  std::string_view pipeline() const noexcept;

  /// True once the relay has given the batch up, as after a stop that timed out. Its events will be
  /// handled anew, perhaps by another process, so a slow handler should ask before each effect.
  bool is_obsolete() const noexcept;

  /// Says that the events are durable at their destination. Only then does the relay confirm them.
  void done();
  /// RejectEvent makes a dead letter at once, and RetryLater asks for the events again. Any other
  /// exception makes a dead letter only if an event keeps failing while others succeed.
  void fail(const std::exception_ptr& error);

 private:
  friend class EmbeddedRelay;
  class Loan;
  explicit EventBatch(std::unique_ptr<Loan> loan);

  std::unique_ptr<Loan> loan_;
  std::vector<RelayedEvent> events_;
};

#pragma GCC visibility pop

}  // namespace outrider
