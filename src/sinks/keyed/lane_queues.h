// LaneQueues picks the next message to send, so that each lane has at most one in flight.
//
// A lane is a queue of messages that must stay in order, usually those of one key. Its next message
// becomes ready after finish(). The oldest ready message goes first, since it holds back the
// flushed position. Thread: loop. Pure. Limits: none of its own; the core's flow gate bounds the
// input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>
#include <vector>

#include "sinks/keyed/transport.h"

namespace outrider {

/// A message, from produce() until its report.
struct QueuedMessage {
  std::uint64_t sequence = 0;
  MessagePtr message;
  MonoTime taken_at{};
  MonoTime sent_at{};  ///< The time of the latest attempt.
  std::uint32_t times_put_off = 0;
};

class LaneQueues {
 public:
  explicit LaneQueues(Lanes lanes) : kind_(lanes) {}

  void add(QueuedMessage queued);
  bool has_ready() const { return !ready_.empty(); }
  /// Requires has_ready(). The lane is blocked until finish(), or until put_back() for a retry.
  QueuedMessage take();
  void put_back(QueuedMessage queued);
  void finish(const QueuedMessage& queued);

  /// How many messages this record would have to wait for.
  std::size_t length_before(const Record& record);
  /// The number of messages that were added and not yet finished.
  std::size_t size() const { return size_; }

 private:
  /// Writes the record's lane to `name_`. Returns false if the record needs no ordering.
  bool name_lane(const Record& record);

  Lanes kind_;
  /// Each lane without its head.
  std::unordered_map<std::string, std::list<QueuedMessage>> behind_;
  std::vector<QueuedMessage> ready_;  ///< A heap with the oldest message on top.
  std::string name_;
  std::size_t size_ = 0;
};

}  // namespace outrider
