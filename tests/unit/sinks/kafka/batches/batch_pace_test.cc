#include "sinks/kafka/batches/batch_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class BatchPaceTest : public testing::Test {
 protected:
  BatchPaceTest() { pace_.set_reading(true); }

  void stream(int per_second, bool old, std::chrono::milliseconds length) {
    const MonoTime end = now_ + length;
    while (now_ < end) pace_.added(old, now_ += 1'000'000us / per_second);
  }

  /// Records go on coming after a batch has gone; how long the next one waits.
  std::chrono::milliseconds wait(int per_second, bool old) {
    stream(per_second, old, 1s);
    const MonoTime sent = now_;
    pace_.sent(sent);
    while (pace_.due(queued_) > now_) stream(per_second, old, 1ms);
    return std::chrono::floor<std::chrono::milliseconds>(now_ - sent);
  }

  BatchPace pace_{true};
  BatchPace::Queued queued_{.bytes = 1'000, .busy_partitions = 6, .round_trip = 300us};
  MonoTime now_{1h};
};

TEST_F(BatchPaceTest, AThinStreamNeverWaits) {
  EXPECT_EQ(wait(1'000, false), 0ms);
  EXPECT_EQ(wait(1'000, true), 0ms);
}

TEST_F(BatchPaceTest, ADenseStreamWaitsBrieflyAndNoLongerWhenItThinsOut) {
  EXPECT_EQ(wait(5'000, false), 15ms);
  EXPECT_EQ(wait(1'000, false), 0ms);
}

TEST_F(BatchPaceTest, ALongRoundTripGathersByItself) {
  queued_.round_trip = 20ms;
  EXPECT_EQ(wait(5'000, false), 0ms);
}

TEST_F(BatchPaceTest, TheUsersLingerReplacesOursExceptInABacklog) {
  pace_ = BatchPace(false);
  pace_.set_reading(true);
  EXPECT_EQ(wait(5'000, false), 0ms);
  EXPECT_EQ(wait(5'000, true), 50ms);
}

TEST_F(BatchPaceTest, ABacklogWaitsLongerTheMorePartitionsItFills) {
  queued_.busy_partitions = 64;
  EXPECT_EQ(wait(50'000, true), 200ms);
  queued_.busy_partitions = 1'000;
  EXPECT_EQ(wait(50'000, true), 1'500ms);
}

TEST_F(BatchPaceTest, FullBatchesOfManyPartitionsGoInGroups) {
  queued_ = {.bytes = 10'000'000, .busy_partitions = 144};
  EXPECT_EQ(wait(50'000, true), 40ms);
}

TEST_F(BatchPaceTest, ALongTurnOrOnePauseDoesNotEndABacklog) {
  queued_.busy_partitions = 1'000;
  stream(50'000, true, 1s);
  pace_.sent(now_);
  pace_.turn(now_ += 300ms);
  EXPECT_GT(pace_.due(queued_), now_);
  pace_.added(true, now_);
  EXPECT_GT(pace_.due(queued_), now_);
}

TEST_F(BatchPaceTest, GatheringEndsByTimeBySizeOrWhenNoMoreRecordsCome) {
  stream(50'000, true, 1s);
  pace_.sent(now_);
  EXPECT_EQ(pace_.due(queued_), now_ + 40ms) << "the backlog may be over";
  stream(50'000, true, 20ms);
  EXPECT_EQ(pace_.due(queued_), now_ + 30ms);
  EXPECT_LE(pace_.due({.bytes = std::int64_t{512} * 1024, .busy_partitions = 6}), now_);
  pace_.set_reading(false);
  EXPECT_LE(pace_.due(queued_), now_);
}

}  // namespace
}  // namespace outrider
