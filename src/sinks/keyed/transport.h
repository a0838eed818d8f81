// Transport is KeyedSink's interface to a broker that can reject one message and take the next.
//
// A transport sends messages and reports the outcome of each. Ordering and retries are left to
// KeyedSink, which never gives it two messages of one lane. It reconnects by itself, with backoff.
// Thread: loop; no call blocks, and other threads wake the loop through a file descriptor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "outrider/ports/sink.h"

namespace outrider {

/// A record that owns its bytes. It never changes, so any thread may read and release it.
struct Message {
  Record record;  ///< Its views point into `bytes`.
  /// The deduplication id: 64 hexadecimal digits if Transport::deduplicates(), else empty. It is
  /// unique to a row, and stable across retries and replays (docs/concepts/delivery.md).
  std::string identity;
  std::unique_ptr<char[]> bytes;
};
using MessagePtr = std::shared_ptr<const Message>;

/// Copies the record.
MessagePtr make_message(const Record& record, std::string identity = {});

/// The value of the header `id`, or empty.
std::string_view event_id_in(const Record& record);

/// The result of one send().
struct SendOutcome {
  enum class Kind : std::uint8_t {
    delivered,  ///< The broker has stored the message durably.
    /// The failure is transient (nack, full queue, throttling) or the outcome unknown (timeout,
    /// lost connection). The message is retried indefinitely; `error` tells the operator why.
    again,
    /// `error.kind` is poison (the message is invalid) or configuration (its destination is
    /// missing, forbidden or routes nowhere). If the culprit is unknown, as when a channel closes,
    /// reject all candidates: the core blames a message only after it is rejected alone.
    refused,
  };
  std::uint64_t ticket = 0;
  Kind kind = Kind::delivered;
  Rejection error = {};
};

/// How messages are grouped into lanes. The messages of a lane are sent one at a time, in order.
enum class Lanes : std::uint8_t {
  by_topic_and_key,  ///< Messages without a key are unordered.
  by_key,            ///< As above, but across topics, which may share a queue.
  single,            ///< All messages are in one lane.
};

/// An error from drive() affects the whole sink, such as a refused login. It stops a first start,
/// and later causes restart() after a pause. An outage is reported through trouble() instead.
class Transport : public Pollable {
 public:
  /// Checks a record before it is queued. Fails if it can never be sent (poison) or its destination
  /// is known to be bad (configuration). After `busy`, the transport must wake the loop when ready.
  virtual ProduceResult admit(const Record& record, Now now) = 0;

  /// Returns false while the transport is disconnected, blocked or at its in-flight limit. It must
  /// wake the loop when that changes.
  virtual bool has_room() const = 0;

  /// Requires has_room(). Exactly one outcome follows, unless restart() comes first; no ticket is
  /// used twice. The transport may wait for flush() before it writes.
  virtual void send(std::uint64_t ticket, MessagePtr message, Now now) = 0;

  /// Called after the last send() of a turn, if there was any.
  virtual void flush(Now now) = 0;

  /// Takes one outcome, in any order, or returns false. The sink takes all after each drive(), so
  /// an outcome that arises in send() or flush() must make deadline() due.
  virtual bool next_outcome(SendOutcome& outcome) = 0;

  /// Drops all messages, including unwritten ones; outcomes of earlier tickets are ignored. It is
  /// also called after each rejection, with nothing in flight; keep a healthy connection then.
  virtual void restart(Now now) = 0;

  /// Tells the operator why nothing can be delivered; empty while healthy. It must not be empty
  /// before the first successful login, or a wrong password would not stop a first start.
  virtual std::string trouble() const = 0;

  /// See EventSink::stall_reason() and EventSink::path().
  virtual std::string stall_reason() const { return {}; }
  virtual SinkPath path() const { return {}; }

  /// The results of lanes() and deduplicates() never change.
  virtual Lanes lanes() const { return Lanes::by_topic_and_key; }
  /// Whether the broker deduplicates by Message::identity.
  virtual bool deduplicates() const { return false; }
};

}  // namespace outrider
