#include "sinks/kafka/batches/batch_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class BatchPaceTest : public ::testing::Test {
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

  /// The time between two sends of a stream that is read with this pause.
  std::chrono::microseconds interval(int per_second, std::chrono::microseconds pause) {
    stream(per_second, false, 1s);
    const MonoTime sent = now_;
    pace_.sent(sent);
    do {
      now_ += pause;
      pace_.added(false, now_);
      pace_.set_next_tick(now_ + pause, now_);
    } while (pace_.due(queued_) > now_);
    return std::chrono::floor<std::chrono::microseconds>(now_ - sent);
  }

  /// Sends a full batch over a path of this rate, and returns its size.
  std::int64_t carry(std::int64_t bytes_per_second, std::string_view topic = "t") {
    const BatchPace::Batch batch{pace_.batch_bytes(topic, 1), true, now_,
                                 pace_.acknowledged_bytes()};
    now_ += 1'000'000us * batch.bytes / bytes_per_second;
    pace_.acknowledged(topic, batch, now_);
    return batch.bytes;
  }

  BatchPace pace_;
  BatchPace::Queued queued_{.bytes = 1'000, .busy_partitions = 6, .round_trip = 300us};
  MonoTime now_{1h};
};

TEST_F(BatchPaceTest, AThinStreamNeverWaits) {
  EXPECT_EQ(wait(1'000, false), 0ms);
  EXPECT_EQ(wait(1'000, true), 0ms);
}

TEST_F(BatchPaceTest, ADenseStreamWaitsBrieflyAndNoLongerWhenItThinsOut) {
  EXPECT_EQ(wait(5'000, false), 10ms);
  EXPECT_EQ(wait(1'000, false), 0ms);
}

TEST_F(BatchPaceTest, BatchesGoOnceInATickHoweverOftenItIsRead) {
  EXPECT_EQ(interval(5'000, 10'100us), 10'100us);
  EXPECT_EQ(interval(5'000, 5'100us), 10'200us);
  EXPECT_EQ(interval(5'000, 3'300us), 9'900us);
}

TEST_F(BatchPaceTest, NoTimerSendsBatchesJustBeforeAReadOrInTheMiddleOfOne) {
  stream(5'000, false, 1s);
  pace_.sent(now_);
  pace_.set_next_tick(now_ + 10'100us, now_);
  EXPECT_GT(pace_.due(queued_), now_ + 10'100us);
  EXPECT_FALSE(pace_.sends_before_next_read(queued_));
  now_ += 10'100us;
  pace_.set_next_tick(MonoTime{}, now_);
  EXPECT_GT(pace_.due(queued_), now_);
  EXPECT_LT(pace_.due(queued_), now_ + 5ms) << "a read may never end";
}

TEST_F(BatchPaceTest, TheUsersLingerHoldsOnATickButNotForFewEventsAmongOtherCommits) {
  pace_.configure({.linger = 100ms});
  EXPECT_EQ(interval(1'000, 10ms), 10ms);
  EXPECT_EQ(interval(5'000, 10ms), 100ms);
  pace_.configure({.linger = 0ms});
  EXPECT_EQ(interval(5'000, 5ms), 5ms);
}

TEST_F(BatchPaceTest, ALongRoundTripGathersByItself) {
  queued_.round_trip = 20ms;
  EXPECT_EQ(wait(5'000, false), 0ms);
}

TEST_F(BatchPaceTest, TheUsersLingerReplacesOursExceptInABacklog) {
  pace_.configure({.linger = 0ms});
  EXPECT_EQ(wait(5'000, false), 0ms);
  EXPECT_EQ(wait(5'000, true), 50ms);
  pace_.configure({.linger = 100ms});
  EXPECT_EQ(wait(5'000, false), 100ms);
  EXPECT_EQ(wait(1'000, false), 0ms);
}

TEST_F(BatchPaceTest, ATransactionsBatchesWaitForItsEndUnlessNoRecordCanCome) {
  pace_.configure({.linger = 0ms});
  pace_.set_transaction_filling(true);
  stream(20'000, false, 1s);
  EXPECT_GT(pace_.due(queued_), now_ + 50ms);
  pace_.set_reading(false);
  EXPECT_LE(pace_.due(queued_), now_);
  pace_.set_reading(true);
  pace_.set_transaction_filling(false);
  EXPECT_LE(pace_.due(queued_), now_);
}

TEST_F(BatchPaceTest, ATransactionOfABacklogSendsEarlyOnlyToFewPartitions) {
  pace_.set_transaction_filling(true);
  stream(20'000, true, 1s);
  EXPECT_LE(pace_.due(queued_), now_);
  queued_.busy_partitions = 144;
  EXPECT_GT(pace_.due(queued_), now_);
}

TEST_F(BatchPaceTest, AFullBatchNeverWaits) {
  pace_.configure({.linger = 100ms});
  queued_.batch_full = true;
  EXPECT_EQ(wait(5'000, false), 0ms);
  EXPECT_EQ(wait(5'000, true), 0ms);
}

TEST_F(BatchPaceTest, BatchesDoubleUntilTheyTakeAThirdOfTheTimeout) {
  EXPECT_EQ(carry(1'000'000), BatchPace::kFirstAllowance);
  EXPECT_EQ(carry(1'000'000), 2 * BatchPace::kFirstAllowance);
  for (int i = 0; i < 10; ++i) carry(1'000'000);
  EXPECT_NEAR(static_cast<double>(pace_.batch_bytes("t", 1)), 5'000'000, 10);
  EXPECT_NEAR(static_cast<double>(pace_.batch_bytes("t", 10)), 500'000, 10);
  EXPECT_EQ(pace_.window_bytes_max(), 0U);
}

TEST_F(BatchPaceTest, ALateBatchTakesTheAllowanceNoLowerThanItsStart) {
  for (int i = 0; i < 10; ++i) carry(1'000'000);
  carry(100);
  EXPECT_EQ(pace_.batch_bytes("t", 1), BatchPace::kFirstAllowance);
  EXPECT_EQ(pace_.window_bytes_max(), 0U);
}

TEST_F(BatchPaceTest, TimeoutsShrinkBatchAndWindowAndSuccessUndoesThat) {
  pace_.timed_out(1'000'000, now_);
  EXPECT_EQ(pace_.batch_bytes("t", 1), BatchPace::kFirstAllowance / 2);
  pace_.timed_out(20'000, now_);
  EXPECT_EQ(pace_.batch_bytes("t", 1), 10'000);
  EXPECT_EQ(pace_.window_bytes_max(), 30'000U);
  for (int i = 0; i < 1'000; ++i) carry(10'000);
  EXPECT_NEAR(static_cast<double>(pace_.window_bytes_max()), 150'000, 10) << "still slow";
  for (int i = 0; i < 10; ++i) carry(100'000'000);
  EXPECT_EQ(pace_.window_bytes_max(), 0U);
}

TEST_F(BatchPaceTest, ARefusedSizeIsHalvedForItsTopicAndProbedEverMoreRarely) {
  const auto time_to_grow = [this] {
    const MonoTime refused = now_;
    pace_.too_large("small", 100'000, now_);
    while (carry(50'000, "small") == 50'000 && pace_.batch_bytes("small", 1) == 50'000) {
    }
    return now_ - refused;
  };
  EXPECT_EQ(time_to_grow(), 30s);
  EXPECT_EQ(pace_.batch_bytes("small", 1), 100'000);
  EXPECT_GE(pace_.batch_bytes("other", 1), BatchPace::kFirstAllowance);
  EXPECT_EQ(time_to_grow(), 60s);
  EXPECT_EQ(time_to_grow(), 120s);
}

TEST_F(BatchPaceTest, MergedRequestsShrinkAfterAHangUpAndGrowAgainLater) {
  const MonoTime hung_up = now_;
  pace_.hung_up(100'000, now_);
  EXPECT_EQ(pace_.merged_bytes(1), 50'000);
  EXPECT_EQ(pace_.batch_bytes("t", 1), BatchPace::kFirstAllowance);
  while (now_ - hung_up < 60s && pace_.merged_bytes(1) == 50'000) carry(1'000'000);
  EXPECT_GE(now_ - hung_up, 30s);
  EXPECT_EQ(pace_.merged_bytes(1), 100'000);
  pace_.hung_up(100, now_);
  EXPECT_EQ(pace_.merged_bytes(1), BatchPace::kBatchBytes / 2);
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
