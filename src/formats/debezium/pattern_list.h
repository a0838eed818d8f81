// PatternList: Debezium's include and exclude lists.
//
// Java patterns between commas ("\," is one within a pattern), blanks round them do not count; each
// has to match the whole name, in any case. Owns the compiled patterns. Thread: loop. Errors:
// create() `configuration`, naming property, pattern and place. Limits: those of TopicPattern; a
// name that exceeds them does not match.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "core/route/topic_pattern.h"

namespace outrider {

class PatternList {
 public:
  static Result<PatternList> create(const std::string& property, std::string_view list);

  bool matches(std::string_view name);
  bool empty() const { return patterns_.empty(); }

 private:
  std::vector<TopicPattern> patterns_;
};

/// The patterns of such a list, as they are written.
std::vector<std::string> pattern_list_items(std::string_view list);

/// An error of TopicPattern in the words of the properties that pattern and replacement come from.
Error in_words_of(Error error, std::string_view pattern, std::string_view replacement = {});

}  // namespace outrider
