// Transport is KeyedSink's interface to a broker that can reject one message and take the next.
//
// A transport sends messages and reports the outcome of each. Ordering and retries are left to
// KeyedSink, which never gives it two messages at once that must stay in order. A transport
// reconnects by itself, with backoff. Thread: loop; no call blocks, and other threads wake the loop
// through a file descriptor.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/ports/sink.h"
#include "sinks/driver/message_copy.h"

namespace outrider {

/// Returns the value of the record's `id` header, or an empty view if there is none.
std::string_view event_id_in(const Record& record);

/// How much of a receiver's answer a dead letter gets.
inline constexpr std::size_t kAnswerBytesKept = 500;
/// Returns one line of valid UTF-8, which any database, broker or terminal takes.
std::string start_of_answer(std::string_view answer);

/// What kind of failure the receiver had with a message. It never says who is at fault, only what
/// may follow once the message is.
enum class FailureClass : std::uint8_t {
  error,       ///< As HTTP's 500. The policy for poison rows applies.
  invalid,     ///< As 400. It is believed at once, unless the destination says so of everything.
  denied,      ///< As 403 or 404. It never stops the relay, and may mean a missing destination.
  unanswered,  ///< As a timeout. The message becomes a dead letter only if those are retried.
};

/// The result of one send().
struct SendOutcome {
  enum class Kind : std::uint8_t {
    delivered,  ///< The broker has stored the message durably.
    /// The failure is transient (nack, full queue, throttling) or the outcome unknown (timeout,
    /// lost connection). The message is retried indefinitely; `error` tells the operator why.
    again,
    /// The message reached the receiver and was not taken, which may be the fault of either. It is
    /// retried, and counts as refused once it has kept failing while others were delivered.
    failed,
    /// The broker has rejected this message permanently. `error.kind` is poison (the message is
    /// invalid) or configuration (its destination is missing, forbidden or routes nowhere).
    refused,
    /// As `refused`, but another message in flight may be the cause, as when a channel closes. The
    /// sink then sends each suspect with nothing else in flight.
    suspected,
  };
  std::uint64_t ticket = 0;
  Kind kind = Kind::delivered;
  Rejection error = {};
  /// The sink sends nothing at all for this long, because the receiver has asked for a pause.
  std::chrono::milliseconds pause{0};
  FailureClass failure = FailureClass::error;  ///< Of `failed`.
  /// Of `again`: only these messages and their keys wait so long.
  std::chrono::milliseconds delay{0};
  bool is_asked_for = false;  ///< Of `again`: the receiver wants these very messages later.
};

/// The most that send_batch() takes.
struct BatchLimits {
  std::size_t messages = 1;
  std::size_t bytes = 0;  ///< Of the values. A larger message is sent alone.
  bool mixes_topics = false;
};

/// Which messages form a group. The messages of a group are sent one at a time, in order.
enum class Grouping : std::uint8_t {
  by_topic_and_key,  ///< Order is kept per topic and key; messages without a key are unordered.
  by_key,            ///< Order is kept per key across topics, which may share a queue.
  single,            ///< All messages are sent one at a time, in order.
};

/// An error from a transport's drive(), such as a refused login, affects the whole sink. It stops a
/// pipeline that has never worked; otherwise restart() follows. Outages are not errors: report them
/// through trouble().
class Transport : public Pollable {
 public:
  /// Checks a record before it is queued. Fails if it can never be sent (poison) or its destination
  /// is known to be bad (configuration). A transport that returns `busy` must wake the event loop
  /// once the record can be offered again.
  virtual ProduceResult admit(const Record& record, Now now) = 0;

  /// Returns false while the transport is disconnected, blocked or at its in-flight limit. It must
  /// wake the loop when that changes.
  virtual bool has_room() const = 0;
  /// Returns how many sends that are likely to fail may be in flight, so that they leave room.
  virtual std::size_t risky_sends_max() const { return SIZE_MAX; }

  /// Sends a message; requires has_room(). Exactly one outcome with the same unique `ticket`
  /// follows, unless restart() comes first. The transport may buffer the message until flush().
  virtual void send(std::uint64_t ticket, MessagePtr message, Now now) = 0;

  /// As send(), for two or more messages that the receiver takes or rejects as a whole, with one
  /// outcome. Several may have one key, and are then in their order. After an outcome that blames a
  /// message, the sink passes each of them to send(). Only called if batch_limits() allows it.
  virtual void send_batch(std::uint64_t /*ticket*/, const std::vector<MessagePtr>& /*messages*/,
                          Now /*now*/) {}

  /// Writes buffered messages. It is called after the last send() of an event-loop iteration.
  virtual void flush(Now now) = 0;

  /// Pops the outcome of one send(), in any order, or returns false. The sink calls this only after
  /// drive(), so if send() or flush() produces an outcome, deadline() must expire at once.
  virtual bool next_outcome(SendOutcome& outcome) = 0;

  /// Drops all messages, including unwritten ones; the sink ignores the outcomes of earlier sends.
  /// If nothing was in flight, the transport should keep a healthy connection open.
  virtual void restart(Now now) = 0;

  /// Tells the operator why nothing can be delivered; nothing while healthy. There must be a
  /// trouble before the first login, or a wrong password would not fail the startup.
  virtual Trouble trouble() const = 0;
  /// See EventSink::probe().
  virtual void probe() {}
  /// See EventSink::set_unsent_from().
  virtual void set_unsent_from(Lsn /*lsn*/) {}

  /// stall_reason() explains why acknowledgements are late. path() returns measurements, such as
  /// the round-trip time, that size the flow-control window.
  virtual Trouble stall_reason() const { return {}; }
  virtual SinkPath path() const { return {}; }

  /// Returns which messages must stay in order. Its result, like those of the functions below,
  /// must be constant for the transport's lifetime.
  virtual Grouping grouping() const { return Grouping::by_topic_and_key; }
  /// Returns true if the broker drops duplicates by a deduplication id (Message::identity).
  virtual bool deduplicates() const { return false; }
  /// Returns true if each topic has a destination of its own, which may fail while others work.
  virtual bool has_destination_per_topic() const { return false; }
  virtual BatchLimits batch_limits() const { return {}; }
  /// Returns how long a message that has `failed` is retried before it may count as refused. It is
  /// given up sooner if it is about to hold back the other keys.
  virtual std::chrono::milliseconds patience() const { return std::chrono::seconds(10); }
};

}  // namespace outrider
