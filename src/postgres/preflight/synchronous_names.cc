// Reads synchronous_standby_names as the server does (manual, "synchronous_standby_names"):
//   [FIRST | ANY] n ( name, … )   |   n ( name, … )   |   name, …
// A name is an identifier, a number, "quoted" with doubled quotes, or *.
#include <algorithm>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

namespace {

bool is_name_character(char c) {
  return is_alnum(c) || c == '_' || c == '$' || static_cast<unsigned char>(c) >= 0x80;
}

std::string take_quoted(std::string_view text, std::size_t& at) {
  std::string name;
  while (++at < text.size()) {
    if (text[at] == '"') {
      if (at + 1 >= text.size() || text[at + 1] != '"') {
        break;
      }
      ++at;
    }
    name += text[at];
  }
  ++at;
  return name;
}

std::vector<std::string> standby_names_in(std::string_view text) {
  std::vector<std::string> names;
  bool in_list = false;
  std::size_t at = 0;
  while (at < text.size()) {
    const char c = text[at];
    if (c == '"') {
      names.push_back(take_quoted(text, at));
    } else if (is_name_character(c)) {
      const std::size_t begin = at;
      while (at < text.size() && is_name_character(text[at])) {
        ++at;
      }
      names.emplace_back(text.substr(begin, at - begin));
    } else {
      ++at;
      if (c == '*') names.emplace_back("*");
      // What stands before an opening parenthesis is the method and the number, not a name.
      if (c == '(' && !std::exchange(in_list, true)) names.clear();
    }
  }
  return names;
}

}  // namespace

bool counts_as_synchronous(const std::string& synchronous_standby_names,
                           const std::string& application_name) {
  return std::ranges::any_of(standby_names_in(synchronous_standby_names), [&](const auto& name) {
    return name == "*" || to_lower(name) == to_lower(application_name);
  });
}

}  // namespace outrider
