#include "core/route/portable_regex.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "base/text_scanner.h"

namespace outrider {
namespace {

/// The largest repetition count that PostgreSQL accepts in {m,n}.
constexpr int kRepeatsMax = 255;

bool is_punctuation(char c) { return c >= ' ' && c <= '~' && !is_alnum(c); }

char other_case(char c) { return is_lower(c) ? to_upper(c) : to_lower(c); }

/// Returns explicit character ranges for \d or \w, because in PostgreSQL these classes depend on
/// the locale.
std::string_view shorthand_members(char letter) {
  return letter == 'd' ? "0-9" : (letter == 'w' ? "0-9A-Za-z_" : "");
}

class PortableRegex : TextScanner {
 public:
  explicit PortableRegex(std::string_view java) : TextScanner(java) {}

  Result<std::string> translate() {
    while (!rest_.empty()) {
      const std::string_view at = rest_;
      if (!element()) {
        return fail(
            ErrorKind::configuration, fmt::format("its syntax is not supported from \"{}\" on", at),
            "use literals, ., \\d, \\w, [classes], (groups), |, *, +, ?, {m,n}, (?=) and (?!)");
      }
    }
    if (!groups_.empty()) {
      return fail(ErrorKind::configuration, "a group is not closed", "add the missing )");
    }
    return out_;
  }

 private:
  // At the pattern's end next() returns '\0', which no syntax rule accepts.
  bool element() {
    const char c = next();
    if (c == '*' || c == '+' || c == '?' || c == '{') return quantifier(c);
    can_repeat_ = c != '(' && c != '|' && c != '^' && c != '$';
    if (c == '(') return open_group();
    if (c == ')') return close_group();
    if (c == '[') return character_class();
    if (c == '\\') return escape();
    if (is_letter(c)) {
      out_ += {'[', c, other_case(c), ']'};
    } else {
      out_ += c == ']' || c == '}' ? regex_literal({&c, 1}) : std::string(1, c);
    }
    return c != '\0';
  }

  bool quantifier(char c) {
    out_ += c;
    if (c == '{') {
      const std::string_view bounds = rest_.substr(0, rest_.find('}'));
      const auto counts = split_at(bounds, ',');
      const auto is_count = [](std::string_view text) {
        return std::ranges::all_of(text, is_digit) &&
               parse_number(text).value_or(kRepeatsMax + 1) <= kRepeatsMax;
      };
      if (counts.empty() || counts.size() > 2 || !is_count(counts.front()) ||
          (!counts.back().empty() && !is_count(counts.back())) || !take(bounds) || !take("}")) {
        return false;
      }
      out_ += fmt::format("{}}}", bounds);
    }
    take("?");  // Drop the lazy modifier, which does not change whether a whole name matches.
    return std::exchange(can_repeat_, false);
  }

  bool open_group() {
    const bool looks_ahead = rest_.starts_with("?=") || rest_.starts_with("?!");
    out_ += looks_ahead ? fmt::format("({}", rest_.substr(0, 2)) : "(?:";
    groups_.push_back(!looks_ahead);
    return take("?=") || take("?!") || take("?:") || !rest_.starts_with('?');
  }

  bool close_group() {
    if (groups_.empty()) return false;
    can_repeat_ = groups_.back();
    groups_.pop_back();
    out_ += ')';
    return true;
  }

  bool escape() {
    const char c = next();
    if (const std::string_view members = shorthand_members(to_lower(c)); !members.empty()) {
      out_ += fmt::format("[{}{}]", is_upper(c) ? "^" : "", members);
      return true;
    }
    out_ += {'\\', c};
    return is_punctuation(c);
  }

  bool character_class() {
    out_ += take("^") ? "[^" : "[";
    do {
      if (!class_member()) return false;
    } while (!take("]"));
    out_ += ']';
    return true;
  }

  bool class_member() {
    const bool escaped = take("\\");
    const char first = next();
    if (escaped && !is_punctuation(first)) {
      out_ += shorthand_members(first);
      return !shorthand_members(first).empty();
    }
    if (is_alnum(first) && !rest_.starts_with("-]") && take("-")) {
      const char last = next();
      out_ += {first, '-', last, other_case(first), '-', other_case(last)};
      return first <= last && is_alnum(last) && is_digit(first) == is_digit(last) &&
             is_lower(first) == is_lower(last);
    }
    out_ += is_letter(first) ? std::string{first, other_case(first)} : regex_literal({&first, 1});
    const bool starts_range = !rest_.starts_with("-]") && rest_.starts_with('-');
    const bool is_syntax = !escaped && (first == '[' || first == ']' || first == '&');
    return first != '\0' && !starts_range && !is_syntax;
  }

  std::string out_;
  /// One entry per unclosed group: true if a quantifier may follow it, false for a lookahead.
  std::vector<bool> groups_;
  bool can_repeat_ = false;
};

}  // namespace

std::string regex_literal(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (is_punctuation(c) && c != '_') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

Result<std::string> portable_regex(std::string_view java) {
  return PortableRegex(java).translate();
}

std::size_t regex_atom_length(std::string_view regex) {
  int depth = 0;
  bool in_class = false;
  std::size_t at = 0;
  while (at < regex.size()) {
    const char c = regex[at];
    at += c == '\\' ? 2 : 1;
    if (in_class || c == '[') {
      in_class = c != ']';
    } else if (c == '(' || c == ')') {
      depth += c == '(' ? 1 : -1;
    }
    if (depth <= 0 && !in_class) break;
  }
  while (at < regex.size() && (regex[at] & 0xC0) == 0x80) ++at;  // The rest of a UTF-8 character.
  return std::min(at, regex.size());
}

std::vector<std::string_view> regex_alternatives(std::string_view regex) {
  std::vector<std::string_view> alternatives;
  std::size_t begin = 0;
  for (std::size_t at = 0; at < regex.size(); at += regex_atom_length(regex.substr(at))) {
    if (regex[at] != '|') continue;
    alternatives.push_back(regex.substr(begin, at - begin));
    begin = at + 1;
  }
  alternatives.push_back(regex.substr(begin));
  return alternatives;
}

}  // namespace outrider
