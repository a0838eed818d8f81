// Transport: what KeyedSink needs of a broker that can refuse one message and take the next.
//
// A transport carries messages and says what became of each. It keeps no order and repeats nothing:
// it never has two messages of one lane, and KeyedSink sends again what has to be. It reconnects by
// itself, with backoff. Thread: loop; no call blocks, and whatever happens on another thread wakes
// the loop through a descriptor.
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
  /// 64 hexadecimal digits if Transport::deduplicates(), else empty. The same for each try and each
  /// replay of a row, and for nothing else (docs/DELIVERY.md).
  std::string identity;
  std::unique_ptr<char[]> bytes;
};
using MessagePtr = std::shared_ptr<const Message>;

/// Copies the record.
MessagePtr make_message(const Record& record, std::string identity = {});

/// The value of the header `id`, or empty.
std::string_view event_id_in(const Record& record);

/// What became of one send().
struct SendOutcome {
  enum class Kind : std::uint8_t {
    delivered,  ///< The broker has it durably.
    /// Not now (nack, full queue, throttling, a failed entry), or unknown (timeout, connection
    /// lost). It is sent again after a pause, for ever; `error` tells people why.
    again,
    /// `error.kind` is poison (the message's fault) or configuration (its destination is missing,
    /// forbidden or routes nowhere). Where the culprit is unknown, as when a channel is closed,
    /// blame all that may be it: only a message that is then refused alone is held to be at fault.
    refused,
  };
  std::uint64_t ticket = 0;
  Kind kind = Kind::delivered;
  Rejection error = {};
};

/// Messages of one lane go one after the other.
enum class Lanes : std::uint8_t {
  by_topic_and_key,  ///< A message without a key waits for no other.
  by_key,            ///< The same, where topics may share a queue.
  single,            ///< One order for all.
};

/// An error from drive() is the whole sink's, such as a refused login (configuration): it stops a
/// first start, and later leads to restart() after a pause. An outage is no error, but trouble().
class Transport : public Pollable {
 public:
  /// Before a record is queued. An error: it can never be carried (poison), or its destination is
  /// known to be at fault (configuration). Busy: ask again; the transport then owes a turn.
  virtual ProduceResult admit(const Record& record, Now now) = 0;

  /// False while it is not connected, is blocked, or has enough in flight. It owes a turn when that
  /// changes.
  virtual bool has_room() const = 0;

  /// Only if has_room(). Exactly one outcome follows, unless restart() comes first; no ticket is
  /// used twice. The transport may wait for flush() before it writes.
  virtual void send(std::uint64_t ticket, MessagePtr message, Now now) = 0;

  /// No more send() in this turn. Called only after at least one.
  virtual void flush(Now now) = 0;

  /// Takes one outcome, in any order; false when there is none. All are taken after each drive().
  /// One that arises in send() or flush() needs a deadline() that is due.
  virtual bool next_outcome(SendOutcome& outcome) = 0;

  /// Forgets all messages, and writes none of them from now on. Outcomes of earlier tickets are
  /// ignored. Also follows each refusal, with nothing in flight: keep a sound connection then.
  virtual void restart(Now now) = 0;

  /// Why nothing can be delivered now, for people; empty when it can. Not empty before the broker
  /// has accepted the login once, or a wrong password would not stop a first start.
  virtual std::string trouble() const = 0;

  /// As EventSink::stall_reason() and EventSink::path().
  virtual std::string stall_reason() const { return {}; }
  virtual SinkPath path() const { return {}; }

  /// The two below are the same for the transport's whole life.
  virtual Lanes lanes() const { return Lanes::by_topic_and_key; }
  /// The broker removes duplicates by Message::identity.
  virtual bool deduplicates() const { return false; }
};

}  // namespace outrider
