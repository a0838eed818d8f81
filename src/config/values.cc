#include "config/values.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include "base/text.h"
#include "config/expansion.h"
#include "config/quantities.h"
#include "config/references.h"
#include "config/secrets.h"
#include "config/suggest.h"
#include "config/written_form.h"

namespace outrider {
namespace {

constexpr std::size_t kShownBytesMax = 60;

std::string kind_text(const Node& node) {
  switch (node.kind) {
    case Node::Kind::nothing:
      return "nothing";
    case Node::Kind::list:
      return "a list";
    case Node::Kind::map:
      return "a map";
    case Node::Kind::scalar:
      break;
  }
  return node.text.empty() ? "an empty text" : "a text";
}

std::string found_text(const Node& node, bool secret) {
  if (node.kind != Node::Kind::scalar || node.text.empty() || secret) {
    return "found " + kind_text(node);
  }
  std::string shown = node.text.substr(0, kShownBytesMax);
  std::replace_if(
      shown.begin(), shown.end(), [](char c) { return static_cast<unsigned char>(c) < 0x20; }, ' ');
  return "found \"" + shown + (node.text.size() > kShownBytesMax ? "…\"" : "\"");
}

ValueFault mismatch(const Option& option, const Node& node, bool secret,
                    const std::string& hint = {}) {
  std::string what = found_text(node, secret) + "; allowed: " + allowed_text(option);
  if (!hint.empty()) {
    what += "; " + hint;
  }
  return {node.line, node.column, {}, std::move(what)};
}

using Fault = std::optional<ValueFault>;

Fault check_text(const Option& option, const Node& node, bool secret) {
  if (node.kind != Node::Kind::scalar || (node.text.empty() && !option.rule.may_be_empty)) {
    return mismatch(option, node, secret);
  }
  if (node.text.find('\0') != std::string::npos) {
    return ValueFault{node.line, node.column, {}, "holds a zero byte, which no server can take"};
  }
  return {};
}

Fault take(const Option& option, std::string& field, const Node& node) {
  if (Fault fault = check_text(option, node, false)) {
    return fault;
  }
  field = node.text;
  return {};
}

Fault take(const Option& option, SecretText& field, const Node& node) {
  if (Fault fault = check_text(option, node, true)) {
    return fault;
  }
  SecretText value{node.text};
  if (Result<void> checked = check_references(value); !checked) {
    return ValueFault{
        node.line, node.column, {}, checked.error().message + "; " + checked.error().hint};
  }
  field = std::move(value);
  return {};
}

Fault take(const Option& option, std::int64_t& field, const Node& node) {
  if (option.rule.automatic && to_lower(node.text) == "auto") {
    field = kAutomatic;
    return {};
  }
  const std::optional<std::int64_t> value = parse_quantity(node.text, measure_of(option.key()));
  if (!value || *value < option.rule.min || *value > option.rule.max) {
    return mismatch(option, node, false);
  }
  field = *value;
  return {};
}

/// By the words of YAML 1.1 too, which Helm and Ansible read and write.
std::optional<bool> truth_of(std::string_view text) {
  const std::string word = folded_name(text);
  if (word == "true" || word == "yes" || word == "on") return true;
  if (word == "false" || word == "no" || word == "off") return false;
  return std::nullopt;
}

Fault take(const Option& option, bool& field, const Node& node) {
  const std::optional<bool> truth = truth_of(node.text);
  if (!truth) {
    return mismatch(option, node, false);
  }
  field = *truth;
  return {};
}

Fault take(const Option& option, std::uint8_t& word, const Node& node) {
  const auto& words = option.rule.words;
  auto found = std::ranges::find(words, folded_name(node.text), folded_name);
  if (const std::optional<bool> truth = truth_of(node.text); truth && found == words.end()) {
    found = std::find(words.begin(), words.end(), *truth ? "on" : "off");
  }
  if (found != words.end()) {
    word = static_cast<std::uint8_t>(found - words.begin());
    return {};
  }
  std::string near = 
      nearest(to_lower(node.text), std::vector<std::string>(words.begin(), words.end()));
  return mismatch(option, node, false, near.empty() ? "" : "did you mean \"" + near + "\"?");
}

Fault take(const Option& option, std::vector<std::string>& field, const Node& node) {
  if (node.kind != Node::Kind::list || (node.items.empty() && !option.rule.may_be_empty)) {
    return mismatch(option, node, false);
  }
  std::vector<std::string> texts;
  for (const Node& item : node.items) {
    if (item.kind != Node::Kind::scalar || item.text.empty()) {
      return mismatch(option, item, false);
    }
    if (Fault fault = check_text(option, item, false)) {
      return fault;
    }
    if (std::find(texts.begin(), texts.end(), item.text) != texts.end()) {
      return ValueFault{item.line, item.column, {}, "\"" + item.text + "\" is in the list twice"};
    }
    texts.push_back(item.text);
  }
  field = std::move(texts);
  return {};
}

Fault take(const Option& option, std::vector<HeaderColumn>& field, const Node& node) {
  std::vector<std::string> texts;
  if (Fault fault = take(option, texts, node)) {
    return fault;
  }
  std::vector<HeaderColumn> headers;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const std::size_t colon = find_unquoted(texts[i], ':', texts[i].find("->"));
    if (colon == 0 || colon + 1 == texts[i].size()) {
      return mismatch(option, node.items[i], false);
    }
    std::string name = colon == std::string::npos ? "" : texts[i].substr(colon + 1);
    // Debezium writes column:placement:name:required, of which the last two are optional.
    const std::vector<std::string_view> parts = split_at(name, ':');
    if (folded_name(parts.front()) == "header") {
      const bool has_flag = parts.size() == 3 && truth_of(parts.back());
      name = parts.size() == 1
                 ? ""
                 : join(std::vector(parts.begin() + 1, parts.end() - (has_flag ? 1 : 0)), ":");
    }
    headers.push_back({texts[i].substr(0, colon), std::move(name)});
  }
  field = std::move(headers);
  return {};
}

template <typename Value>
Fault take_entry(std::map<std::string, Value>& field, const std::string& key, const Node& node) {
  constexpr bool kIsSecret = std::is_same_v<Value, SecretText>;
  if (node.kind != Node::Kind::scalar || node.text.find('\0') != std::string::npos) {
    return ValueFault{node.line, node.column, key,
                      found_text(node, kIsSecret) + "; allowed: a text, number or boolean"};
  }
  if (const Result<> checked = kIsSecret ? check_references({node.text}) : Result<>(); !checked) {
    return ValueFault{node.line, node.column, key,
                      checked.error().message + "; " + checked.error().hint};
  }
  field[key] = Value{node.text};
  return {};
}

template <typename Value>
Fault take(const Option& option, std::map<std::string, Value>& field, const Node& node) {
  if (node.kind != Node::Kind::map) {
    return mismatch(option, node, true);
  }
  std::map<std::string, Value> entries;
  for (std::size_t i = 0; i < node.items.size(); ++i) {
    const Node& key = node.keys[i];
    if (key.kind != Node::Kind::scalar || key.text.empty()) {
      return ValueFault{
          key.line, key.column, {}, "a key here must be a name; found " + kind_text(key)};
    }
    if (Fault fault = take_entry(entries, key.text, node.items[i])) {
      return fault;
    }
  }
  if constexpr (std::is_same_v<Value, SecretText>) {
    std::size_t references = 0;
    for (const auto& entry : entries) {
      references += count_references(split_leniently(entry.second.raw));
    }
    if (references > kReferencesMax) {
      const Error error = too_many_references();
      return ValueFault{node.line, node.column, {}, error.message + "; " + error.hint};
    }
  }
  field = std::move(entries);
  return {};
}

struct Renderer {
  const Option& option;

  std::string plain(const std::string& text) const {
    return yaml_quoted(escape_references(option, text));
  }
  std::string list_text(const std::vector<std::string>& texts) const {
    return "[" + join(texts, ", ", [this](const std::string& text) { return plain(text); }) + "]";
  }

  std::string operator()(const std::string* text) const { return plain(*text); }
  std::string operator()(const SecretText* text) const { return yaml_quoted(text->raw); }
  std::string operator()(const std::int64_t* number) const {
    return option.rule.automatic && *number == kAutomatic ? "auto" : std::to_string(*number);
  }
  std::string operator()(const bool* flag) const { return *flag ? "true" : "false"; }
  std::string operator()(const std::vector<std::string>* texts) const { return list_text(*texts); }
  std::string operator()(const std::vector<HeaderColumn>* headers) const {
    std::vector<std::string> texts;
    for (const HeaderColumn& each : *headers) {
      const std::string first = folded_name(each.header.substr(0, each.header.find(':')));
      const char* colon = first == "header" ? ":header:" : ":";
      texts.push_back(each.header.empty() ? each.column : each.column + colon + each.header);
    }
    return list_text(texts);
  }
  template <typename Value>
  std::string operator()(const std::map<std::string, Value>*) const {
    return "{}";
  }
  std::string operator()(const std::uint8_t* word) const {
    return yaml_quoted(option.rule.words[*word]);
  }
};

bool plain_is_safe(std::string_view text) {
  // Only what every YAML reader takes for text: a letter or an underscore first, no reserved word.
  static constexpr std::array<std::string_view, 8> kReserved = {"true", "false", "null", "yes",
                                                                "no",   "on",    "off",  "y"};
  if (text.empty() || !(text.front() == '_' || is_letter(text.front()))) {
    return false;
  }
  const std::string lower = to_lower(text);
  if (lower == "n" || std::find(kReserved.begin(), kReserved.end(), lower) != kReserved.end()) {
    return false;
  }
  return is_alnum_or(text, "_.-/");
}

}  // namespace

std::optional<ValueFault> assign(const Option& option, const Field& field, const Node& node) {
  if (node.kind == Node::Kind::nothing) {
    return ValueFault{
        node.line,
        node.column,
        {},
        "has no value; leave the line out for the default, or write " + allowed_text(option)};
  }
  Node usual = node;
  if (Fault fault = to_usual_form(option, field, usual)) {
    return fault;
  }
  return std::visit([&](auto* target) { return take(option, *target, usual); }, field);
}

std::optional<ValueFault> assign_entry(const Option& option, const Field& field,
                                       const std::string& key, const Node& node) {
  if (auto* texts = std::get_if<std::map<std::string, std::string>*>(&field)) {
    Node map{.kind = Node::Kind::map, .text = {}, .keys = {Node::scalar(key)}, .items = {node}};
    if (Fault fault = to_usual_form(option, field, map)) {
      return fault;
    }
    return take_entry(**texts, key, map.items.front());
  }
  return take_entry(**std::get_if<std::map<std::string, SecretText>*>(&field), key, node);
}

std::string_view type_name(const Field& field) {
  static constexpr std::array<std::string_view, 9> kNames = {
      "text", "secret", "integer", "boolean", "word", "list", "list", "map", "map of secrets",
  };
  static_assert(kNames.size() == std::variant_size_v<Field>);
  return kNames[field.index()];
}

std::string allowed_text(const Option& option) {
  Field field = option.default_field();
  const OptionRule& rule = option.rule;
  if (std::holds_alternative<std::int64_t*>(field)) {
    if (rule.min == rule.max) {
      return std::to_string(rule.min);
    }
    constexpr std::array<const char*, 4> kUnits = {
        "", " (milliseconds), or such a duration with its unit, as 5s",
        " (microseconds), or such a duration with its unit, as 2ms",
        " (bytes), or such a size with its unit, as 10MiB"};
    const char* unit = kUnits[static_cast<std::size_t>(measure_of(option.key()))];
    return "a whole number from " + std::to_string(rule.min) + " to " + std::to_string(rule.max) +
           unit + (rule.automatic ? ", or auto" : "");
  }
  if (std::holds_alternative<bool*>(field)) {
    return "true or false";
  }
  if (!rule.words.empty()) {
    return "one of " + join(rule.words, ", ");
  }
  if (std::holds_alternative<std::vector<HeaderColumn>*>(field)) {
    return "a list of `column` or `column:name`";
  }
  if (is_list(field)) {
    return rule.may_be_empty ? "a list of texts" : "a list of at least one text";
  }
  if (is_map(field)) {
    return "a map of names to values";
  }
  return rule.may_be_empty ? "a text" : "a text that is not empty";
}

std::string value_text(const Option& option, const Field& field) {
  return std::visit(Renderer{option}, field);
}

std::string yaml_quoted(std::string_view text) {
  if (plain_is_safe(text)) {
    return std::string(text);
  }
  std::string out = "\"";
  for (char c : text) {
    unsigned char byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (byte < 0x20 || byte == 0x7f) {
      out += fmt::format("\\x{:02x}", byte);
    } else {
      out += c;
    }
  }
  return out + "\"";
}

}  // namespace outrider
