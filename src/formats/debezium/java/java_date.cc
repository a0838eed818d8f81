#include "formats/debezium/java/java_date.h"

#include <fmt/format.h>

#include <array>
#include <string_view>

#include "base/calendar.h"
#include "formats/debezium/postgres_text.h"

namespace outrider {
namespace {

constexpr std::int64_t kDayMs = 86'400'000;
constexpr std::int64_t kGregorianSince = -141'427;  ///< 1582-10-15 in days since 1970.

/// Counts in years that begin in March, so that a leap day is the last day of its year.
CivilDate julian_date(std::int64_t epoch_days) {
  std::int64_t days = epoch_days + 719'470;  // Since 1 March of the year 0.
  const std::int64_t cycle = floor_divide(days, 1'461);
  days -= cycle * 1'461;
  const std::int64_t rest = days == 1'460 ? 3 : days / 365;
  days -= rest * 365;
  const std::int64_t march_month = (days * 5 + 2) / 153;
  return {cycle * 4 + rest + (march_month >= 10 ? 1 : 0), (march_month + 2) % 12 + 1,
          days - (march_month * 153 + 2) / 5 + 1};
}

}  // namespace

std::string java_date_text(std::int64_t epoch_ms) {
  static constexpr std::array<std::string_view, 7> kWeekdays = {"Thu", "Fri", "Sat", "Sun",
                                                                "Mon", "Tue", "Wed"};
  static constexpr std::array<std::string_view, 12> kMonths = {
      "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const std::int64_t days = floor_divide(epoch_ms, kDayMs);
  const CivilDate day = days < kGregorianSince ? julian_date(days) : civil_date(days);
  return fmt::format("{} {} {:02} {} UTC {}",
                     kWeekdays[static_cast<std::size_t>(days - floor_divide(days, 7) * 7)],
                     kMonths[static_cast<std::size_t>(day.month - 1)], day.day,
                     iso_time((epoch_ms - days * kDayMs) * 1000, 0), day.year);
}

std::string java_header_date(std::int64_t epoch_ms) {
  const std::int64_t days = floor_divide(epoch_ms, kDayMs);
  const std::int64_t ms_of_day = epoch_ms - days * kDayMs;
  const std::string clock = iso_time(ms_of_day * 1000, 3) + "Z";
  if (epoch_ms < kDayMs) return clock;
  const CivilDate day = civil_date(days);
  const std::string date = fmt::format("{:04}-{:02}-{:02}", day.year, day.month, day.day);
  return ms_of_day == 0 ? date : date + "T" + clock;
}

}  // namespace outrider
