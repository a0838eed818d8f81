#include "base/calendar.h"

#include <gtest/gtest.h>

#include <chrono>

namespace outrider {
namespace {

TEST(Calendar, AgreesWithChronoAroundTheYearZeroAnd1970) {
  for (std::int64_t day = -900'000; day < 200'000; day += 11) {
    const std::chrono::year_month_day wanted(std::chrono::sys_days{std::chrono::days(day)});
    const CivilDate date = civil_date(day);
    ASSERT_EQ(date.year, static_cast<int>(wanted.year())) << day;
    ASSERT_EQ(date.month, static_cast<unsigned>(wanted.month())) << day;
    ASSERT_EQ(date.day, static_cast<unsigned>(wanted.day())) << day;
    ASSERT_EQ(days_since_epoch(date.year, date.month, date.day), day);
  }
}

TEST(Calendar, ReachesPostgresLastDate) {
  EXPECT_EQ(civil_date(days_since_epoch(5'874'897, 12, 31) + 1).year, 5'874'898);
}

}  // namespace
}  // namespace outrider
