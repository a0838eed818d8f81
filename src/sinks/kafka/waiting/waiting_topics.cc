#include "sinks/kafka/waiting/waiting_topics.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/model/event_name.h"

namespace outrider {
namespace {

constexpr std::size_t kOtherTopicsNamed = 3;

bool wants_a_try(const WaitingTopics::Topic& topic) {
  return !topic.records.empty() && !topic.probed;
}

}  // namespace

void WaitingTopics::Topic::fail(Error why, MonoTime now) {
  error = std::move(why);
  due = now + delay;
  delay = std::clamp(2 * delay, kDelayFirst, kDelayMax);
}

void WaitingTopics::refused(std::string_view name, std::int32_t partition, const Error& error,
                            MonoTime now) {
  Topic& topic = entry(name);
  if (topic.refused_partition && topic.error && topic.error->code == error.code) return;
  topic.refused_partition = partition;
  topic.fail(error, now);
}

void WaitingTopics::drop_records() {
  for (auto& [name, topic] : topics_) {
    topic.records.clear();
    topic.probed.reset();
    // The next producer looks the topic up anew, and so finds such an error again if it lasts.
    if (!topic.refused_partition) topic.error.reset();
  }
}

void WaitingTopics::make_all_due() {
  for (auto& [name, topic] : topics_) {
    topic.delay = {};
    if (!topic.records.empty()) topic.due = {};
  }
}

WaitingTopics::Topic* WaitingTopics::next_due(MonoTime now) {
  if (topics_.empty() || now < rest_until_) return nullptr;
  std::erase_if(topics_, [now](const auto& each) {
    return each.second.records.empty() && now > each.second.due + kRememberedFor;
  });
  Topic* next = nullptr;
  for (auto& [name, topic] : topics_) {
    if (!wants_a_try(topic) || topic.due > now) continue;
    if (next == nullptr || topic.due < next->due) next = &topic;
  }
  return next;
}

std::optional<MonoTime> WaitingTopics::deadline() const {
  std::optional<MonoTime> due;
  for (const auto& [name, topic] : topics_) {
    if (wants_a_try(topic)) due = earliest(due, std::max(topic.due, rest_until_));
  }
  return due;
}

std::uint64_t WaitingTopics::records_beside(std::string_view name) const {
  std::uint64_t records = 0;
  for (const auto& [other, topic] : topics_) records += other == name ? 0 : topic.records.size();
  return records;
}

Trouble WaitingTopics::trouble() const {
  std::vector<const Topic*> failing;
  for (const auto& [name, topic] : topics_) {
    if (topic.error && !topic.records.empty()) failing.push_back(&topic);
  }
  if (failing.empty()) return {};
  std::ranges::sort(failing, {}, [](const Topic* each) { return each->records.front().sequence; });
  Error error = *failing.front()->error;
  error.event = event_name(failing.front()->records.front().message->row.event);
  if (error.kind == ErrorKind::configuration) error.hint += "; the relay retries by itself";
  const std::size_t named = std::min(failing.size() - 1, kOtherTopicsNamed);
  for (std::size_t index = 1; index <= named; ++index) {
    error.message += "; " + failing[index]->error->message;
  }
  if (const std::size_t unnamed = failing.size() - 1 - named; unnamed > 0) {
    error.message += "; further topics that fail: " + std::to_string(unnamed);
  }
  return error;
}

}  // namespace outrider
