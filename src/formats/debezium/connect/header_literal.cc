#include "formats/debezium/connect/header_literal.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/parse_number.h"

namespace outrider {
namespace {

template <typename Value>
HeaderLiteral typed_literal(ConnectType type, Value value) {
  auto schema = std::make_shared<ConnectSchema>();
  schema->type = type;
  HeaderLiteral literal{std::move(schema), {}};
  literal.value.data.emplace<Value>(std::move(value));
  return literal;
}

HeaderLiteral narrowest_integer(std::int64_t number) {
  if (std::in_range<std::int8_t>(number)) {
    return typed_literal(ConnectType::int8, static_cast<std::int8_t>(number));
  }
  if (std::in_range<std::int16_t>(number)) {
    return typed_literal(ConnectType::int16, static_cast<std::int16_t>(number));
  }
  if (std::in_range<std::int32_t>(number)) {
    return typed_literal(ConnectType::int32, static_cast<std::int32_t>(number));
  }
  return typed_literal(ConnectType::int64, number);
}

std::optional<HeaderLiteral> number_literal(std::string_view text) {
  const std::size_t point = std::min(text.find('.'), text.size());
  if (text.find_first_not_of('0', point + 1) == std::string_view::npos) {
    const std::optional<std::int64_t> whole = parse_number(text.substr(0, point));
    if (!whole) return std::nullopt;
    return narrowest_integer(*whole);
  }
  float number = 0;
  const char* end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, number, std::chars_format::fixed);
  if (read.ec != std::errc{} || read.ptr != end) return std::nullopt;
  return typed_literal(ConnectType::float32, number);
}

}  // namespace

std::optional<HeaderLiteral> parse_header_literal(std::string_view text) {
  if (text == "null") return HeaderLiteral{};
  if (text == "true" || text == "false") return typed_literal(ConnectType::boolean, text == "true");
  if (text.starts_with('[') || text.starts_with('{')) return std::nullopt;
  if (text.find_first_of("0123456789+-") == 0) {
    // Reject text like "1,2" or "2024-01-31", which Kafka Connect may not treat as a string: it
    // infers the type from the part before the first delimiter, and recognises dates by length.
    const bool may_be_date = text.size() == 10 && std::ranges::count(text, '-') >= 2;
    if (may_be_date || text.find_first_of(",:\"[]{}") != std::string_view::npos)
      return std::nullopt;
    if (text.find_first_not_of("0123456789+-.eE") == std::string_view::npos &&
        std::ranges::count(text, '.') <= 1 && std::ranges::count(text, '-') <= 2) {
      return number_literal(text);
    }
  }
  return typed_literal(ConnectType::string, std::string(text));
}

}  // namespace outrider
