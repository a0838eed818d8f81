#include "service/pipeline/catch_up.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using State = CatchUp::State;
using std::chrono::milliseconds;

constexpr std::uint64_t kMiB = 1024 * 1024;

Lsn at(std::uint64_t bytes) { return Lsn::from_wire(1'000'000'000 + bytes); }

class CatchUpTest : public ::testing::Test {
 protected:
  /// One question a second; the server's WAL and our position grow by so much each time.
  void seconds(int count, std::uint64_t written, std::uint64_t published) {
    for (int i = 0; i < count; ++i) {
      time_ += milliseconds(1'000);
      wal_ += written;
      position_ += published;
      catch_up_.seen(time_, at(wal_), at(position_));
    }
  }

  CatchUp catch_up_;
  MonoTime time_{MonoTime{} + std::chrono::hours(1)};
  std::uint64_t wal_ = 0;
  std::uint64_t position_ = 0;
};

TEST_F(CatchUpTest, KnowsNothingBeforeTheFirstAnswerAndAfterALoss) {
  EXPECT_EQ(catch_up_.view().state, State::unknown);
  catch_up_.seen(time_, Lsn(), at(0));
  catch_up_.seen(time_, at(0), Lsn());
  EXPECT_EQ(catch_up_.view().state, State::unknown) << "no position is no measurement";
  seconds(5, 10, 10);
  EXPECT_EQ(catch_up_.view().state, State::caught_up);
  catch_up_.lost();
  EXPECT_EQ(catch_up_.view().state, State::unknown);
  EXPECT_EQ(catch_up_.view().bytes_left, 0U);
  EXPECT_FALSE(catch_up_.view().bytes_per_s);
}

TEST_F(CatchUpTest, ACatchUpHasARateBytesLeftAndTimeLeft) {
  wal_ = 100 * kMiB;
  seconds(11, kMiB, 3 * kMiB);
  const CatchUp::View view = catch_up_.view();
  EXPECT_EQ(view.state, State::catching_up);
  EXPECT_EQ(view.bytes_left, (100 + 11 - 33) * kMiB);
  EXPECT_DOUBLE_EQ(*view.bytes_per_s, 3.0 * kMiB);
  EXPECT_DOUBLE_EQ(*view.server_bytes_per_s, 1.0 * kMiB);
  EXPECT_DOUBLE_EQ(*view.seconds_left, 39.0) << "78 MiB, shrinking by 2 MiB a second";
}

TEST_F(CatchUpTest, AFewSecondsSayNothingAboutARate) {
  wal_ = 100 * kMiB;
  seconds(3, 0, kMiB);
  EXPECT_EQ(catch_up_.view().state, State::catching_up);
  EXPECT_FALSE(catch_up_.view().bytes_per_s);
  EXPECT_FALSE(catch_up_.view().seconds_left);
  seconds(1, 0, kMiB);
  EXPECT_TRUE(catch_up_.view().seconds_left);
}

TEST_F(CatchUpTest, AServerThatWritesFasterIsFallenBehind) {
  wal_ = kMiB;
  seconds(10, 2 * kMiB, kMiB);
  EXPECT_EQ(catch_up_.view().state, State::falling_behind);
  EXPECT_FALSE(catch_up_.view().seconds_left);
  seconds(40, kMiB, kMiB);
  EXPECT_EQ(catch_up_.view().state, State::falling_behind) << "neither nearer nor further";
}

TEST_F(CatchUpTest, NothingMovesAndSomethingWaitsIsStanding) {
  wal_ = kMiB;
  seconds(10, 100, 0);
  const CatchUp::View view = catch_up_.view();
  EXPECT_EQ(view.state, State::standing);
  EXPECT_EQ(view.bytes_left, kMiB + 1'000);
  EXPECT_FALSE(view.seconds_left);
}

TEST_F(CatchUpTest, AStandstillIsSeenWithinSecondsAndABurstAfterIdlenessIsNone) {
  wal_ = 1'000 * kMiB;
  seconds(30, 0, kMiB);
  seconds(4, 0, 0);
  EXPECT_EQ(catch_up_.view().state, State::catching_up);
  seconds(1, 0, 0);
  EXPECT_EQ(catch_up_.view().state, State::standing);
  seconds(1, 0, kMiB);
  EXPECT_EQ(catch_up_.view().state, State::catching_up);
  catch_up_.lost();
  position_ = wal_;
  seconds(30, 0, 0);
  EXPECT_EQ(catch_up_.view().state, State::caught_up);
  seconds(3, 10 * kMiB, 0);
  EXPECT_EQ(catch_up_.view().state, State::catching_up) << "it has waited for two seconds only";
  seconds(3, 10 * kMiB, 0);
  EXPECT_EQ(catch_up_.view().state, State::standing);
}

TEST_F(CatchUpTest, AServerThatWritesAllTheTimeCanBeCaughtUpWith) {
  wal_ = 2 * kMiB;  // What was written within the last two seconds is not published.
  seconds(20, kMiB, kMiB);
  EXPECT_EQ(catch_up_.view().bytes_left, 2 * kMiB);
  EXPECT_EQ(catch_up_.view().state, State::caught_up);
  position_ -= 1;
  wal_ += kMiB;
  position_ += kMiB;
  time_ += milliseconds(1'000);
  catch_up_.seen(time_, at(wal_), at(position_));
  EXPECT_NE(catch_up_.view().state, State::caught_up) << "one byte older than two seconds";
}

TEST_F(CatchUpTest, LooksBackOverItsWindowOnly) {
  wal_ = 1'000 * kMiB;
  seconds(60, 0, 10 * kMiB);
  EXPECT_DOUBLE_EQ(*catch_up_.view().bytes_per_s, 10.0 * kMiB);
  seconds(30, 0, kMiB);
  EXPECT_DOUBLE_EQ(*catch_up_.view().bytes_per_s, 1.0 * kMiB);
}

TEST_F(CatchUpTest, QuestionsInQuickSuccessionCostNoHistory) {
  wal_ = 1'000 * kMiB;
  seconds(1, 0, 0);
  for (int i = 0; i < 10'000; ++i) {
    time_ += milliseconds(1);
    position_ += 10 * 1'024;
    catch_up_.seen(time_, at(wal_), at(position_));
  }
  EXPECT_NEAR(*catch_up_.view().bytes_per_s, 10.0 * 1'024 * 1'000, 1.0);
}

TEST_F(CatchUpTest, AnotherServerOrSlotBeginsAnew) {
  seconds(10, kMiB, kMiB);
  catch_up_.seen(time_ + milliseconds(1'000), at(1'000 * kMiB), at(0));
  EXPECT_EQ(catch_up_.view().state, State::catching_up);
  EXPECT_FALSE(catch_up_.view().bytes_per_s);
  EXPECT_EQ(catch_up_.view().bytes_left, 1'000 * kMiB);
}

TEST(CatchUpWords, AreAWordEach) {
  for (State state : {State::unknown, State::caught_up, State::catching_up, State::falling_behind,
                      State::standing}) {
    EXPECT_NE(std::string_view(to_string(state)), "");
  }
}

}  // namespace
}  // namespace outrider
