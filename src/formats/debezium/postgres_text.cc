#include "formats/debezium/postgres_text.h"

#include <fmt/format.h>

#include <cmath>
#include <cstdlib>
#include <limits>

#include "base/calendar.h"
#include "base/text.h"
#include "base/text_scanner.h"

namespace outrider {
namespace {

constexpr std::int64_t kDaySeconds = 86'400;
constexpr std::int64_t kSecondMicros = 1'000'000;

/// Up to six digits behind a point, as microseconds; 0 without one.
std::int64_t scan_fraction(TextScanner& in) {
  if (!in.take(".")) return 0;
  std::int64_t micros = 0;
  for (std::int64_t unit = kSecondMicros / 10; is_digit(in.peek()); unit /= 10) {
    micros += unit * (in.next() - '0');
  }
  return micros;
}

std::optional<CivilDate> scan_date(TextScanner& in) {
  const auto year = in.digits();
  if (!year || !in.take("-")) return std::nullopt;
  const auto month = in.digits();
  if (!month || !in.take("-")) return std::nullopt;
  const auto day = in.digits();
  if (!day) return std::nullopt;
  return CivilDate{*year, *month, *day};
}

std::int64_t with_era(TextScanner& in, const CivilDate& date) {
  return days_since_epoch(in.take(" BC") ? 1 - date.year : date.year, date.month, date.day);
}

std::optional<std::int64_t> scan_time(TextScanner& in) {
  const auto hours = in.digits();
  if (!hours || !in.take(":")) return std::nullopt;
  const auto minutes = in.digits();
  if (!minutes) return std::nullopt;
  std::int64_t seconds = 0;
  if (in.take(":")) {
    const auto given = in.digits();
    if (!given) return std::nullopt;
    seconds = *given;
  }
  return ((*hours * 60 + *minutes) * 60 + seconds) * kSecondMicros + scan_fraction(in);
}

/// Seconds east of UTC; nothing if there is no offset.
std::optional<std::int64_t> scan_offset(TextScanner& in) {
  const bool west = in.peek() == '-';
  if (!in.take(west ? "-" : "+")) return std::nullopt;
  std::int64_t seconds = in.digits().value_or(0) * 3'600;
  for (const std::int64_t unit : {60, 1}) {
    if (in.take(":")) {
      seconds += in.digits().value_or(0) * unit;
    }
  }
  return west ? -seconds : seconds;
}

template <typename Number>
std::optional<Number> read_number(std::string_view text, Number (*convert)(const char*, char**)) {
  constexpr Number kInfinity = std::numeric_limits<Number>::infinity();
  if (text == "NaN") return std::numeric_limits<Number>::quiet_NaN();
  if (text == "Infinity") return kInfinity;
  if (text == "-Infinity") return -kInfinity;
  if (text.empty() || text.find_first_not_of("0123456789+-.eE") != std::string_view::npos) {
    return std::nullopt;
  }
  const std::string terminated(text);
  char* end = nullptr;
  const Number value = convert(terminated.c_str(), &end);
  return *end == '\0' ? std::optional<Number>(value) : std::nullopt;
}

/// Text in quotes, with backslashes undone.
std::optional<std::string> take_quoted(TextScanner& in) {
  if (!in.take("\"")) return std::nullopt;
  std::string value;
  while (!in.take("\"")) {
    (void)in.take("\\");
    if (in.at_end()) return std::nullopt;
    value += in.next();
  }
  return value;
}

/// An array within an array, as it stands.
std::optional<std::string> take_nested(TextScanner& in) {
  std::string text;
  bool quoted = false;
  for (int depth = 0; !in.at_end();) {
    const char c = in.next();
    text += c;
    if (c == '\\') {
      text += in.next();
    } else if (c == '"') {
      quoted = !quoted;
    } else if (!quoted && c == '{') {
      ++depth;
    } else if (!quoted && c == '}' && --depth == 0) {
      return text;
    }
  }
  return std::nullopt;
}

std::optional<ArrayElement> take_element(TextScanner& in) {
  const bool is_array = in.peek() == '{';
  if (is_array || in.peek() == '"') {
    auto value = is_array ? take_nested(in) : take_quoted(in);
    return value ? std::optional<ArrayElement>({std::move(*value), is_array}) : std::nullopt;
  }
  std::string value;
  while (!in.at_end() && in.peek() != ',' && in.peek() != '}') value += in.next();
  return value == "NULL" ? ArrayElement{std::nullopt, false}
                         : ArrayElement{std::move(value), false};
}

}  // namespace

std::optional<std::int64_t> read_date(std::string_view text) {
  TextScanner in(text);
  const auto date = scan_date(in);
  if (!date) return std::nullopt;
  const std::int64_t day = with_era(in, *date);
  return in.at_end() ? std::optional<std::int64_t>(day) : std::nullopt;
}

std::optional<std::int64_t> read_time(std::string_view text) {
  TextScanner in(text);
  const auto micros = scan_time(in);
  return in.at_end() ? micros : std::nullopt;
}

std::optional<std::int64_t> read_time_with_zone(std::string_view text) {
  constexpr std::int64_t kDay = kDaySeconds * kSecondMicros;
  TextScanner in(text);
  const auto micros = scan_time(in);
  const auto offset = scan_offset(in);
  if (!micros || !offset || !in.at_end()) return std::nullopt;
  if (*offset == 0) return micros;
  return ((*micros - *offset * kSecondMicros) % kDay + kDay) % kDay;
}

std::optional<Instant> read_timestamp(std::string_view text) {
  TextScanner in(text);
  const auto date = scan_date(in);
  if (!date) return std::nullopt;
  std::int64_t micros = 0;
  if (in.take(" ") && in.peek() != 'B') {
    const auto time = scan_time(in);
    if (!time) return std::nullopt;
    micros = *time;
  }
  const std::int64_t offset = scan_offset(in).value_or(0);
  const std::int64_t day = with_era(in, *date);
  if (!in.at_end()) return std::nullopt;
  return Instant{day * kDaySeconds + micros / kSecondMicros - offset,
                 static_cast<std::int32_t>(micros % kSecondMicros)};
}

std::optional<Interval> read_interval(std::string_view text) {
  Interval interval;
  TextScanner in(text);
  while (!in.at_end()) {
    const std::int64_t sign = in.take("-") ? -1 : 1;
    (void)in.take("+");
    const auto number = in.digits();
    if (!number) return std::nullopt;
    if (in.take(":")) {
      const auto minutes = in.digits();
      const auto seconds = in.take(":") ? in.digits() : std::optional<std::int64_t>(0);
      if (!minutes || !seconds) return std::nullopt;
      interval.hours = sign * *number;
      interval.minutes = sign * *minutes;
      interval.second_micros = sign * (*seconds * kSecondMicros + scan_fraction(in));
    } else if (in.take(" year")) {
      interval.years = sign * *number;
    } else if (in.take(" mon")) {
      interval.months = sign * *number;
    } else if (in.take(" day")) {
      interval.days = sign * *number;
    } else {
      return std::nullopt;
    }
    (void)in.take("s");
    if (!in.at_end() && !in.take(" ")) return std::nullopt;
  }
  return interval;
}

std::optional<std::vector<ArrayElement>> read_array(std::string_view text) {
  // "[2:3]={a,b}" says where the indexes begin.
  if (text.starts_with('[')) {
    text.remove_prefix(std::min(text.find('=') + 1, text.size()));
  }
  if (!text.starts_with('{') || !text.ends_with('}')) return std::nullopt;
  std::vector<ArrayElement> elements;
  TextScanner in(text.substr(1));
  while (!in.at_end() && in.peek() != '}') {
    auto element = take_element(in);
    if (!element || in.at_end()) return std::nullopt;
    elements.push_back(std::move(*element));
    (void)in.take(",");
  }
  return elements;
}

std::optional<HstorePairs> read_hstore(std::string_view text) {
  HstorePairs pairs;
  TextScanner in(text);
  while (!in.at_end()) {
    auto key = take_quoted(in);
    if (!key || !in.take("=>")) return std::nullopt;
    std::optional<std::string> value;
    if (!in.take("NULL")) {
      value = take_quoted(in);
      if (!value) return std::nullopt;
    }
    pairs.emplace_back(std::move(*key), std::move(value));
    (void)in.take(", ");
  }
  return pairs;
}

std::optional<std::pair<double, double>> read_point(std::string_view text) {
  const std::size_t comma = text.find(',');
  if (!text.starts_with('(') || !text.ends_with(')') || comma == std::string_view::npos) {
    return std::nullopt;
  }
  const auto x = read_double(text.substr(1, comma - 1));
  const auto y = read_double(text.substr(comma + 1, text.size() - comma - 2));
  return x && y ? std::optional(std::pair(*x, *y)) : std::nullopt;
}

std::optional<std::string> read_money(std::string_view text) {
  std::string digits;
  for (const char c : text) {
    if ((c >= '0' && c <= '9') || c == '.' || c == '-') {
      digits += c;
    } else if (c != '$' && c != ',') {
      return std::nullopt;
    }
  }
  return digits;
}

std::optional<double> read_double(std::string_view text) { return read_number(text, std::strtod); }
std::optional<float> read_float(std::string_view text) { return read_number(text, std::strtof); }

std::string iso_date(std::int64_t epoch_day) {
  const CivilDate date = civil_date(epoch_day);
  const char* const sign = date.year < 0 ? "-" : (date.year > 9'999 ? "+" : "");
  return fmt::format("{}{:04}-{:02}-{:02}", sign, std::abs(date.year), date.month, date.day);
}

std::string iso_time(std::int64_t micros_of_day, int digits) {
  const std::int64_t seconds = micros_of_day / kSecondMicros;
  std::string text =
      fmt::format("{:02}:{:02}:{:02}", seconds / 3'600, seconds / 60 % 60, seconds % 60);
  std::string fraction = fmt::format("{:06}", micros_of_day % kSecondMicros);
  if (digits >= 0) {
    fraction.resize(static_cast<std::size_t>(digits), '0');
  } else {
    fraction.resize(fraction.find_last_not_of('0') + 1);
  }
  return fraction.empty() ? text : text + "." + fraction;
}

std::string iso_timestamp(Instant instant, int digits) {
  const std::int64_t day = floor_divide(instant.seconds, kDaySeconds);
  const std::int64_t second = instant.seconds - day * kDaySeconds;
  return iso_date(day) + "T" + iso_time(second * kSecondMicros + instant.micros, digits);
}

}  // namespace outrider
