// From a column's text to its value; the kinds are in column_kind.cc.
#include <bit>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include "base/base64.h"
#include "base/hex.h"
#include "formats/debezium/column_kind.h"
#include "formats/debezium/connect/connect_json.h"
#include "formats/debezium/java/java_values.h"
#include "formats/debezium/postgres_text.h"

namespace outrider {
namespace {

using What = ColumnKind::What;
using Time = ColumnSettings::Time;

constexpr std::int64_t kMillion = 1'000'000;
constexpr std::int64_t kDayMicros = 86'400 * kMillion;
/// What the driver's infinite dates and timestamps come to.
constexpr std::int64_t kInfiniteDay = 2'146'033'979;
constexpr std::int64_t kMinusInfiniteDay = -2'147'472'691;
constexpr Instant kInfiniteInstant{9'223'372'036'825'200, 0};
constexpr Instant kMinusInfiniteInstant{-9'223'372'036'832'400, 0};

ConnectValue null() { return {}; }

template <typename T>
ConnectValue value(T data) {
  return ConnectValue{std::move(data)};
}

template <typename T>
ConnectValue value_or_null(const std::optional<T>& data) {
  return data ? value(*data) : null();
}

template <typename Integer>
ConnectValue integer(std::string_view text) {
  return value_or_null(read_integer<Integer>(text));
}

ConnectValue decimal(const ColumnKind& kind, std::string_view text) {
  if (kind.what == What::decimal_double) return value_or_null(read_double(text));
  std::optional<ConnectDecimal> number = read_decimal(text);
  if (!number) {  // NaN and the infinities have a value only as text and as double.
    const bool is_nan = text == "NaN";
    if (kind.what != What::decimal_text || !read_double(text)) return null();
    return value(std::string(is_nan                  ? "NAN"
                             : text.starts_with('-') ? "NEGATIVE_INFINITY"
                                                     : "POSITIVE_INFINITY"));
  }
  if (kind.what == What::variable_decimal) {
    strip_zeros(*number);
    ConnectStruct parts;
    parts.values = {value(number->scale),
                    value(ConnectBytes{two_complement(number->unscaled), true})};
    return value(std::move(parts));
  }
  if (kind.scale >= 0 && !set_scale(*number, kind.scale)) {
    return null();
  }
  return kind.what == What::decimal_text ? value(plain_text(*number)) : value(std::move(*number));
}

ConnectValue money(const ColumnKind& kind, std::string_view text) {
  const auto digits = read_money(text);
  auto number = digits ? read_decimal(*digits) : std::nullopt;
  if (!number) return null();
  switch (kind.schema.type) {
    case ConnectType::string:
      return value(plain_text(*number));
    case ConnectType::float64:
      return value_or_null(read_double(*digits));
    default:
      round_half_up(*number, kind.scale);
      return value(std::move(*number));
  }
}

ConnectValue binary(std::string bytes, ColumnSettings::Binary mode) {
  switch (mode) {
    case ColumnSettings::Binary::bytes:
      return value(ConnectBytes{std::move(bytes), false});
    case ColumnSettings::Binary::base64:
      return value(base64(bytes, Base64::standard));
    case ColumnSettings::Binary::base64_url_safe:
      return value(base64(bytes, Base64::url_safe));
    case ColumnSettings::Binary::hex:
      return value(to_hex(bytes));
  }
  return null();
}

/// The lowest bits first, and no bytes for leading zeros.
ConnectValue bits(std::string_view text) {
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[text.size() - 1 - i] == '1') {
      bytes.resize(i / 8 + 1, '\0');
      bytes.back() = static_cast<char>(static_cast<unsigned char>(bytes.back()) | (1U << (i % 8)));
    }
  }
  return value(ConnectBytes{std::move(bytes), true});
}

ConnectValue date(std::string_view text, Time mode) {
  std::optional<std::int64_t> day = text == "infinity"    ? kInfiniteDay
                                    : text == "-infinity" ? kMinusInfiniteDay
                                                          : read_date(text);
  if (!day) return null();
  if (mode == Time::connect) return value(ConnectMoment{*day * (kDayMicros / 1'000)});
  if (mode == Time::isostring) return value(iso_date(*day) + "Z");
  return value(static_cast<std::int32_t>(*day));
}

ConnectValue time(const ColumnKind& kind, std::string_view text, Time mode) {
  const auto micros = read_time(text);
  if (!micros) return null();
  if (mode == Time::connect) return value(ConnectMoment{*micros / 1'000});
  if (mode == Time::isostring) return value(iso_time(*micros % kDayMicros, -1) + "Z");
  if (mode == Time::nanoseconds) return value(*micros * 1'000);
  return kind.scale == 3 ? value(static_cast<std::int32_t>(*micros / 1'000)) : value(*micros);
}

/// Nothing outside of the years 1677 to 2262.
std::optional<std::int64_t> nanoseconds(const Instant& instant) {
  constexpr std::int64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / 1'000'000'000;
  if (instant.seconds >= kSecondsMax || instant.seconds <= -kSecondsMax) return std::nullopt;
  return instant.seconds * 1'000'000'000 + instant.micros * std::int64_t{1'000};
}

std::int64_t microseconds(const Instant& instant) {
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  if (instant.seconds >= kMax / kMillion) return kMax;
  if (instant.seconds <= -kMax / kMillion) return std::numeric_limits<std::int64_t>::min();
  return instant.seconds * kMillion + instant.micros;
}

ConnectValue timestamp(const ColumnKind& kind, std::string_view text, Time mode) {
  const bool is_infinite = text == "infinity";
  const bool is_minus_infinite = text == "-infinity";
  const std::optional<Instant> instant = is_infinite         ? kInfiniteInstant
                                         : is_minus_infinite ? kMinusInfiniteInstant
                                                             : read_timestamp(text);
  if (!instant) return null();
  const std::int64_t millis = instant->seconds * 1'000 + instant->micros / 1'000;
  switch (mode) {
    case Time::connect:
      return value(ConnectMoment{millis});
    case Time::isostring:
      return value(iso_timestamp(*instant, -1) + "Z");
    case Time::nanoseconds:
      if (is_infinite) return value(std::numeric_limits<std::int64_t>::max());
      if (is_minus_infinite) return value(std::numeric_limits<std::int64_t>::min());
      return value_or_null(nanoseconds(*instant));
    default:
      return value(kind.scale == 3 ? millis : microseconds(*instant));
  }
}

ConnectValue timestamp_with_zone(const ColumnKind& kind, std::string_view text) {
  if (text == "infinity" || text == "-infinity") return value(std::string(text));
  const auto instant = read_timestamp(text);
  if (!instant) return null();
  return value(iso_timestamp(*instant, kind.scale > 0 ? kind.scale : -1) + "Z");
}

// In doubles and with a month of 30.4375 days, as the connector counts.
ConnectValue interval(const ColumnKind& kind, std::string_view text) {
  const auto parts = read_interval(text);
  if (!parts) return null();
  if (kind.schema.type == ConnectType::string) {
    ConnectDecimal seconds{std::to_string(parts->second_micros), 6};
    strip_zeros(seconds);
    return value("P" + std::to_string(parts->years) + "Y" + std::to_string(parts->months) + "M" +
                 std::to_string(parts->days) + "DT" + std::to_string(parts->hours) + "H" +
                 std::to_string(parts->minutes) + "M" + plain_text(seconds) + "S");
  }
  constexpr double kMonthDays = 365.25 / 12.0;
  const auto real = [](std::int64_t number) { return static_cast<double>(number); };
  const double seconds_of_minute =
      real(parts->second_micros / kMillion) + real(parts->second_micros % kMillion) / 1'000'000;
  const double days = real(parts->years * 12 + parts->months) * kMonthDays + real(parts->days);
  const double seconds =
      ((days * 24 + real(parts->hours)) * 60 + real(parts->minutes)) * 60 + seconds_of_minute;
  return value(static_cast<std::int64_t>(seconds * 1e6));
}

ConnectValue hstore(const ColumnKind& kind, std::string_view text) {
  const auto pairs = read_hstore(text);
  if (!pairs) return null();
  const std::vector<std::size_t> order = hash_map_order(*pairs);
  if (kind.schema.type == ConnectType::map) {
    ConnectMap map;
    for (const std::size_t at : order) {
      const auto& [key, mapped] = (*pairs)[at];
      map.push_back({value(key), value_or_null(mapped)});
    }
    return value(std::move(map));
  }
  std::string json = "{";
  for (const std::size_t at : order) {
    const auto& [key, mapped] = (*pairs)[at];
    json += json.size() > 1 ? "," : "";
    append_json_text(json, key);
    json += ':';
    mapped ? append_json_text(json, *mapped) : void(json += "null");
  }
  return value(json + "}");
}

ConnectValue point(std::string_view text) {
  const auto at = read_point(text);
  if (!at) return null();
  std::string wkb("\1\1\0\0\0", 5);  // Little endian, a point.
  for (const double coordinate : {at->first, at->second}) {
    const auto raw = std::bit_cast<std::uint64_t>(coordinate);
    for (unsigned shift = 0; shift < 64; shift += 8) {
      wkb += static_cast<char>(raw >> shift & 0xFFU);
    }
  }
  ConnectStruct parts;
  parts.values = {value(at->first), value(at->second), value(ConnectBytes{std::move(wkb), true}),
                  null()};
  return value(std::move(parts));
}

/// An array within an array: the connector knows none, and prints an object's address where the
/// elements are text; here they stay as PostgreSQL prints them.
ConnectValue nested(const ColumnKind& element, const std::string& text) {
  return element.what == What::text ? value(text) : null();
}

ConnectValue array(const ColumnKind& kind, std::string_view text, const ColumnSettings& settings) {
  const auto elements = read_array(text);
  if (!elements) return null();
  ConnectList list;
  for (const ArrayElement& element : *elements) {
    ConnectValue converted;
    if (element.text) {
      converted = element.is_array ? nested(*kind.element, *element.text)
                                   : convert_text(*kind.element, *element.text, settings);
    }
    if (auto* parts = std::get_if<ConnectStruct>(&converted.data)) {
      parts->schema = kind.schema.value_schema;
    }
    const bool lost = element.text && !element.is_array && converted.is_null();
    if (lost || (converted.is_null() && !kind.schema.value_schema->optional)) {
      return null();
    }
    list.push_back(std::move(converted));
  }
  return value(std::move(list));
}

}  // namespace

ConnectValue convert_text(const ColumnKind& kind, std::string_view text,
                          const ColumnSettings& settings) {
  switch (kind.what) {
    case What::never:
    case What::text:
      return value(std::string(text));
    case What::boolean:
      return value(text == "t" || text.find('1') != std::string_view::npos);
    case What::int16:
      return integer<std::int16_t>(text);
    case What::int32:
      return integer<std::int32_t>(text);
    case What::int64:
      return integer<std::int64_t>(text);
    case What::float32:
      return value_or_null(read_float(text));
    case What::float64:
      return value_or_null(read_double(text));
    case What::decimal:
    case What::variable_decimal:
    case What::decimal_text:
    case What::decimal_double:
      return decimal(kind, text);
    case What::money:
      return money(kind, text);
    case What::bytea:
      return binary(from_hex(text.starts_with("\\x") ? text.substr(2) : text), settings.binary);
    case What::unknown:
      return binary(std::string(text), settings.binary);
    case What::bits:
      return bits(text);
    case What::date:
      return date(text, settings.time);
    case What::time:
      return time(kind, text, settings.time);
    case What::time_with_zone: {
      const auto micros = read_time_with_zone(text);
      return micros ? value(iso_time(*micros, -1) + "Z") : null();
    }
    case What::timestamp:
      return timestamp(kind, text, settings.time);
    case What::timestamp_with_zone:
      return timestamp_with_zone(kind, text);
    case What::interval:
      return interval(kind, text);
    case What::hstore:
      return hstore(kind, text);
    case What::point:
      return point(text);
    case What::array:
      return array(kind, text, settings);
    case What::lost_array:
      return null();
  }
  return null();
}

}  // namespace outrider
