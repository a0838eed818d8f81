// The events that an embedded relay gives to a handler, and the handler's answer. C++17.
//
// This header needs no library, so neither does a handler's unit test (event_batch_testing.h).
// Guide: docs/guides/embedding.md.
#pragma once

#include <cxxabi.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "outrider/client/handler_errors.h"

namespace outrider {

/// An event's place in the WAL. Positions of one database ascend in commit order.
struct EventPosition {
  std::uint64_t commit_lsn = 0;  ///< Of its transaction.
  std::uint64_t index = 0;       ///< Among the events of that transaction, from 0.

  friend bool operator==(const EventPosition& one, const EventPosition& other) {
    return std::tie(one.commit_lsn, one.index) == std::tie(other.commit_lsn, other.index);
  }
  friend bool operator<(const EventPosition& one, const EventPosition& other) {
    return std::tie(one.commit_lsn, one.index) < std::tie(other.commit_lsn, other.index);
  }
  friend bool operator!=(const EventPosition& one, const EventPosition& other) {
    return !(one == other);
  }
  friend bool operator>(const EventPosition& one, const EventPosition& other) {
    return other < one;
  }
  friend bool operator<=(const EventPosition& one, const EventPosition& other) {
    return !(other < one);
  }
  friend bool operator>=(const EventPosition& one, const EventPosition& other) {
    return !(one < other);
  }
};

/// An event as a broker would get it. Its views are valid for as long as its batch lives.
struct RelayedEvent {
  std::string_view id;
  std::string_view type;
  std::string_view topic;
  std::optional<std::string_view> key;
  std::optional<std::string_view> payload;  ///< Nothing: a tombstone.
  std::vector<std::pair<std::string_view, std::optional<std::string_view>>> headers;

  /// The commit time is by the database's clock. An event that was read from its table, or is a
  /// message outside a transaction, has neither of these two.
  std::optional<std::chrono::system_clock::time_point> commit_time = {};
  std::optional<EventPosition> position = {};
  /// Counts from 1, and includes the attempts that its dead letter has recorded. Otherwise each
  /// start of a relay counts anew.
  std::uint32_t attempt = 1;
  /// It comes after its turn: from the dead letters, or by a snapshot, a repair or a republish.
  bool is_late = false;
  /// False only if the relay knows that no handler has got the event before, in any process.
  bool may_be_repeat = true;

  /// Returns the last header of that name.
  std::optional<std::string_view> header(std::string_view name) const {
    for (auto each = headers.rbegin(); each != headers.rend(); ++each) {
      if (each->first == name) return each->second;
    }
    return std::nullopt;
  }
};

struct HandlerAnswer {
  enum class Kind : std::uint8_t {
    done,
    rejected,     ///< The handler has thrown RejectEvent.
    retry_later,  ///< The handler has thrown RetryLater.
    failed,       ///< The handler has thrown anything else.
    dropped,      ///< The batch was destroyed without an answer.
  };
  Kind kind = Kind::done;
  std::string reason = {};             ///< The exception's text, which may quote the payload.
  std::chrono::milliseconds delay{0};  ///< Of RetryLater; zero asks for the usual backoff.
};

namespace client_detail {

/// Owns the text of a batch's events, and takes its answer.
class BatchLoan {
 public:
  virtual ~BatchLoan() = default;

  virtual std::string_view pipeline() const noexcept = 0;
  virtual bool is_obsolete() const noexcept = 0;

  void answer(HandlerAnswer given) {
    if (!std::exchange(is_answered_, true)) take(std::move(given));
  }

 private:
  virtual void take(HandlerAnswer answer) = 0;

  bool is_answered_ = false;
};

inline HandlerAnswer answer_for(const std::exception_ptr& error) {
  using Kind = HandlerAnswer::Kind;
  if (!error) return {Kind::failed};
  try {
    std::rethrow_exception(error);
  } catch (const RejectEvent& rejection) {
    return {Kind::rejected, rejection.what()};
  } catch (const RetryLater& retry) {
    return {Kind::retry_later, retry.what(), retry.delay().value_or(std::chrono::milliseconds(0))};
  } catch (const std::exception& other) {
    return {Kind::failed, other.what()};
  } catch (...) {
    return {Kind::failed, "an exception that is no std::exception"};
  }
}

}  // namespace client_detail

/// One or more events that succeed or fail together. Those of a key are in commit order, and no
/// other batch with that key is handed out until this one is answered.
///
/// A batch can be moved to any thread, and may outlive its relay. Only its first answer counts, and
/// if it is destroyed without one, the events come again.
class EventBatch {
 public:
  using const_iterator = std::vector<RelayedEvent>::const_iterator;

  /// Batches come from an EmbeddedRelay, or from a TestBatch.
  EventBatch(std::unique_ptr<client_detail::BatchLoan> loan, std::vector<RelayedEvent> events)
      : loan_(loan.release()), events_(std::move(events)) {}

  const_iterator begin() const noexcept { return events_.begin(); }
  const_iterator end() const noexcept { return events_.end(); }
  std::size_t size() const noexcept { return events_.size(); }
  const RelayedEvent& operator[](std::size_t index) const { return events_[index]; }
  std::string_view pipeline() const noexcept { return loan_ ? loan_->pipeline() : ""; }

  /// True once the relay has given the batch up, as after a stop that timed out. Its events will be
  /// handled anew, perhaps by another process, so a slow handler should ask before each effect.
  bool is_obsolete() const noexcept { return !loan_ || loan_->is_obsolete(); }

  /// Says that the events are durable at their destination. Only then does the relay confirm them.
  void done() {
    if (loan_) loan_->answer({HandlerAnswer::Kind::done});
  }
  /// RejectEvent makes a dead letter at once, and RetryLater asks for the events again. Any other
  /// exception makes a dead letter only if an event keeps failing while others succeed.
  void fail(const std::exception_ptr& error) {
    if (loan_) loan_->answer(client_detail::answer_for(error));
  }
  /// Calls `handler` with this batch. A return counts as done(), and an exception as fail().
  template <typename Handler>
  void answer_by(Handler&& handler) {
    try {
      std::forward<Handler>(handler)(std::as_const(*this));
      done();
#ifdef __GLIBCXX__
    } catch (const abi::__forced_unwind&) {
      throw;  // A cancelled thread has to go on unwinding.
#endif
    } catch (...) {
      fail(std::current_exception());
    }
  }

 private:
  struct GiveBack {
    void operator()(client_detail::BatchLoan* loan) const {
      const std::unique_ptr<client_detail::BatchLoan> owned(loan);
      owned->answer({HandlerAnswer::Kind::dropped});
    }
  };

  std::unique_ptr<client_detail::BatchLoan, GiveBack> loan_;
  std::vector<RelayedEvent> events_;
};

}  // namespace outrider
