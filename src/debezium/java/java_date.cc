#include "debezium/java/java_date.h"

#include <array>
#include <string_view>

namespace outrider {
namespace {

constexpr std::int64_t kDayMs = 86'400'000;
constexpr std::int64_t kGregorianSince = -141'427;  ///< 1582-10-15 in days since 1970.

std::int64_t floor_divide(std::int64_t value, std::int64_t by) {
  return value / by - (value % by < 0 ? 1 : 0);
}

struct Day {
  std::int64_t year = 1970;
  std::size_t month = 0;  ///< From 0.
  std::int64_t day = 1;
};

/// Counts in years that begin in March, so that a leap day is the last day of its year.
Day to_day(std::int64_t epoch_days, bool julian) {
  std::int64_t days = epoch_days + (julian ? 719'470 : 719'468);  // Since 1 March of the year 0.
  std::int64_t year = 0;
  if (!julian) {
    const std::int64_t era = floor_divide(days, 146'097);
    days -= era * 146'097;
    const std::int64_t century = days == 146'096 ? 3 : days / 36'524;
    days -= century * 36'524;
    year = era * 400 + century * 100;
  }
  const std::int64_t cycle = floor_divide(days, 1'461);
  days -= cycle * 1'461;
  const std::int64_t rest = days == 1'460 ? 3 : days / 365;
  days -= rest * 365;
  year += cycle * 4 + rest;
  const std::int64_t march_month = (days * 5 + 2) / 153;
  const std::int64_t month = (march_month + 2) % 12;
  return {year + (march_month >= 10 ? 1 : 0), static_cast<std::size_t>(month),
          days - (march_month * 153 + 2) / 5 + 1};
}

std::string with_zeros(std::int64_t value, std::size_t width) {
  std::string digits = std::to_string(value);
  if (digits.size() < width) digits.insert(0, width - digits.size(), '0');
  return digits;
}

std::string clock_text(std::int64_t ms_of_day) {
  const std::int64_t seconds = ms_of_day / 1000;
  return with_zeros(seconds / 3600, 2) + ":" + with_zeros(seconds / 60 % 60, 2) + ":" +
         with_zeros(seconds % 60, 2);
}

}  // namespace

std::string java_date_text(std::int64_t epoch_ms) {
  static constexpr std::array<std::string_view, 7> kWeekdays = {"Thu", "Fri", "Sat", "Sun",
                                                                "Mon", "Tue", "Wed"};
  static constexpr std::array<std::string_view, 12> kMonths = {
      "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const std::int64_t days = floor_divide(epoch_ms, kDayMs);
  const Day day = to_day(days, days < kGregorianSince);
  std::string text(kWeekdays[static_cast<std::size_t>(days - floor_divide(days, 7) * 7)]);
  text += ' ';
  text += kMonths[day.month];
  text += ' ' + with_zeros(day.day, 2) + ' ' + clock_text(epoch_ms - days * kDayMs) + " UTC ";
  return text + std::to_string(day.year);
}

std::string java_header_date(std::int64_t epoch_ms) {
  const std::int64_t days = floor_divide(epoch_ms, kDayMs);
  const std::int64_t ms_of_day = epoch_ms - days * kDayMs;
  const std::string clock = clock_text(ms_of_day) + "." + with_zeros(ms_of_day % 1000, 3) + "Z";
  if (epoch_ms < kDayMs) return clock;
  const Day day = to_day(days, false);
  const std::string date = with_zeros(day.year, 4) + "-" +
                           with_zeros(static_cast<std::int64_t>(day.month) + 1, 2) + "-" +
                           with_zeros(day.day, 2);
  return ms_of_day == 0 ? date : date + "T" + clock;
}

}  // namespace outrider
