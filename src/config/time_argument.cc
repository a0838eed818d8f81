#include "config/time_argument.h"

#include <algorithm>
#include <ctime>

#include "base/parse_number.h"
#include "base/text.h"
#include "base/timestamp_text.h"
#include "config/quantities.h"

namespace outrider {
namespace {

/// The end of the year 9999. Times are kept within it so that sums cannot overflow.
constexpr std::chrono::seconds kFarthestTime{253'402'300'799};

/// Parses a time zone offset: "Z", "UTC", "+01:00", "+0100" or "+01". An empty text means UTC.
std::optional<std::chrono::minutes> zone_offset(std::string_view text) {
  if (text.empty() || text == "Z" || text == "UTC") return std::chrono::minutes(0);
  std::string digits = replace_all(text.substr(1), ":", "");
  if (digits.size() == 2) digits += "00";
  if ((text.front() != '+' && text.front() != '-') || digits.size() != 4 ||
      !std::ranges::all_of(digits, is_digit)) {
    return std::nullopt;
  }
  const int number = parse_number<int>(digits).value_or(0);
  const std::chrono::minutes offset(number / 100 * 60 + number % 100);
  return text.front() == '-' ? -offset : offset;
}

std::chrono::microseconds take_fraction(std::string_view& text) {
  std::chrono::microseconds fraction{0};
  if (text.size() < 2 || text[0] != '.' || !is_digit(text[1])) return fraction;
  text.remove_prefix(1);
  for (std::int64_t unit = 100'000; !text.empty() && is_digit(text.front()); unit /= 10) {
    fraction += std::chrono::microseconds(unit * (text.front() - '0'));
    text.remove_prefix(1);
  }
  return fraction;
}

std::optional<WallTime> calendar_time(const std::string& text) {
  // strptime would take "26-12-01" for a date in the year 26.
  if (text.find('-') < 4) return std::nullopt;
  for (const std::string_view format :
       {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M", "%Y-%m-%d"}) {
    std::tm parts{};
    const char* end = strptime(text.c_str(), format.data(), &parts);
    if (end == nullptr) continue;
    std::string_view rest = end;
    WallTime time{std::chrono::seconds(timegm(&parts))};
    if (format.ends_with("%S")) time += take_fraction(rest);
    const auto offset = zone_offset(trim(rest, " "));
    return offset ? std::optional<WallTime>(time - *offset) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  if (parse_quantity(text, Measure::count)) return std::nullopt;
  const std::optional<std::int64_t> ms = parse_quantity(text, Measure::milliseconds);
  if (!ms || std::chrono::milliseconds(*ms) > kFarthestTime) return std::nullopt;
  return std::chrono::milliseconds(*ms);
}

Result<WallTime> parse_time(const std::string& text, WallTime now) {
  if (text == "now") return now;
  if (const auto age = parse_duration(text)) return now - *age;
  if (const auto time = calendar_time(text)) return *time;
  if (const auto seconds = text.starts_with('@') ? parse_number(text.substr(1)) : std::nullopt) {
    return WallTime(std::clamp(std::chrono::seconds(*seconds), -kFarthestTime, kFarthestTime));
  }
  return fail(ErrorKind::configuration, "\"" + text + "\" is not a time",
              "write an age such as 1h, a time in UTC such as '2026-02-03 04:05', one with an "
              "offset such as 2026-02-03T04:05:06+01:00, or @SECONDS since 1970");
}

std::string sql_time_text(WallTime time) {
  const auto ms = std::chrono::floor<std::chrono::milliseconds>(time).time_since_epoch().count();
  return rfc3339_text(ms).value_or(ms < 0 ? "-infinity" : "infinity");
}

}  // namespace outrider
