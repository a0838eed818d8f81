// GroupQueues picks the next messages to send, so that each group has at most one send in flight.
//
// A group is a queue of messages that must stay in order, usually those of one key. A group's next
// message becomes ready when finish() is called for the previous one. The oldest ready message is
// sent first, since it keeps the slot's confirmed LSN from advancing. Messages that are likely to
// fail (the risky ones) wait apart, so that they cannot crowd out the rest. Thread: loop. Pure.
// Limits: none of its own; the relay's flow control bounds the input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "sinks/keyed/message_parts.h"
#include "sinks/keyed/transport.h"

namespace outrider {

/// Since when a message waits because the receiver has failed on it, or has asked for it later.
struct KeyWait {
  std::uint64_t ticket = 0;       ///< Of the first send with that answer; 0 if there is none.
  std::uint64_t last_ticket = 0;  ///< Of the last send that had begun by that answer.
  bool is_asked_for = false;
};

/// A message that the sink has accepted but not yet reported as delivered or rejected.
struct QueuedMessage {
  static constexpr std::uint32_t kAnyBatch = std::numeric_limits<std::uint32_t>::max();

  std::uint64_t sequence = 0;
  MessagePtr message;  ///< Names the group, also when `parts` are sent in its place.
  MonoTime taken_at{};
  std::unique_ptr<MessageParts> parts = nullptr;
  std::uint32_t times_put_off = 0;
  /// The largest batch that it may join. It shrinks until a batch's faulty message is found.
  std::uint32_t batch_max = kAnyBatch;
  bool refused_before = false;  ///< See ProduceOptions.
  bool suspect = false;         ///< It is next sent with nothing else in flight.
  bool follows = false;         ///< It is in a batch, behind the first message of its group.
  bool has_failed = false;      ///< Its last attempt had the outcome `failed`.
  KeyWait wait = {};
  bool is_passed = false;  ///< It has failed again since a later send was delivered.
};

class GroupQueues {
 public:
  explicit GroupQueues(Grouping grouping) : kind_(grouping) {}

  void add(QueuedMessage queued);
  /// Returns the oldest ready message, or null.
  const QueuedMessage* next() const { return ready_.empty() ? nullptr : &ready_.front(); }
  /// Removes and returns next(), and the messages that may share its batch. Later messages of their
  /// groups wait until finish(). To retry a batch, call put_back() from its last to its first.
  std::vector<QueuedMessage> take(const BatchLimits& limits);
  /// Makes next() risky, until trust_untried().
  void mark_next_risky() { untried_.messages.push_back(take_oldest()); }
  void trust_untried();
  bool has_risky() const { return !failed_.messages.empty() || !untried_.messages.empty(); }
  /// As take(). Untried and failed messages take turns, and so do the first and the last of each,
  /// so that a sound message behind many bad ones is soon tried.
  std::vector<QueuedMessage> take_risky(const BatchLimits& limits);
  /// Removes this message, if it is ready or risky.
  std::optional<QueuedMessage> take_out(std::uint64_t sequence);
  void put_back(QueuedMessage queued);
  void finish(const QueuedMessage& queued);
  /// Removes the messages of the same aggregate that wait behind a message that was taken. Rows
  /// follow only a row, and dead letters' retries only a retry.
  std::list<QueuedMessage> take_followers(const QueuedMessage& queued);

  /// Returns whether another message waits behind this one, which was taken.
  bool has_successor(const QueuedMessage& queued) {
    const std::list<QueuedMessage>* const group = group_of(queued);
    return group != nullptr && !group->empty();
  }
  /// Returns how many messages would have to be delivered before this record could be sent.
  std::size_t length_before(const Record& record);
  bool share_group(const Record& one, const Record& other);
  /// Returns false only if no message of this aggregate is left, in whichever group.
  bool may_hold_aggregate(std::string_view aggregate_id) const;
  /// Returns the message of this event if it waits behind another of its group, or else null. It
  /// looks at every such message.
  const Message* find_follower(std::string_view table, std::string_view event_id) const;
  /// Returns the number of messages that are queued, in flight or awaiting a retry.
  std::size_t size() const { return size_; }

 private:
  /// Stores the record's ordering key in `name_`. Returns false if the record needs no ordering.
  bool name_group(const Record& record);
  /// Returns the messages behind the first of this message's group; null if it needs no ordering.
  std::list<QueuedMessage>* group_of(const QueuedMessage& queued);
  QueuedMessage take_oldest();
  void count_out(const QueuedMessage& queued);

  Grouping kind_;
  /// For each ordering key, the messages that wait behind its first undelivered message.
  std::unordered_map<std::string, std::list<QueuedMessage>> behind_;
  std::vector<QueuedMessage> ready_;  ///< The sendable messages, as a heap with the oldest on top.
  struct RiskyQueue {
    std::deque<QueuedMessage> messages;
    bool took_last = true;
  };
  RiskyQueue failed_;
  RiskyQueue untried_{{}, false};
  bool took_untried_ = false;
  std::string name_;
  std::size_t size_ = 0;
  /// The number of messages by the hash of their aggregate id, which need not be their key.
  std::unordered_map<std::size_t, std::size_t> aggregates_;
};

}  // namespace outrider
