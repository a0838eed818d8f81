#include "formats/debezium/import/syntax/variable_references.h"

#include <algorithm>

#include "base/text.h"

namespace outrider {
namespace {

std::string_view leading_variable_name(std::string_view text) {
  if (text.empty() || (text.front() >= '0' && text.front() <= '9')) return {};
  return {text.begin(),
          std::ranges::find_if(text, [](char c) { return !is_alnum(c) && c != '_'; })};
}

/// Returns false if the variable is not assigned, or if its value would make `out` too long.
bool append_assigned(std::string_view name, const AssignedVariables& assigned, std::string& out) {
  const auto found = assigned.find(name);
  if (found == assigned.end() || out.size() + found->second.size() > kAssignedBytesMax)
    return false;
  out += found->second;
  return true;
}

/// Appends what the text that follows a "$" stands for, and returns the rest of that text.
std::string_view append_reference(std::string_view text, const AssignedVariables& assigned,
                                  std::string& out) {
  const bool has_braces = text.starts_with('{');
  const std::string_view name = leading_variable_name(text.substr(has_braces ? 1 : 0));
  const std::string_view rest = text.substr(name.size() + (has_braces ? 1 : 0));
  const std::string_view sign = rest.substr(rest.starts_with(':') ? 1 : 0);
  const bool is_plain = !has_braces || rest.starts_with('}');
  if (name.empty() || !(is_plain || sign.starts_with('-') || sign.starts_with('?'))) {
    out += '$';
    return text;
  }
  const std::string_view after =
      has_braces ? rest.substr(std::min(rest.find('}'), rest.size() - 1) + 1) : rest;
  if (append_assigned(name, assigned, out)) return after;
  out += "${" + std::string(name);
  // The caller goes on with a default, which may have references of its own.
  const bool has_default = !is_plain && sign.starts_with('-');
  out += has_default ? ':' : '}';
  return has_default ? sign.substr(1) : after;
}

char take_character(std::string_view& text) {
  const char first = text.front();
  text.remove_prefix(1);
  return first;
}

}  // namespace

std::string shell_value(std::string_view text, const AssignedVariables& assigned) {
  constexpr std::string_view kWordEnds = " \t\r;";
  constexpr std::string_view kEscapedInQuotes = "\"\\$`";
  std::string value;
  char quote = '\0';
  while (!text.empty() && (quote != '\0' || kWordEnds.find(text.front()) == kWordEnds.npos)) {
    const char c = take_character(text);
    if (quote == '\0' ? c == '"' || c == '\'' : c == quote) {
      quote = quote == '\0' ? c : '\0';
    } else if (quote == '\'' || (c != '\\' && c != '$')) {
      value += c;
    } else if (c == '$' && text.starts_with('$')) {
      // Nobody means the shell's process id; it is Debezium Server's way to write a "$".
      value += {c, take_character(text)};
    } else if (c == '$') {
      text = append_reference(text, assigned, value);
    } else if (!text.empty()) {
      const bool escapes = quote == '\0' || kEscapedInQuotes.find(text.front()) != text.npos;
      value += escapes ? take_character(text) : c;
    }
  }
  return value;
}

std::string compose_value(std::string_view text) {
  std::string value;
  while (!text.empty()) {
    const char c = take_character(text);
    if (c != '$') {
      value += c;
    } else if (text.starts_with('$')) {
      value += take_character(text);
    } else {
      text = append_reference(text, {}, value);
    }
  }
  return value;
}

std::string container_value(std::string_view text, const AssignedVariables& assigned) {
  std::string value;
  while (!text.empty()) {
    if (text.starts_with("$$")) {
      value += text.substr(0, 2);
      text.remove_prefix(2);
      continue;
    }
    const std::string_view name =
        text.starts_with("$(") ? leading_variable_name(text.substr(2)) : "";
    if (!name.empty() && text.substr(2 + name.size()).starts_with(')') &&
        append_assigned(name, assigned, value)) {
      text.remove_prefix(name.size() + 3);
    } else {
      value += take_character(text);
    }
  }
  return value;
}

}  // namespace outrider
