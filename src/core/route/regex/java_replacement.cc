#include "core/route/regex/java_replacement.h"

#include <cstddef>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

tl::unexpected<Error> refuse(const std::string& reason) {
  return fail(ErrorKind::configuration, "route.replacement: " + reason,
              "write ${routedByValue} for the value of the column that route.by names; with a "
              "route.pattern of your own, ${name} or $1 for a group of it; \\$ for a dollar sign");
}

/// A reference to a group, `text` beginning after the dollar sign.
struct Reference {
  std::uint32_t group = 0;
  std::size_t size = 0;
  EventSource::Part source = nullptr;
};

Result<Reference> parse_name(std::string_view text, const JavaPattern& pattern, bool with_source) {
  std::size_t end = 1;
  while (end < text.size() && (is_alnum(text[end]) || text[end] == '_')) {
    ++end;
  }
  std::string_view name = text.substr(1, end - 1);
  if (name.empty() || end >= text.size() || text[end] != '}') {
    return refuse("\"${\" without a name of letters and digits and \"}\"");
  }
  auto found = pattern.names.find(name);
  if (found == pattern.names.end()) {
    if (const EventSource::Part part = EventSource::part_named(name); part && with_source) {
      return Reference{0, end + 1, part};
    }
    return refuse("no group named \"" + std::string(name) + "\" in route.pattern");
  }
  return Reference{found->second, end + 1};
}

Result<Reference> parse_reference(std::string_view text, const JavaPattern& pattern,
                                  bool with_source) {
  if (text.empty()) {
    return refuse("\"$\" at the end refers to no group");
  }
  if (text[0] == '{') {
    return parse_name(text, pattern, with_source);
  }
  if (!is_digit(text[0])) {
    return refuse("\"$\" that is followed by neither a digit nor \"{\"");
  }
  std::uint32_t group = static_cast<std::uint32_t>(text[0] - '0');
  std::size_t size = 1;
  while (size < text.size() && is_digit(text[size])) {
    std::uint32_t longer = group * 10 + static_cast<std::uint32_t>(text[size] - '0');
    if (longer > pattern.groups) {
      break;
    }
    group = longer;
    ++size;
  }
  if (group > pattern.groups) {
    return refuse("no group " + std::to_string(group) + " in route.pattern");
  }
  return Reference{group, size};
}

}  // namespace

Result<JavaReplacement> JavaReplacement::create(std::string_view text, const JavaPattern& pattern,
                                                bool with_source) {
  JavaReplacement replacement;
  std::size_t at = 0;
  while (at < text.size()) {
    if (text[at] == '\\') {
      if (at + 1 == text.size()) {
        return refuse("a backslash at the end escapes nothing");
      }
      replacement.add_literal(text[at + 1]);
      at += 2;
    } else if (text[at] == '$') {
      OUTRIDER_TRY(Reference reference, parse_reference(text.substr(at + 1), pattern, with_source));
      replacement.pieces_.push_back({!reference.source, reference.group, {}, reference.source});
      at += 1 + reference.size;
    } else {
      replacement.add_literal(text[at]);
      ++at;
    }
  }
  return replacement;
}

std::string JavaReplacement::literal_text() const {
  std::string text;
  for (const Piece& piece : pieces_) {
    text += piece.literal;
  }
  return text;
}

void JavaReplacement::add_literal(char c) {
  if (pieces_.empty() || pieces_.back().is_group || pieces_.back().source) {
    pieces_.emplace_back();
  }
  pieces_.back().literal.push_back(c);
}

}  // namespace outrider
