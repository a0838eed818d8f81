// LaneQueues: which messages may be sent now, so that no lane has two under way.
//
// A lane exists while it has a message. Its first one is ready, or taken; the next is ready only
// after finish(). Of those that are ready the oldest goes first, since it holds the position back.
// Thread: loop. Pure. Limits: none of its own; the core's flow gate bounds what is added.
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
  MonoTime sent_at{};  ///< The last time.
  std::uint32_t times_put_off = 0;
};

class LaneQueues {
 public:
  explicit LaneQueues(Lanes lanes) : kind_(lanes) {}

  void add(QueuedMessage queued);
  bool has_ready() const { return !ready_.empty(); }
  /// Only if has_ready(). Its lane waits for finish(); put_back() makes it ready again.
  QueuedMessage take();
  void put_back(QueuedMessage queued);
  void finish(const QueuedMessage& queued);

  /// How many messages this record would have to wait for.
  std::size_t length_before(const Record& record);
  /// Added and not finished.
  std::size_t size() const { return size_; }

 private:
  /// Into `name_`. False: the record waits for no other.
  bool name_lane(const Record& record);

  Lanes kind_;
  std::unordered_map<std::string, std::list<QueuedMessage>> behind_;  ///< All but the first.
  std::vector<QueuedMessage> ready_;                                  ///< A heap.
  std::string name_;
  std::size_t size_ = 0;
};

}  // namespace outrider
