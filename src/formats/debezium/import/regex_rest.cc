#include "formats/debezium/import/regex_rest.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "base/text.h"
#include "core/route/portable_regex.h"
#include "core/route/topic_pattern.h"

namespace outrider {
namespace {

/// These limits bound the time and stack that a hostile regular expression can consume.
constexpr std::size_t kRestsMax = 32;
constexpr std::size_t kRestLengthMax = 1000;

using Rests = std::set<std::string>;

std::optional<bool> atom_matches(std::string_view atom, std::string_view text) {
  Result<TopicPattern> pattern = TopicPattern::create(std::string(atom), "");
  if (!pattern) return std::nullopt;
  return pattern->matches(text);
}

bool add_rests(std::string_view regex, char c, Rests& rests);

/// Adds to `rests` the derivative of a regex atom by `c`: expressions for what the atom can still
/// match after a leading `c`. Returns false for unsupported syntax.
bool add_atom_rests(std::string_view atom, char c, Rests& rests) {
  if (!atom.starts_with('(')) {
    const bool is_one_character = !atom.starts_with('\\') || !is_alnum(atom.back()) ||
                                  std::string_view("dDwW").find(atom.back()) != std::string::npos;
    const std::optional<bool> matches = atom_matches(atom, {&c, 1});
    if (matches == true) rests.insert("");
    return is_one_character && matches.has_value();
  }
  if (!atom.ends_with(')') || atom.find('$') != std::string_view::npos) return false;
  const std::size_t opening = atom.starts_with("(?:") ? 3 : 1;
  const std::string_view inner = atom.substr(opening, atom.size() - opening - 1);
  return !inner.starts_with('?') && add_rests(inner, c, rests);
}

/// Adds to `rests` the Brzozowski derivative by `c` of a regex without top-level alternatives.
/// Returns false for unsupported syntax.
bool add_sequence_rests(std::string_view regex, char c, Rests& rests) {
  while (!regex.empty() && regex != "$") {
    const std::string_view atom = regex.substr(0, regex_atom_length(regex));
    regex.remove_prefix(atom.size());
    const auto take = [&regex](char sign) {
      const bool found = regex.starts_with(sign);
      regex.remove_prefix(found ? 1 : 0);
      return found;
    };
    const bool any_number = take('*');
    const bool repeats = any_number || take('+');
    const bool is_optional = (!repeats && take('?')) || any_number;
    if (repeats || is_optional) take('?');
    Rests own;
    if (atom == "$" || regex.starts_with('{') || regex.starts_with('+') ||
        !add_atom_rests(atom, c, own)) {
      return false;
    }
    const std::string again = repeats ? fmt::format("{}*", atom) : "";
    for (const std::string& rest : own) rests.insert(fmt::format("{}{}{}", rest, again, regex));
    if (!is_optional && atom_matches(atom, "") != true) break;
  }
  return true;
}

bool add_rests(std::string_view regex, char c, Rests& rests) {
  return regex.size() <= kRestLengthMax &&
         std::ranges::all_of(regex_alternatives(regex), [&](std::string_view sequence) {
           return add_sequence_rests(sequence, c, rests) && rests.size() <= kRestsMax;
         });
}

}  // namespace

std::optional<std::vector<std::string>> regex_rest(std::string_view regex, std::string_view start) {
  Rests rests;
  for (std::string_view sequence : regex_alternatives(regex)) {
    sequence.remove_prefix(sequence.starts_with('^') ? 1 : 0);
    // Reject a "^" anchor inside the regex. The result is matched against the text after the prefix
    // `start`, where the anchor would match at the wrong position.
    if (replace_all(sequence, "[^", "").find('^') != std::string::npos) return std::nullopt;
    rests.emplace(sequence);
  }
  for (const char c : start) {
    for (const std::string& rest : std::exchange(rests, {})) {
      if (!add_rests(rest, c, rests)) return std::nullopt;
    }
  }
  return std::vector(rests.begin(), rests.end());
}

}  // namespace outrider
