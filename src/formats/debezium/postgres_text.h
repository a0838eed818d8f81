// What PostgreSQL's output functions print, read back into numbers and parts.
//
// For the settings that the relay pins on its connections (ISO dates, interval style postgres, UTC,
// money in C). Pure functions over views. Errors: nothing for a text that is none of the type's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

/// A point on the proleptic Gregorian calendar in UTC; `micros` counts from 0 within the second.
struct Instant {
  std::int64_t seconds = 0;
  std::int32_t micros = 0;
};

struct Interval {
  std::int64_t years = 0;
  std::int64_t months = 0;
  std::int64_t days = 0;
  std::int64_t hours = 0;
  std::int64_t minutes = 0;
  std::int64_t second_micros = 0;
};

/// Days since 1970-01-01 of "2019-03-24" or "0044-03-15 BC".
std::optional<std::int64_t> read_date(std::string_view text);

/// Microseconds since midnight of "20:52:59.123456"; 24:00:00 is a time.
std::optional<std::int64_t> read_time(std::string_view text);

/// The same of "20:52:59+02" or "20:52:59-03:30", moved to UTC.
std::optional<std::int64_t> read_time_with_zone(std::string_view text);

/// "2019-03-24 20:52:59.5", with or without an offset "+05:30" or a final " BC".
std::optional<Instant> read_timestamp(std::string_view text);

/// "-1 years +2 mons 3 days -04:05:06.789".
std::optional<Interval> read_interval(std::string_view text);

/// One level of an array's text. An element in quotes is text also when it reads NULL.
struct ArrayElement {
  std::optional<std::string> text;
  bool is_array = false;  ///< `text` is an array of a further dimension.
};
std::optional<std::vector<ArrayElement>> read_array(std::string_view text);

using HstorePairs = std::vector<std::pair<std::string, std::optional<std::string>>>;
std::optional<HstorePairs> read_hstore(std::string_view text);

/// "(1.5,-2)"
std::optional<std::pair<double, double>> read_point(std::string_view text);

/// The digits of "-$1,234.50".
std::optional<std::string> read_money(std::string_view text);

std::optional<double> read_double(std::string_view text);
std::optional<float> read_float(std::string_view text);

/// "2019-03-24", as java.time prints it: "+12345-01-01" and "-0043-03-15" outside of four digits.
std::string iso_date(std::int64_t epoch_day);

/// "20:52:59.5": so many digits of the fraction; -1: those that it needs.
std::string iso_time(std::int64_t micros_of_day, int digits);

/// Date and time with a T between them.
std::string iso_timestamp(Instant instant, int digits);

}  // namespace outrider
