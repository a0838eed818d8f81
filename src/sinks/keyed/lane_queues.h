// LaneQueues picks the next message to send, so that each lane has at most one in flight.
//
// A lane is a queue of messages that must stay in order, usually those of one key. A lane's next
// message becomes ready when finish() is called for the previous one. The oldest ready message is
// sent first, since it keeps the slot's confirmed LSN from advancing. Thread: loop. Pure. Limits:
// none of its own; the relay's flow control bounds the input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>
#include <vector>

#include "sinks/keyed/transport.h"

namespace outrider {

/// A message that the sink has accepted but not yet reported as delivered or rejected.
struct QueuedMessage {
  std::uint64_t sequence = 0;
  MessagePtr message;
  MonoTime taken_at{};
  MonoTime sent_at{};  ///< The time of the latest attempt to send the message.
  std::uint32_t times_put_off = 0;
};

class LaneQueues {
 public:
  explicit LaneQueues(Lanes lanes) : kind_(lanes) {}

  void add(QueuedMessage queued);
  bool has_ready() const { return !ready_.empty(); }
  /// Removes and returns the oldest ready message; requires has_ready(). Later messages of its lane
  /// (ordered queue) wait until finish(). Use put_back() to retry the message.
  QueuedMessage take();
  void put_back(QueuedMessage queued);
  void finish(const QueuedMessage& queued);

  /// Returns how many messages would have to be delivered before this record could be sent.
  std::size_t length_before(const Record& record);
  /// Returns the number of messages that are queued, in flight or awaiting a retry.
  std::size_t size() const { return size_; }

 private:
  /// Stores the record's ordering key in `name_`. Returns false if the record needs no ordering.
  bool name_lane(const Record& record);

  Lanes kind_;
  /// For each ordering key, the messages that wait behind its first undelivered message.
  std::unordered_map<std::string, std::list<QueuedMessage>> behind_;
  std::vector<QueuedMessage> ready_;  ///< The sendable messages, as a heap with the oldest on top.
  std::string name_;
  std::size_t size_ = 0;
};

}  // namespace outrider
