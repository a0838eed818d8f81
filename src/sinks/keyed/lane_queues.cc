#include "sinks/keyed/lane_queues.h"

#include <algorithm>
#include <utility>

#include "outrider/base/check.h"

namespace outrider {
namespace {

bool is_younger(const QueuedMessage& a, const QueuedMessage& b) { return a.sequence > b.sequence; }

}  // namespace

bool LaneQueues::name_lane(const Record& record) {
  name_.clear();
  if (kind_ == Lanes::single) return true;
  if (!record.key) return false;
  if (kind_ == Lanes::by_topic_and_key) name_.append(record.topic).push_back('\0');
  name_.append(*record.key);
  return true;
}

void LaneQueues::add(QueuedMessage queued) {
  ++size_;
  if (name_lane(queued.message->record)) {
    if (const auto [lane, is_new] = behind_.try_emplace(name_); !is_new) {
      lane->second.push_back(std::move(queued));
      return;
    }
  }
  put_back(std::move(queued));
}

std::size_t LaneQueues::length_before(const Record& record) {
  if (!name_lane(record)) return 0;
  const auto lane = behind_.find(name_);
  return lane == behind_.end() ? 0 : lane->second.size() + 1;
}

QueuedMessage LaneQueues::take() {
  std::pop_heap(ready_.begin(), ready_.end(), is_younger);
  QueuedMessage oldest = std::move(ready_.back());
  ready_.pop_back();
  return oldest;
}

void LaneQueues::put_back(QueuedMessage queued) {
  ready_.push_back(std::move(queued));
  std::push_heap(ready_.begin(), ready_.end(), is_younger);
}

void LaneQueues::finish(const QueuedMessage& queued) {
  --size_;
  if (!name_lane(queued.message->record)) return;
  const auto lane = behind_.find(name_);
  OUTRIDER_CHECK(lane != behind_.end(), "a lane lasts until its last message is finished");
  if (lane->second.empty()) {
    behind_.erase(lane);
    return;
  }
  put_back(std::move(lane->second.front()));
  lane->second.pop_front();
}

}  // namespace outrider
