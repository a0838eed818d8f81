// For the unit tests of an embedded relay's handler: TestBatch builds a batch and tells its answer.
//
// It needs no server, no relay and no library, and suits any test framework. C++17.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <ostream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/event_batch.h"

namespace outrider {

/// The members mean the same as in RelayedEvent. By default this is a new event from the stream.
struct TestEvent {
  std::string type;
  std::optional<std::string> key;
  std::optional<std::string> payload;
  std::vector<std::pair<std::string, std::optional<std::string>>> headers = {};
  std::string id = {};     ///< Empty: one that no other TestEvent gets. It is a header too.
  std::string topic = {};  ///< Empty: "outbox.event." and the type.

  /// False for an event that was read from its table, and so lacks the next two.
  bool is_from_stream = true;
  std::chrono::system_clock::time_point commit_time = std::chrono::system_clock::now();
  std::optional<EventPosition> position = {};  ///< Nothing: after those of earlier TestEvents.
  std::uint32_t attempt = 1;
  bool is_late = false;
  /// As in a relay, it is also true for a later attempt, a late event, and one from a table.
  bool may_be_repeat = false;
};

/// Lets a test framework print an answer by its name.
inline std::ostream& operator<<(std::ostream& out, HandlerAnswer::Kind kind) {
  using Kind = HandlerAnswer::Kind;
  if (kind == Kind::done) return out << "done";
  if (kind == Kind::rejected) return out << "rejected";
  if (kind == Kind::retry_later) return out << "retry_later";
  return out << (kind == Kind::failed ? "failed" : "dropped");
}

class TestBatch {
 public:
  explicit TestBatch(std::vector<TestEvent> events, std::string pipeline = "test")
      : events_(std::move(events)), pipeline_(std::move(pipeline)) {
    if (events_.empty()) throw std::invalid_argument("a batch has at least one event");
    static std::atomic<std::uint64_t> last_number{0};
    for (TestEvent& event : events_) {
      const std::uint64_t number = ++last_number;
      if (event.id.empty()) event.id = "test-" + std::to_string(number);
      if (event.topic.empty()) event.topic = "outbox.event." + event.type;
      if (!event.position) event.position = EventPosition{number, 0};
    }
  }

  /// Gives the events to `handler` as EmbeddedRelay::serve() does, and returns its answer.
  template <typename Handler>
  HandlerAnswer serve(Handler&& handler) {
    next().answer_by(std::forward<Handler>(handler));
    return answer_.get();
  }

  /// Hands the events out as EmbeddedRelay::next() does. Each further call is their next attempt.
  EventBatch next() {
    auto loan = std::make_unique<Loan>(*this);
    answer_ = loan->answer_given.get_future().share();
    std::vector<RelayedEvent> views;
    views.reserve(events_.size());
    for (const TestEvent& event : loan->events) views.push_back(view_of(event));
    for (TestEvent& event : events_) ++event.attempt;
    return {std::move(loan), std::move(views)};
  }

  /// Returns the answer to the last batch, or nothing if none has come within the timeout.
  std::optional<HandlerAnswer> answer(std::chrono::milliseconds timeout = {}) const {
    if (!answer_.valid() || answer_.wait_for(timeout) != std::future_status::ready) return {};
    return answer_.get();
  }

  /// Makes is_obsolete() true for all batches of these events. Any thread may call it.
  void make_obsolete() const { *is_obsolete_ = true; }

 private:
  /// It has its own copy of the events, since a batch may outlive its TestBatch.
  struct Loan final : client_detail::BatchLoan {
    explicit Loan(const TestBatch& batch)
        : events(batch.events_), name(batch.pipeline_), is_given_up(batch.is_obsolete_) {}

    std::string_view pipeline() const noexcept override { return name; }
    bool is_obsolete() const noexcept override { return *is_given_up; }
    void take(HandlerAnswer given) override { answer_given.set_value(std::move(given)); }

    const std::vector<TestEvent> events;
    const std::string name;
    const std::shared_ptr<std::atomic<bool>> is_given_up;
    std::promise<HandlerAnswer> answer_given;
  };

  static RelayedEvent view_of(const TestEvent& event) {
    RelayedEvent view{event.id, event.type, event.topic, event.key, event.payload, {}};
    view.headers.emplace_back("id", event.id);
    for (const auto& [name, value] : event.headers) view.headers.emplace_back(name, value);
    if (event.is_from_stream) {
      view.commit_time = event.commit_time;
      view.position = event.position;
    }
    view.attempt = event.attempt;
    view.is_late = event.is_late;
    view.may_be_repeat =
        event.may_be_repeat || event.attempt > 1 || event.is_late || !event.is_from_stream;
    return view;
  }

  std::vector<TestEvent> events_;
  std::string pipeline_;
  std::shared_ptr<std::atomic<bool>> is_obsolete_ = std::make_shared<std::atomic<bool>>(false);
  std::shared_future<HandlerAnswer> answer_;
};

}  // namespace outrider
