#include "formats/debezium/import/routed_topics.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include "base/text.h"

namespace outrider {
namespace {

constexpr char kAnyCharacter = '\0';

/// Returns the prefix shared by all topic names that the regex `pattern` matches. `pattern` must
/// not contain "|".
std::string fixed_start(std::string_view pattern) {
  pattern.remove_prefix(pattern.starts_with('^') ? 1 : 0);
  std::string start;
  for (; !pattern.empty(); pattern.remove_prefix(1)) {
    const char c = pattern.front();
    if (pattern.starts_with("\\.") || pattern.starts_with("\\-")) {
      pattern.remove_prefix(1);
      start += pattern.front();
    } else if (is_alnum(c) || c == '_' || c == '-' || c == '.') {
      start += c == '.' ? kAnyCharacter : c;
    } else {
      if ((c == '*' || c == '?' || c == '{') && !start.empty()) start.pop_back();
      break;
    }
  }
  return start;
}

/// Returns the prefix of every topic that the outbox router produces, such as "outbox.event.". It
/// is empty if route.topic.regex may fail to match a row's routing column, because that column's
/// value then becomes the whole topic name.
std::string routed_start(const ImportDraft& draft) {
  const std::string prefix = "transforms." + draft.router + ".route.topic.";
  const std::string regex = draft.value_of(prefix + "regex", "(.*)");
  const bool matches_all = regex == "(.*)" || regex == ".*" ||
                           (regex.starts_with("(?<") && regex.ends_with(">.*)") &&
                            is_alnum_or(regex.substr(3, regex.size() - 7), ""));
  const std::string replacement = draft.value_of(prefix + "replacement", "outbox.event.");
  return matches_all ? replacement.substr(0, replacement.find_first_of("$\\")) : std::string();
}

bool may_begin_alike(std::string_view start, std::string_view routed) {
  // Assume that events are not routed to Debezium's own "__debezium" topics, such as heartbeats.
  if (start.starts_with("__debezium") && !routed.starts_with('_')) return false;
  for (std::size_t i = 0; i < std::min(start.size(), routed.size()); ++i) {
    if (start[i] != kAnyCharacter && start[i] != routed[i]) return false;
  }
  return true;
}

}  // namespace

bool may_match_routed_topics(const ImportDraft& draft, TopicMatch& match) {
  const std::string_view pattern = match.text;
  const std::string routed = routed_start(draft);
  if (match.negate) {
    const bool takes_any_end = pattern.ends_with(".*") && !pattern.ends_with("\\.*") &&
                               pattern.find_first_of("|($") == std::string_view::npos;
    return !takes_any_end || match.applies(routed);
  }
  // Split the regex at every "|", even inside a group. At worst this reports a match that cannot
  // happen, which is the safe answer.
  return std::ranges::any_of(split_at(pattern, '|'), [&routed](std::string_view alternative) {
    return may_begin_alike(fixed_start(alternative), routed);
  });
}

}  // namespace outrider
