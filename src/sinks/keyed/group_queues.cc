#include "sinks/keyed/group_queues.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"

namespace outrider {
namespace {

std::size_t aggregate_hash(std::string_view aggregate_id) {
  return std::hash<std::string_view>{}(aggregate_id);
}

/// The messages of one send, as they are gathered.
class Batch {
 public:
  explicit Batch(const BatchLimits& limits) : limits_(limits), size_max_(limits.messages) {}

  bool is_full() const { return messages_.size() >= size_max_; }
  bool admits(const QueuedMessage& next) const {
    const Record& record = next.message->record;
    // A dead letter may well fail again, so it shares no send with rows.
    return messages_.size() < std::min(size_max_, size_max_of(next)) &&
           next.refused_before == messages_.front().refused_before &&
           bytes_ + record.value.value_or("").size() <= limits_.bytes &&
           (limits_.mixes_topics || record.topic == messages_.front().message->record.topic);
  }
  void add(QueuedMessage queued) {
    size_max_ = std::min(size_max_, size_max_of(queued));
    bytes_ += queued.message->record.value.value_or("").size();
    messages_.push_back(std::move(queued));
  }
  /// Adds the first messages of a group, as far as they fit.
  void add_from(std::list<QueuedMessage>* group) {
    for (; group != nullptr && !group->empty() && admits(group->front()); group->pop_front()) {
      group->front().follows = true;
      add(std::move(group->front()));
    }
  }
  std::vector<QueuedMessage>& messages() { return messages_; }

 private:
  static std::size_t size_max_of(const QueuedMessage& queued) {
    return queued.parts || queued.suspect ? 1 : queued.batch_max;
  }

  const BatchLimits& limits_;
  std::size_t size_max_;
  std::size_t bytes_ = 0;
  std::vector<QueuedMessage> messages_;
};

}  // namespace

bool GroupQueues::name_group(const Record& record) {
  name_.clear();
  if (kind_ == Grouping::single) return true;
  if (!record.key) return false;
  if (kind_ == Grouping::by_topic_and_key) name_.append(record.topic).push_back('\0');
  name_.append(*record.key);
  return true;
}

void GroupQueues::add(QueuedMessage queued) {
  ++size_;
  ++aggregates_[aggregate_hash(queued.message->row.event.aggregate_id)];
  if (name_group(queued.message->record)) {
    if (const auto [group, is_new] = behind_.try_emplace(name_); !is_new) {
      group->second.push_back(std::move(queued));
      return;
    }
  }
  put_back(std::move(queued));
}

std::size_t GroupQueues::length_before(const Record& record) {
  if (!name_group(record)) return 0;
  const auto group = behind_.find(name_);
  return group == behind_.end() ? 0 : group->second.size() + 1;
}

bool GroupQueues::share_group(const Record& one, const Record& other) {
  if (!name_group(one)) return false;
  const std::string name = name_;
  return name_group(other) && name_ == name;
}

bool GroupQueues::may_hold_aggregate(std::string_view aggregate_id) const {
  return aggregates_.contains(aggregate_hash(aggregate_id));
}

const Message* GroupQueues::find_follower(std::string_view table, std::string_view event_id) const {
  for (const auto& [name, group] : behind_) {
    for (const QueuedMessage& queued : group) {
      const OutboxEvent& event = queued.message->row.event;
      if (event.event_id == event_id && event.table == table) return queued.message.get();
    }
  }
  return nullptr;
}

void GroupQueues::count_out(const QueuedMessage& queued) {
  --size_;
  const auto count = aggregates_.find(aggregate_hash(queued.message->row.event.aggregate_id));
  if (--count->second == 0) aggregates_.erase(count);
}

std::list<QueuedMessage>* GroupQueues::group_of(const QueuedMessage& queued) {
  return name_group(queued.message->record) ? &behind_.at(name_) : nullptr;
}

std::vector<QueuedMessage> GroupQueues::take(const BatchLimits& limits) {
  Batch batch(limits);
  batch.add(take_oldest());
  if (!batch.is_full()) batch.add_from(group_of(batch.messages().back()));
  // Messages of other topics are passed over, but only a few, so that a send stays cheap.
  std::vector<QueuedMessage> passed;
  while (!batch.is_full() && !ready_.empty() && passed.size() < 4 * limits.messages) {
    if (!batch.admits(ready_.front())) {
      passed.push_back(take_oldest());
      continue;
    }
    batch.add(take_oldest());
    batch.add_from(group_of(batch.messages().back()));
  }
  for (QueuedMessage& each : passed) put_back(std::move(each));
  return std::move(batch.messages());
}

std::vector<QueuedMessage> GroupQueues::take_risky(const BatchLimits& limits) {
  took_untried_ = failed_.messages.empty() || (!took_untried_ && !untried_.messages.empty());
  auto& [messages, took_last] = took_untried_ ? untried_ : failed_;
  took_last = !took_last;
  const auto taken = took_last ? messages.end() - 1 : messages.begin();
  taken->has_failed = false;
  Batch batch(limits);
  batch.add(std::move(*taken));
  messages.erase(taken);
  if (!batch.is_full()) batch.add_from(group_of(batch.messages().back()));
  return std::move(batch.messages());
}

void GroupQueues::trust_untried() {
  for (QueuedMessage& each : std::exchange(untried_.messages, {})) put_back(std::move(each));
}

std::optional<QueuedMessage> GroupQueues::take_out(std::uint64_t sequence) {
  std::optional<QueuedMessage> taken;
  const auto take_from = [&](auto& messages) {
    const auto found = std::ranges::find(messages, sequence, &QueuedMessage::sequence);
    if (found == messages.end()) return false;
    taken = std::move(*found);
    messages.erase(found);
    return true;
  };
  if (!take_from(failed_.messages) && !take_from(untried_.messages) && take_from(ready_)) {
    std::ranges::make_heap(ready_, std::greater(), &QueuedMessage::sequence);
  }
  return taken;
}

std::list<QueuedMessage> GroupQueues::take_followers(const QueuedMessage& queued) {
  std::list<QueuedMessage> followers;
  std::list<QueuedMessage>* const group = group_of(queued);
  if (group == nullptr) return followers;
  const std::string_view aggregate = queued.message->row.event.aggregate_id;
  for (auto next = group->begin(); next != group->end();) {
    const auto each = next++;
    if (each->message->row.event.aggregate_id == aggregate &&
        each->refused_before == queued.refused_before) {
      count_out(*each);
      followers.splice(followers.end(), *group, each);
    }
  }
  return followers;
}

QueuedMessage GroupQueues::take_oldest() {
  std::ranges::pop_heap(ready_, std::greater(), &QueuedMessage::sequence);
  QueuedMessage oldest = std::move(ready_.back());
  ready_.pop_back();
  return oldest;
}

void GroupQueues::put_back(QueuedMessage queued) {
  if (std::exchange(queued.follows, false)) {
    std::list<QueuedMessage>* const group = group_of(queued);
    group->push_front(std::move(queued));
    return;
  }
  if (queued.has_failed) {
    failed_.messages.push_back(std::move(queued));
    return;
  }
  ready_.push_back(std::move(queued));
  std::ranges::push_heap(ready_, std::greater(), &QueuedMessage::sequence);
}

void GroupQueues::finish(const QueuedMessage& queued) {
  count_out(queued);
  if (queued.follows || !name_group(queued.message->record)) return;
  const auto group = behind_.find(name_);
  OUTRIDER_CHECK(group != behind_.end(), "a group lasts until its last message is finished");
  if (group->second.empty()) {
    behind_.erase(group);
    return;
  }
  put_back(std::move(group->second.front()));
  group->second.pop_front();
}

}  // namespace outrider
