#include "postgres/catalog/noted_time.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(NotedTime, ReadsAndWritesTheTextOfTheReleases) {
  const NotedTime noted{"a=b|c", "2026-01-01 00:00:00+00"};
  EXPECT_EQ(noted.encode(), "a=b|c=2026-01-01 00:00:00+00");
  EXPECT_EQ(take_noted_time(noted.encode()), noted);
}

TEST(NotedTime, KeepsAllRowsOfATableUntilItIsSurveyed) {
  const NotedTime written{"created_at", "-infinity", {{"7", ""}, {"8", "2026-01-01"}}};
  const NotedTime noted = take_noted_time(written.encode());
  EXPECT_EQ(noted.times_for("7").until, "infinity");
  EXPECT_EQ(noted.times_for("8").until, "2026-01-01");
  EXPECT_EQ(noted.times_for("9").until, "-infinity");
}

TEST(NotedTime, KeepsTheSpanOfFutureTimesAndTheStampsOfColumns) {
  NotedTime written{"created_at", "2026-01-01~2100-01-01~2200-01-01"};
  written.stamps.emplace().emplace("7", "6.1184.700");
  const NotedTime noted = take_noted_time(written.encode(), written.encode_stamps());
  EXPECT_EQ(noted, written);
  EXPECT_EQ(noted.times_for("7").until, "2026-01-01");
  EXPECT_EQ(noted.times_for("7").ahead_to, "2200-01-01");
  written.stamps->clear();
  EXPECT_EQ(take_noted_time(written.encode(), written.encode_stamps()), written);
}

TEST(NotedTime, ATextThatCannotBeReadKeepsAllRows) {
  for (const char* text :
       {"", "created_at", "created_at=", "created_at=-infinity|7", "created_at=a~b"}) {
    EXPECT_EQ(take_noted_time(text).times_for("7").until, "infinity") << text;
  }
}

}  // namespace
}  // namespace outrider
