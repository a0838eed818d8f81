// TopicRouter: from the route column's value to a topic that the sink can have.
//
// Either route.topic, or the pattern's outcome; both may name the event's source, and each name
// goes through the TopicSet. Owns a bounded memory of values already routed, so that a stream of
// few event types runs no pattern. Nothing is kept per table.
// Thread: loop. Errors: create() `configuration`, route() `poison`. A topic is valid until the
// next call.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/result.h"
#include "config/config.h"
#include "core/route/topic_name.h"
#include "core/route/topic_pattern.h"

namespace outrider {

class TopicRouter {
 public:
  static constexpr std::size_t kRememberedValuesMax = 10'000;
  static constexpr std::size_t kRememberedBytesMax = 256;

  static Result<TopicRouter> create(const RouteConfig& route);

  /// False with route.topic: the event's source alone decides, and there is no route column.
  bool needs_value() const { return pattern_.has_value(); }

  Result<std::string_view> route(const EventSource& source) {
    if (is_fixed_) return std::string_view(topic_);
    return route_by_source(source);
  }
  Result<std::string_view> route(const EventSource& source, std::string_view value);

  TopicSet& topics() { return topics_; }

  /// For people: where the events of that source go, with a star for what a row decides.
  std::string topics_of(const EventSource& source) const;

 private:
  TopicRouter(std::size_t topics_max, SinkKind sink) : topics_(topics_max, sink) {}

  Result<std::string_view> route_by_source(const EventSource& source);

  std::optional<TopicPattern> pattern_;  ///< Absent with route.topic.
  bool remembers_ = false;               ///< The value alone decides.
  std::string topic_;                    ///< route.topic.
  std::string scratch_;
  TopicSet topics_;
  bool is_fixed_ = false;  ///< route.topic names no part of the source.
  std::unordered_map<std::string, std::string, TextHash, std::equal_to<>> remembered_;
};

}  // namespace outrider
