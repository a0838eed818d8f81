#include "formats/debezium/connect/json_document.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <system_error>

#include "base/json_prefix.h"
#include "base/parse_number.h"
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

/// Returns the UTF-16 unit of the \u escape at the beginning of `text`, or 0.
std::uint32_t escaped_unit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return 0;
  return parse_hex(text.substr(2, 4)).value_or(0);
}

/// Jackson accepts an escape that names half of a surrogate pair, and RapidJSON only its bytes.
std::string with_lone_surrogates_unescaped(std::string_view text) {
  std::string out;
  for (std::size_t at = 0; (at = text.find('\\')) != std::string_view::npos;) {
    out += text.substr(0, at);
    text.remove_prefix(at);
    const std::uint32_t unit = escaped_unit(text);
    const bool is_pair = unit >> 10U == 0x36 && escaped_unit(text.substr(6)) >> 10U == 0x37;
    if (unit >> 11U == 0x1B && !is_pair) {
      append_utf8(unit, out);
      text.remove_prefix(6);
    } else {
      const std::string_view kept = text.substr(0, is_pair ? 12 : 2);
      out += kept;
      text.remove_prefix(kept.size());
    }
  }
  return out.append(text);
}

void set_number(std::string_view token, JsonNode& node) {
  const char* const end = token.data() + token.size();
  if (token.find_first_of(".eE") != std::string_view::npos) {
    node.kind = JsonNode::Kind::real;
    if (std::from_chars(token.data(), end, node.real).ec == std::errc::result_out_of_range) {
      node.real = std::strtod(std::string(token).c_str(), nullptr);  // Infinity or zero.
    }
  } else if (std::from_chars(token.data(), end, node.integer).ec != std::errc()) {
    node.kind = JsonNode::Kind::big_integer;
  } else {
    const bool is_small = node.integer == static_cast<std::int32_t>(node.integer);
    node.kind = is_small ? JsonNode::Kind::int32 : JsonNode::Kind::int64;
  }
}

/// Builds the tree, and applies Jackson's limits.
class JsonTreeBuilder final : public JsonHandler {
 public:
  bool enter(std::string_view key, JsonKind kind) override {
    JsonNode::Member& opened = open_.emplace_back();
    opened.first = key;
    opened.second.kind = kind == JsonKind::object ? JsonNode::Kind::object : JsonNode::Kind::array;
    return true;
  }

  bool leave(JsonKind kind, unsigned /*size*/) override {
    JsonNode::Member closed = std::move(open_.back());
    open_.pop_back();
    if (kind == JsonKind::object) settle_members(closed.second);
    return add(std::move(closed));
  }

  bool value(std::string_view key, const JsonValue& value) override {
    JsonNode node;
    if (value.kind == JsonKind::boolean) {
      node.kind = JsonNode::Kind::boolean;
      node.integer = value.text == "true" ? 1 : 0;
    } else if (value.kind == JsonKind::string) {
      if (is_longer(value.text, kJsonTextMax)) return refuse("a string is too long");
      node.kind = JsonNode::Kind::string;
      node.text = value.text;
    } else if (value.kind == JsonKind::number) {
      const auto digits = std::ranges::count_if(value.text, is_digit);
      if (std::cmp_greater(digits, kJsonDigitsMax)) return refuse("a number is too long");
      set_number(value.text, node);
    }
    return add({std::string(key), std::move(node)});
  }

  bool has_too_many_values() const { return values_ > kJsonValuesMax; }
  JsonNode take() { return std::move(root_); }

 private:
  static bool is_longer(std::string_view text, std::size_t length_max) {
    return text.size() > length_max && java_length(text) > length_max;
  }

  bool add(JsonNode::Member member) {
    if (++values_ > kJsonValuesMax) return refuse("it has too many values");
    if (is_longer(member.first, kJsonNameMax)) return refuse("a string is too long");
    if (open_.empty()) {
      root_ = std::move(member.second);
    } else if (JsonNode& parent = open_.back().second; parent.kind == JsonNode::Kind::object) {
      parent.members.push_back(std::move(member));
    } else {
      parent.items.push_back(std::move(member.second));
    }
    return true;
  }

  JsonNode root_;
  std::vector<JsonNode::Member> open_;
  std::size_t values_ = 0;
};

}  // namespace

const JsonNode* JsonNode::find(std::string_view name) const {
  const auto found =
      std::lower_bound(by_name.begin(), by_name.end(), name,
                       [&](std::uint32_t i, std::string_view n) { return members[i].first < n; });
  if (found == by_name.end() || members[*found].first != name) return nullptr;
  return &members[*found].second;
}

Result<JsonNode> read_json_document(std::string_view text) {
  JsonTreeBuilder builder;
  if (const auto error = read_json_prefix(with_lone_surrogates_unescaped(text),
                                          static_cast<int>(kJsonNestingMax), builder)) {
    return fail(ErrorKind::poison,
                "the text is no JSON that can be read: " + error->why + " at byte " +
                    std::to_string(error->at),
                "set table.expand.json.payload to false",
                builder.has_too_many_values() ? kJsonTooLarge : "");
  }
  return builder.take();
}

}  // namespace outrider
