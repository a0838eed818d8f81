#include "base/delivery_counts.h"

#include <algorithm>

namespace outrider {
namespace {

constexpr std::string_view kOtherTopics = "other";

}  // namespace

void DeliveryCounts::delivered(const void* handle, std::string_view topic, std::uint64_t bytes,
                               double seconds) {
  CacheLine& line = cache_[(reinterpret_cast<std::uintptr_t>(handle) >> 6) % cache_.size()];
  if (line.handle != handle || line.topic == nullptr) {
    line = CacheLine{handle, &topic_of(topic)};
  }
  ++line.topic->records;
  line.topic->bytes += bytes;
  produce_latency_.add(seconds);
}

DeliveryCounts::Topic& DeliveryCounts::topic_of(std::string_view name) {
  const auto named = [this](std::string_view wanted) {
    return std::find_if(topics_.begin(), topics_.end(),
                        [wanted](const Topic& each) { return each.name == wanted; });
  };
  auto found = named(name);
  if (found == topics_.end() && topics_.size() >= kTopicsMax) {
    name = kOtherTopics;
    found = named(name);
  }
  return found != topics_.end() ? *found : topics_.emplace_back(Topic{std::string(name), 0, 0});
}

void DeliveryCounts::failed(const char* code) {
  const std::string_view name = code == nullptr ? "" : code;
  auto found = errors_.find(name);
  if (found == errors_.end()) {
    found = errors_.emplace(std::string(name), 0).first;
  }
  ++found->second;
}

}  // namespace outrider
