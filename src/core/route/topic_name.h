// Topic names: what a sink allows, and the set of topics one pipeline has sent to.
//
// TopicSet counts only the topics that the caller reports as used, so a name that no broker has
// takes neither memory nor a place. Thread: loop. Errors: `poison`, with the reason. Limits:
// `topics_max` names. Of two names that differ only by '.' and '_' Kafka allows one, and the sink
// finds out which.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "base/result.h"
#include "config/config.h"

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

/// The code of the error for a topic beyond route.topics_max.
inline constexpr char kTooManyTopics[] = "TOO_MANY_TOPICS";

class TopicSet {
 public:
  TopicSet(std::size_t topics_max, SinkKind sink) : topics_max_(topics_max), sink_(sink) {}

  /// Fails if the name is new, and is invalid or would be one too many.
  Result<> check(std::string_view topic);
  /// Stores a topic that has just been checked, or returns its error. A topic that was only one too
  /// many is stored too, since it is still where its row belongs.
  Result<> assign(Result<std::string_view> routed, std::string_view& topic) const;
  /// Counts the topic, unless check() fails.
  Result<> add(std::string_view topic);
  void remove(std::string_view topic);

 private:
  bool contains(std::string_view topic);

  std::size_t topics_max_;
  SinkKind sink_;
  std::unordered_set<std::string, TextHash, std::equal_to<>> topics_;
  const std::string* last_found_ = nullptr;  ///< Spares add() the look-up that check() has made.
  std::string over_limit_;                   ///< The last topic that was one too many.
};

}  // namespace outrider
