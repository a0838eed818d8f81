#include "formats/debezium/connect/json_document.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <system_error>

#include "base/text.h"
#include "base/utf8.h"

namespace outrider {
namespace {

/// UTF-16 units, which is what Java counts.
std::size_t java_length(std::string_view text) {
  std::size_t units = 0;
  for (char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    units += (byte & 0xC0U) == 0x80U ? 0 : byte >= 0xF0U ? 2 : 1;
  }
  return units;
}

/// A member named again gives its value to the first of that name and goes.
void settle_members(JsonNode& object) {
  auto& members = object.members;
  const auto sort = [&] {
    object.by_name.resize(members.size());
    for (std::uint32_t i = 0; i < object.by_name.size(); ++i) object.by_name[i] = i;
    std::sort(object.by_name.begin(), object.by_name.end(), [&](std::uint32_t a, std::uint32_t b) {
      const int order = members[a].first.compare(members[b].first);
      return order != 0 ? order < 0 : a < b;
    });
  };
  sort();
  std::vector<bool> spare(members.size(), false);
  bool any_spare = false;
  for (std::size_t i = 0; i < object.by_name.size();) {
    const std::uint32_t first = object.by_name[i];
    std::uint32_t last = first;
    for (++i; i < object.by_name.size() && members[object.by_name[i]].first == members[first].first;
         ++i) {
      last = object.by_name[i];
      spare[last] = any_spare = true;
    }
    if (last != first) members[first].second = std::move(members[last].second);
  }
  if (!any_spare) return;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (spare[i]) continue;
    if (kept != i) members[kept] = std::move(members[i]);
    ++kept;
  }
  members.resize(kept);
  sort();
}

class Parser {
 public:
  explicit Parser(std::string_view text) : text_(text) {}

  /// False leaves `why` set.
  bool value(std::size_t depth, JsonNode& node);

  const char* why = "";
  const char* code = "";
  std::size_t at = 0;

 private:
  bool wrong(const char* reason) {
    why = reason;
    return false;
  }
  bool has(char c) const { return at < text_.size() && text_[at] == c; }
  void skip_blanks() {
    while (at < text_.size() &&
           std::string_view(" \t\n\r").find(text_[at]) != std::string_view::npos) {
      ++at;
    }
  }
  bool literal(std::string_view word);
  bool container(std::size_t depth, JsonNode& node);
  bool string(std::size_t length_max, std::string& out);
  bool escape(std::string& out);
  bool hex_unit(std::uint32_t& unit);
  std::size_t digits();
  bool number(JsonNode& node);
  void integer(std::string_view token, JsonNode& node);

  std::string_view text_;
  std::size_t values_ = 0;
};

bool Parser::value(std::size_t depth, JsonNode& node) {
  if (++values_ > kJsonValuesMax) {
    code = kJsonTooLarge;
    return wrong("it has too many values");
  }
  skip_blanks();
  if (at >= text_.size()) return wrong("it ends early");
  switch (text_[at]) {
    case '{':
    case '[':
      return container(depth + 1, node);
    case '"':
      node.kind = JsonNode::Kind::string;
      return string(kJsonTextMax, node.text);
    case 't':
      node.integer = 1;
      node.kind = JsonNode::Kind::boolean;
      return literal("true");
    case 'f':
      node.kind = JsonNode::Kind::boolean;
      return literal("false");
    case 'n':
      return literal("null");
    default:
      return number(node);
  }
}

bool Parser::literal(std::string_view word) {
  if (!text_.substr(at).starts_with(word)) return wrong("a value is expected");
  at += word.size();
  return true;
}

bool Parser::container(std::size_t depth, JsonNode& node) {
  if (depth > kJsonNestingMax) return wrong("it is nested too deeply");
  const bool is_object = text_[at++] == '{';
  const char close = is_object ? '}' : ']';
  node.kind = is_object ? JsonNode::Kind::object : JsonNode::Kind::array;
  skip_blanks();
  if (has(close)) {
    ++at;
    return true;
  }
  while (true) {
    JsonNode* item = nullptr;
    if (is_object) {
      skip_blanks();
      if (!has('"')) return wrong("a name is expected");
      auto& member = node.members.emplace_back();
      if (!string(kJsonNameMax, member.first)) return false;
      skip_blanks();
      if (!has(':')) return wrong("a colon is expected");
      ++at;
      item = &member.second;
    } else {
      item = &node.items.emplace_back();
    }
    if (!value(depth, *item)) return false;
    skip_blanks();
    if (has(close)) break;
    if (!has(',')) return wrong("a comma is expected");
    ++at;
  }
  ++at;
  if (is_object) settle_members(node);
  return true;
}

bool Parser::string(std::size_t length_max, std::string& out) {
  for (++at; at < text_.size(); ++at) {
    const std::size_t start = at;
    while (at < text_.size() && text_[at] != '"' && text_[at] != '\\' &&
           static_cast<unsigned char>(text_[at]) >= 0x20U) {
      ++at;
    }
    out += text_.substr(start, at - start);
    if (at >= text_.size()) break;
    if (text_[at] == '"') {
      ++at;
      return out.size() <= length_max || java_length(out) <= length_max ||
             wrong("a string is too long");
    }
    if (text_[at] != '\\') return wrong("a control character stands in a string");
    if (!escape(out)) return false;
  }
  return wrong("a string has no end");
}

/// From the backslash to the last character of the escape.
bool Parser::escape(std::string& out) {
  constexpr std::string_view kNames = "\"\\/bfnrt";
  constexpr std::string_view kMeant = "\"\\/\b\f\n\r\t";
  if (++at >= text_.size()) return wrong("a string has no end");
  if (const std::size_t found = kNames.find(text_[at]); found != std::string_view::npos) {
    out += kMeant[found];
    return true;
  }
  std::uint32_t unit = 0;
  if (text_[at] != 'u' || !hex_unit(unit)) return wrong("a string has an unknown escape");
  if (unit >= 0xD800U && unit < 0xDC00U && text_.substr(at + 1).starts_with("\\u")) {
    const std::size_t after_high = at;
    std::uint32_t low = 0;
    at += 2;
    if (!hex_unit(low)) return wrong("a string has an unknown escape");
    if (low >= 0xDC00U && low < 0xE000U) {
      unit = 0x10000U + ((unit - 0xD800U) << 10U) + (low - 0xDC00U);
    } else {
      at = after_high;  // The next escape stands for itself.
    }
  }
  append_utf8(unit, out);
  return true;
}

/// Four digits after the `u`.
bool Parser::hex_unit(std::uint32_t& unit) {
  if (text_.size() - at < 5) return false;
  const char* first = text_.data() + at + 1;
  const auto [end, error] = std::from_chars(first, first + 4, unit, 16);
  at += 4;
  return error == std::errc() && end == first + 4;
}

std::size_t Parser::digits() {
  const std::size_t start = at;
  while (at < text_.size() && is_digit(text_[at])) ++at;
  return at - start;
}

bool Parser::number(JsonNode& node) {
  const std::size_t start = at;
  if (has('-')) ++at;
  const bool zero_first = has('0');
  std::size_t count = digits();
  if (count == 0 || (zero_first && count > 1)) return wrong("a value is expected");
  bool whole = true;
  if (has('.')) {
    whole = false;
    ++at;
    const std::size_t fraction = digits();
    if (fraction == 0) return wrong("a digit is expected");
    count += fraction;
  }
  if (has('e') || has('E')) {
    whole = false;
    ++at;
    if (has('+') || has('-')) ++at;
    const std::size_t exponent = digits();
    if (exponent == 0) return wrong("a digit is expected");
    count += exponent;
  }
  if (count > kJsonDigitsMax) return wrong("a number is too long");
  const std::string_view token = text_.substr(start, at - start);
  if (whole) {
    integer(token, node);
    return true;
  }
  node.kind = JsonNode::Kind::real;
  const auto parsed = std::from_chars(token.data(), token.data() + token.size(), node.real);
  if (parsed.ec == std::errc::result_out_of_range) {
    node.real = std::strtod(std::string(token).c_str(), nullptr);  // Infinity or zero.
  }
  return true;
}

void Parser::integer(std::string_view token, JsonNode& node) {
  const auto parsed = std::from_chars(token.data(), token.data() + token.size(), node.integer);
  if (parsed.ec != std::errc()) {
    node.kind = JsonNode::Kind::big_integer;
  } else {
    const bool is_small = node.integer == static_cast<std::int32_t>(node.integer);
    node.kind = is_small ? JsonNode::Kind::int32 : JsonNode::Kind::int64;
  }
}

}  // namespace

const JsonNode* JsonNode::find(std::string_view name) const {
  const auto found =
      std::lower_bound(by_name.begin(), by_name.end(), name,
                       [&](std::uint32_t i, std::string_view n) { return members[i].first < n; });
  if (found == by_name.end() || members[*found].first != name) return nullptr;
  return &members[*found].second;
}

Result<JsonNode> read_json_document(std::string_view text) {
  Parser parser(text);
  JsonNode root;
  if (!parser.value(0, root)) {
    return fail(ErrorKind::poison,
                std::string("the text is no JSON that can be read: ") + parser.why + " at byte " +
                    std::to_string(parser.at),
                "set table.expand.json.payload to false", parser.code);
  }
  return root;
}

}  // namespace outrider
