// Topic names: what a sink allows, and the set of topics one pipeline has sent to.
//
// TopicSet owns each name once and hands out views of it that stay the same for its life, so that
// a sink may keep topic handles by the view's address. Thread: loop. Errors: `poison`, with the
// reason. Limits: `topics_max` names. Of two names that differ only by '.' and '_' Kafka allows
// one, and the sink finds out which.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

inline constexpr std::size_t kTopicBytesMax = 249;

/// Why the sink has no such topic; empty if it may have. Kafka's rules are those of
/// org.apache.kafka.common.internals.Topic. For the others a topic is only a part of an exchange,
/// routing key or queue, and the sink judges the whole.
std::string topic_name_fault(std::string_view topic, SinkKind sink);

/// Printable ASCII as it is, everything else as \xNN; cut, so that a value cannot flood a log.
std::string shown(std::string_view text);

struct TextHash {
  using is_transparent = void;
  std::size_t operator()(std::string_view text) const {
    return std::hash<std::string_view>{}(text);
  }
};

class TopicSet {
 public:
  TopicSet(std::size_t topics_max, SinkKind sink) : topics_max_(topics_max), sink_(sink) {}

  /// The one view of this name; errors if the name is new and may not be added.
  Result<std::string_view> add(std::string_view topic);

 private:
  std::size_t topics_max_;
  SinkKind sink_;
  std::unordered_set<std::string, TextHash, std::equal_to<>> topics_;
};

}  // namespace outrider
