#include "core/route/topic_router.h"

#include <utility>

#include "base/check.h"

namespace outrider {
namespace {

/// route.topic with ${schema} and ${table} filled in. All else is text, as it has always been.
void fill_in_source(std::string_view topic, const EventSource& source, std::string& out) {
  out.clear();
  for (std::size_t at = 0; (at = topic.find("${")) != std::string_view::npos;) {
    const std::size_t end = topic.find('}', at);
    const std::string_view name = topic.substr(at + 2, end - at - 2);
    const EventSource::Part part =
        end == std::string_view::npos ? nullptr : EventSource::part_named(name);
    out.append(topic.substr(0, at)).append(part != nullptr ? source.*part : "$");
    topic.remove_prefix(part != nullptr ? end + 1 : at + 1);
  }
  out.append(topic);
}

/// `sample`: the topic for some source whose names are allowed.
Result<> check_fixed_topic(const std::string& topic, const std::string& sample, SinkKind sink) {
  std::string fault = topic_name_fault(sample, sink);
  if (fault.empty()) return {};
  std::string hint =
      std::string("set route.topic to a name that ") + words_of(sink).name + " allows";
  if (sample.find("${") != std::string::npos) {
    fault = "it can refer only to ${schema} and ${table}";
    hint = "write route.replacement instead, with ${routedByValue} for the column in route.by";
  }
  return fail(ErrorKind::configuration,
              "route.topic \"" + shown(topic) + "\" is not a valid topic name: " + fault, hint);
}

/// Text that is in every topic must be allowed in a topic: better said now than at each row.
Result<> check_literal_text(const std::string& literal, SinkKind sink) {
  // A name of dots alone becomes one by what the row adds.
  bool is_dots = literal.find_first_not_of('.') == std::string::npos;
  if (std::string fault = topic_name_fault(literal, sink); !is_dots && !fault.empty()) {
    return fail(ErrorKind::configuration,
                "route.replacement cannot give a topic name, its fixed text is \"" +
                    shown(literal) + "\": " + fault,
                std::string("use only characters that ") + words_of(sink).name +
                    " allows in a topic name outside of ${name} and $1");
  }
  return {};
}

/// Whether the pattern has left nothing of the value where the name needs it, as in
/// "outbox.event.". An optional suffix, as in "orders$1", may well be empty.
bool lacks_routed_part(std::string_view name, const TopicPattern& pattern,
                       const EventSource& source) {
  constexpr std::string_view kSeparators = "._-";
  const bool dangles = name.find_first_not_of(kSeparators) != 0 ||
                       name.find_last_not_of(kSeparators) + 1 != name.size() ||
                       name.find("..") != std::string_view::npos;
  return dangles && name == pattern.outline(source, "") && name != pattern.outline(source);
}

}  // namespace

Result<TopicRouter> TopicRouter::create(const RouteConfig& route) {
  if (route.topics_max < 1) {
    return fail(ErrorKind::configuration,
                "route.topics_max is " + std::to_string(route.topics_max) + ", less than 1",
                "set route.topics_max to the number of topics that the outbox may use");
  }
  if (route.topic.empty() && route.by.empty()) {
    return fail(ErrorKind::configuration, "neither route.topic nor route.by is set",
                "set route.by to event_type, aggregate_type or a column's name");
  }
  TopicRouter router(static_cast<std::size_t>(route.topics_max), route.sink);
  if (!route.topic.empty()) {
    router.topic_ = route.topic;
    const std::string sample = router.topics_of({"s", "t"});
    OUTRIDER_TRY(check_fixed_topic(route.topic, sample, route.sink));
    router.is_fixed_ = sample == route.topic;
    return router;
  }
  OUTRIDER_TRY(router.pattern_,
               TopicPattern::create(route.pattern, route.replacement, /*with_source=*/true));
  router.remembers_ = !router.pattern_->names_source();
  OUTRIDER_TRY(check_literal_text(router.pattern_->literal_text(), route.sink));
  return router;
}

std::string TopicRouter::topics_of(const EventSource& source) const {
  if (pattern_) return pattern_->outline(source);
  std::string topic;
  fill_in_source(topic_, source, topic);
  return topic;
}

Result<std::string_view> TopicRouter::route_by_source(const EventSource& source) {
  fill_in_source(topic_, source, scratch_);
  Result<> allowed = topics_.check(scratch_);
  if (!allowed) {
    allowed.error().message.insert(0, "route.topic gives no topic: ");
    allowed.error().hint =
        "change route.topic or the outbox's name, or raise route.topics_max if there are more "
        "outboxes than that; then restart and retry the dead letters";
    return fail(std::move(allowed).error());
  }
  return std::string_view(scratch_);
}

Result<std::string_view> TopicRouter::route(const EventSource& source, std::string_view value) {
  if (auto found = remembered_.find(value); found != remembered_.end()) {
    OUTRIDER_TRY(topics_.check(found->second));
    return std::string_view(found->second);
  }
  OUTRIDER_CHECK(pattern_.has_value(), "with one fixed topic no value is routed");
  OUTRIDER_TRY(std::string_view topic, pattern_->apply(value, source));
  if (lacks_routed_part(topic, *pattern_, source)) {
    return fail(ErrorKind::poison,
                "route.pattern takes nothing from the value, which leaves \"" + shown(topic) + "\"",
                "change route.pattern so that its groups are not empty, and then retry the dead "
                "letters; or insert the event again with another value");
  }
  OUTRIDER_TRY(topics_.check(topic));
  if (!remembers_ || value.size() > kRememberedBytesMax) {
    return std::string_view(scratch_ = topic);  // It may be `value`, which need not last.
  }
  if (remembered_.size() >= kRememberedValuesMax) {
    remembered_.clear();
  }
  return std::string_view(remembered_.emplace(value, topic).first->second);
}

}  // namespace outrider
