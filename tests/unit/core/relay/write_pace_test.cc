#include "core/ports/write_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

/// The milliseconds until the next write, after one with the same work.
std::int64_t next_write_ms(WritePace& pace, const WritePace::Unwritten& work) {
  const MonoTime now = MonoTime{} + std::chrono::hours(1);
  pace.written(work, now);
  return (pace.due(work).value() - now) / std::chrono::milliseconds(1);
}

TEST(WritePace, WritesAfterAHundredEventsOrASecond) {
  WritePace pace{SourceConfig()};
  EXPECT_EQ(pace.due({}), std::nullopt);
  EXPECT_EQ(next_write_ms(pace, {99, true, 50'000}), 1'000);
  EXPECT_EQ(next_write_ms(pace, {100, true, 50'000}), 100);
}

TEST(WritePace, StoresItsOwnWalEverMoreRarely) {
  WritePace pace{SourceConfig()};
  for (const int expected : {2'000, 4'000, 8'000, 10'000, 10'000}) {
    EXPECT_EQ(next_write_ms(pace, {0, false, 200}), expected);
  }
  EXPECT_EQ(next_write_ms(pace, {0, false, 200, true}), 100);
  EXPECT_EQ(next_write_ms(pace, {0, false, WritePace::kForeignBytes}), 1'000);
}

TEST(WritePace, AnExplicitIntervalHoldsForEventsButDoesNotMakeAnIdleServerBusy) {
  SourceConfig source;
  source.names_confirm_interval = true;
  WritePace prompt(source);
  EXPECT_EQ(next_write_ms(prompt, {1, true, 500}), 5);
  EXPECT_EQ(next_write_ms(prompt, {0, false, 200}), 2'000);
  source.confirm_interval_ms = 3'000;
  WritePace slow(source);
  EXPECT_EQ(next_write_ms(slow, {1'000, true, 500'000}), 3'000);
}

}  // namespace
}  // namespace outrider
