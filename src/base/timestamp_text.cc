#include "base/timestamp_text.h"

#include <fmt/core.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

#include "base/calendar.h"
#include "base/text.h"
#include "base/text_scanner.h"

namespace outrider {
namespace {

constexpr std::int64_t kMicrosecondsPerSecond = 1'000'000;
constexpr std::int64_t kSecondsPerDay = 86'400;
// Server limit: 294276-12-31.
constexpr std::size_t kYearDigitsMax = 6;

/// Walks over the text; after the first mismatch every step fails.
class Scanner : public TextScanner {
 public:
  using TextScanner::TextScanner;

  /// Between `least` and `most` digits, as many as there are; `digits` tells how many.
  bool number(std::size_t least, std::size_t most, std::int64_t& value, std::size_t& digits) {
    value = 0;
    for (digits = 0; digits < most && is_digit(peek()); ++digits) {
      value = value * 10 + (next() - '0');
    }
    return digits >= least;
  }

  bool two_digits(std::int64_t most, std::int64_t& value) {
    std::size_t digits = 0;
    return number(2, 2, value, digits) && value <= most;
  }
};

bool is_leap(std::int64_t year) { return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0); }

std::int64_t days_of_month(std::int64_t year, std::int64_t month) {
  constexpr std::int64_t kDays[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  return kDays[month - 1] + (month == 2 && is_leap(year) ? 1 : 0);
}

bool scan_fraction(Scanner& scanner, std::int64_t& microseconds) {
  microseconds = 0;
  if (!scanner.take(".")) {
    return true;
  }
  std::size_t digits = 0;
  if (!scanner.number(1, 6, microseconds, digits)) {
    return false;
  }
  for (; digits < 6; ++digits) {
    microseconds *= 10;
  }
  return true;
}

/// Seconds east of UTC.
bool scan_zone(Scanner& scanner, std::int64_t& offset) {
  bool west = scanner.take("-");
  if (!west && !scanner.take("+")) {
    return false;
  }
  std::int64_t hours = 0;
  std::int64_t minutes = 0;
  std::int64_t seconds = 0;
  if (!scanner.two_digits(15, hours)) {
    return false;
  }
  if (scanner.take(":") && !scanner.two_digits(59, minutes)) {
    return false;
  }
  if (scanner.take(":") && !scanner.two_digits(59, seconds)) {
    return false;
  }
  offset = hours * 3600 + minutes * 60 + seconds;
  offset = west ? -offset : offset;
  return true;
}

std::optional<WallTime> parse(std::string_view text, bool has_zone) {
  Scanner scanner(text);
  std::int64_t year = 0;
  std::int64_t month = 0;
  std::int64_t day = 0;
  std::int64_t hour = 0;
  std::int64_t minute = 0;
  std::int64_t second = 0;
  std::int64_t fraction = 0;
  std::int64_t zone = 0;
  std::size_t digits = 0;
  bool matches = scanner.number(4, kYearDigitsMax, year, digits) && scanner.take("-") &&
                 scanner.two_digits(12, month) && scanner.take("-") &&
                 scanner.two_digits(31, day) && scanner.take(" ") && scanner.two_digits(23, hour) &&
                 scanner.take(":") && scanner.two_digits(59, minute) && scanner.take(":") &&
                 scanner.two_digits(59, second) && scan_fraction(scanner, fraction) &&
                 (!has_zone || scan_zone(scanner, zone));
  if (!matches || year == 0) {
    return std::nullopt;
  }
  if (scanner.take(" BC")) {
    year = 1 - year;
  }
  if (!scanner.at_end() || month == 0 || day == 0 || day > days_of_month(year, month)) {
    return std::nullopt;
  }
  std::int64_t seconds = days_since_epoch(year, month, day) * kSecondsPerDay + hour * 3600 +
                         minute * 60 + second - zone;
  constexpr std::int64_t kSecondsMax =
      std::numeric_limits<std::int64_t>::max() / kMicrosecondsPerSecond - 1;
  if (seconds > kSecondsMax || seconds < -kSecondsMax) {
    return std::nullopt;
  }
  return WallTime(std::chrono::microseconds(seconds * kMicrosecondsPerSecond + fraction));
}

}  // namespace

std::optional<WallTime> parse_timestamptz(std::string_view text) { return parse(text, true); }

std::optional<WallTime> parse_timestamp(std::string_view text) { return parse(text, false); }

std::optional<std::string> rfc3339_text(std::int64_t epoch_ms) {
  const std::chrono::sys_time<std::chrono::milliseconds> time{std::chrono::milliseconds(epoch_ms)};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(time - day);
  const int year = static_cast<int>(date.year());
  if (epoch_ms < -62'167'219'200'000 || year > 9999) {
    return std::nullopt;
  }
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", year,
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                     clock.subseconds().count());
}

}  // namespace outrider
