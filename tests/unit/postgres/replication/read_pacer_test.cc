#include "postgres/replication/read_pacer.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using std::chrono::microseconds;

constexpr int kEnd = 100'000;

MonoTime at(int micros) { return MonoTime(std::chrono::seconds(100)) + microseconds(micros); }

/// After events of 400 bytes, one every `gap` microseconds, up to kEnd.
ReadPacer after_events(int gap, microseconds pause_max = microseconds(1'000)) {
  ReadPacer pacer(pause_max);
  for (int now = 0; now <= kEnd; now += gap) {
    pacer.on_read(at(now), 400);
  }
  return pacer;
}

TEST(ReadPacer, ReadsAThinStreamAtOnce) {
  const ReadPacer pacer = after_events(500);
  EXPECT_TRUE(pacer.wants_readiness());
  EXPECT_TRUE(pacer.may_read(at(kEnd), true));
  EXPECT_FALSE(pacer.may_read(at(kEnd), false));
  EXPECT_FALSE(pacer.deadline());
}

TEST(ReadPacer, PausesInADenseStreamAndNoLongerThanAllowed) {
  const ReadPacer pacer = after_events(200);
  EXPECT_FALSE(pacer.wants_readiness());
  EXPECT_FALSE(pacer.may_read(at(kEnd + 999), true));
  EXPECT_TRUE(pacer.may_read(at(kEnd + 1'000), false));
}

TEST(ReadPacer, PausesTheShorterTheFasterBytesCome) {
  EXPECT_EQ(after_events(10).deadline(), at(kEnd + 102));
}

TEST(ReadPacer, DoesNotPauseWhileBytesWait) {
  ReadPacer pacer = after_events(200);
  pacer.on_read(at(kEnd + 1'000), 1 << 20);
  EXPECT_TRUE(pacer.may_read(at(kEnd + 1'000), false));
}

TEST(ReadPacer, StopsAtTheFirstReadThatFindsNothing) {
  ReadPacer pacer = after_events(200);
  pacer.on_read(at(kEnd + 1'000), 0);
  EXPECT_TRUE(pacer.wants_readiness());
  pacer.on_read(at(2 * kEnd), 400);
  EXPECT_TRUE(pacer.wants_readiness());
}

TEST(ReadPacer, NeverPausesWhereNoneIsAllowed) {
  EXPECT_TRUE(after_events(10, microseconds(0)).wants_readiness());
}

}  // namespace
}  // namespace outrider
