#include "config/quantities.h"

#include <algorithm>
#include <span>
#include <string>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {
namespace {

struct UnitRow {
  std::string_view names;  ///< The unit's spellings, separated by spaces.
  std::int64_t factor;
};

/// The time units and their lengths in microseconds.
constexpr UnitRow kTimeUnits[] = {
    {"us µs microsecond microseconds", 1},    {"ms msec millis millisecond milliseconds", 1'000},
    {"s sec secs second seconds", 1'000'000}, {"m min mins minute minutes", 60'000'000},
    {"h hr hrs hour hours", 3'600'000'000},   {"d day days", 86'400'000'000},
    {"w week weeks", 604'800'000'000},
};

/// As in Kubernetes, "k" is decimal and "ki" is binary.
constexpr UnitRow kSizeUnits[] = {
    {"b byte bytes", 1},   {"k kb", 1'000},         {"ki kib", 1LL << 10}, {"m mb", 1'000'000},
    {"mi mib", 1LL << 20}, {"g gb", 1'000'000'000}, {"gi gib", 1LL << 30},
};

std::string_view take_leading(std::string_view& text, bool (*belongs)(char)) {
  const auto size =
      static_cast<std::size_t>(std::ranges::find_if_not(text, belongs) - text.begin());
  const std::string_view taken = text.substr(0, size);
  text = trim(text.substr(size), " ");
  return taken;
}

bool is_of_number(char c) { return is_digit(c) || c == '.' || c == '_'; }
bool is_of_unit(char c) { return !is_of_number(c) && c != ' '; }

/// Returns the decimal `number` times `factor`, or nullopt unless the product is an integer.
std::optional<std::int64_t> scaled(std::string_view number, std::int64_t factor) {
  // Reject a leading zero too, because some YAML parsers read it as octal.
  if (number.empty() || !is_digit(number.front()) || !is_digit(number.back()) ||
      (number.size() > 1 && number[0] == '0' && number[1] != '.')) {
    return std::nullopt;
  }
  std::string digits = replace_all(number, "_", "");
  const std::size_t point = digits.find('.');
  std::size_t decimals = 0;
  if (point != std::string::npos) {
    decimals = digits.erase(point, 1).size() - point;
  }
  std::optional<std::int64_t> value = parse_number(digits);
  if (!value || __builtin_mul_overflow(*value, factor, &*value)) {
    return std::nullopt;
  }
  for (; decimals > 0; --decimals, *value /= 10) {
    if (*value % 10 != 0) {
      return std::nullopt;
    }
  }
  return value;
}

/// Parses a number without a unit, including the form 1e+06 that Helm writes. A decimal point is
/// accepted only with an exponent, because "1.000" means 1000 in some locales.
std::optional<std::int64_t> bare_number(std::string_view text) {
  const bool negative = text.starts_with('-');
  text.remove_prefix(negative ? 1 : 0);
  const std::string_view number = take_leading(text, is_of_number);
  std::int64_t factor = 1;
  if (text.starts_with("e+")) {
    const unsigned power = parse_number<unsigned>(text.substr(2)).value_or(99);
    if (power > 18) {
      return std::nullopt;
    }
    for (unsigned i = 0; i < power; ++i) {
      factor *= 10;
    }
  } else if (!text.empty() || number.find('.') != std::string_view::npos) {
    return std::nullopt;
  }
  const std::optional<std::int64_t> value = scaled(number, factor);
  return value && negative ? std::optional(-*value) : value;
}

/// Parses and adds up numbers with units, such as "1m 30s".
std::optional<std::int64_t> with_units(std::string_view text, std::span<const UnitRow> units) {
  std::int64_t sum = 0;
  do {
    const std::string_view number = take_leading(text, is_of_number);
    const std::string_view name = take_leading(text, is_of_unit);
    const auto unit = std::ranges::find_if(units, [name](const UnitRow& row) {
      return std::ranges::count(split_at(row.names, ' '), name) > 0;
    });
    const std::optional<std::int64_t> part =
        unit == units.end() ? std::nullopt : scaled(number, unit->factor);
    if (!part || __builtin_add_overflow(sum, *part, &sum)) {
      return std::nullopt;
    }
  } while (!text.empty());
  return sum;
}

/// Turns ISO 8601's "p1dt12h" into "1d12h". An "m" before the "t" is a month, which is not
/// accepted.
std::string without_iso_marks(std::string text) {
  const std::size_t time = text.find('t');
  if (!text.starts_with('p') || text.find('m') < time) {
    return text;
  }
  if (time != std::string::npos) {
    text.erase(time, 1);
  }
  return text.substr(1);
}

}  // namespace

Measure measure_of(std::string_view key) {
  if (key.ends_with("_ms")) return Measure::milliseconds;
  if (key.ends_with("_us")) return Measure::microseconds;
  return key.find("bytes") != std::string_view::npos ? Measure::bytes : Measure::count;
}

std::optional<std::int64_t> parse_quantity(std::string_view written, Measure measure) {
  const std::string text = to_lower(trim(written, " \r\n"));
  const std::optional<std::int64_t> bare = bare_number(text);
  if (bare || measure == Measure::count) {
    return bare;
  }
  if (measure == Measure::bytes) {
    return with_units(text, kSizeUnits);
  }
  const std::optional<std::int64_t> time = with_units(without_iso_marks(text), kTimeUnits);
  if (!time || measure == Measure::microseconds) {
    return time;
  }
  return *time % 1'000 == 0 ? std::optional(*time / 1'000) : std::nullopt;
}

}  // namespace outrider
