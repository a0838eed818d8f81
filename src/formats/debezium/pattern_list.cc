#include "formats/debezium/pattern_list.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace outrider {

std::vector<std::string> pattern_list_items(std::string_view list) {
  std::vector<std::string> items(1);
  for (std::size_t i = 0; i < list.size(); ++i) {
    if (list[i] == ',') {
      items.emplace_back();
    } else {
      i += list.substr(i, 2) == "\\," ? 1 : 0;
      items.back() += list[i];
    }
  }
  for (std::string& item : items) {
    item = std::string(trim(item, " \t\r\n"));
  }
  std::erase(items, "");
  return items;
}

Result<PatternList> PatternList::create(const std::string& property, std::string_view list) {
  PatternList made;
  for (const std::string& item : pattern_list_items(list)) {
    // First as it stands, so that an error says the right place.
    auto pattern = TopicPattern::create(item, "");
    if (pattern) pattern = TopicPattern::create("(?i)" + item, "");
    if (!pattern) return fail(in_words_of(std::move(pattern).error(), property));
    made.patterns_.push_back(std::move(*pattern));
  }
  return made;
}

bool PatternList::matches(std::string_view name) {
  return std::ranges::any_of(patterns_, [name](TopicPattern& each) { return each.matches(name); });
}

Error in_words_of(Error error, std::string_view pattern, std::string_view replacement) {
  const std::pair<std::string_view, std::string_view> names[] = {
      {"route.pattern", pattern}, {"route.replacement", replacement}};
  for (std::string* text : {&error.message, &error.hint}) {
    for (const auto& [ours, theirs] : names) {
      *text = replace_all(*text, ours, theirs);
    }
  }
  return error;
}

}  // namespace outrider
