#include "postgres/replication/read_pacer.h"

#include <gtest/gtest.h>

#include <functional>

namespace outrider {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;

class ReadPacerTest : public ::testing::Test {
 protected:
  /// The messages of one commit. It returns their bytes.
  using Commit = std::function<std::size_t(ReadPacer&)>;

  /// No rows is what wal2json sends for a commit without events.
  static Commit transaction(int rows, std::size_t row_bytes = 100) {
    return [=](ReadPacer& pacer) {
      pacer.on_transaction();
      for (int message = 0; message < rows + 2; ++message) pacer.on_data();
      pacer.on_keepalive();
      return 100 + static_cast<std::size_t>(rows) * row_bytes;
    };
  }

  /// All that pgoutput sends for a commit without events.
  static std::size_t keepalive(ReadPacer& pacer) {
    pacer.on_keepalive();
    return 23;
  }

  /// Commits for a second, reads whenever the pacer allows, and returns the number of reads.
  int stream(int per_second, const Commit& commit) {
    int reads = 0;
    std::size_t waiting = 0;
    for (int number = 0; number < per_second; ++number) {
      now_ += 1'000'000us / per_second;
      waiting += commit(pacer_);
      if (!pacer_.may_read(now_, true)) continue;
      pacer_.on_read(now_, std::exchange(waiting, 0), false);
      read_at_ = now_;
      ++reads;
    }
    return reads;
  }

  int reads_in_second_second(int per_second, const Commit& commit) {
    stream(per_second, commit);
    return stream(per_second, commit);
  }

  MonoTime::duration pause() const { return pacer_.deadline().value_or(read_at_) - read_at_; }

  ReadPacer pacer_{{}};
  MonoTime now_{1h};
  MonoTime read_at_{};
};

TEST_F(ReadPacerTest, ReadsAQuietStreamAtOnceThoughEachEventHasFourMessages) {
  EXPECT_EQ(reads_in_second_second(2'000, transaction(1)), 2'000);
  EXPECT_FALSE(pacer_.busy());
  EXPECT_TRUE(pacer_.wants_readiness());
  EXPECT_TRUE(pacer_.may_read(now_, true));
  EXPECT_FALSE(pacer_.may_read(now_, false));
}

TEST_F(ReadPacerTest, LargeEventsDoNotMakeAStreamBusy) {
  EXPECT_EQ(reads_in_second_second(1'000, transaction(1, 5'000)), 1'000);
}

TEST_F(ReadPacerTest, ReadsABusyStreamOnTheTickWhetherTheSocketIsReadyOrNot) {
  EXPECT_EQ(reads_in_second_second(4'000, transaction(1)), 100);
  EXPECT_FALSE(pacer_.wants_readiness());
  EXPECT_FALSE(pacer_.may_read(read_at_ + 9'999us, true));
  EXPECT_TRUE(pacer_.may_read(read_at_ + 10ms, false));
}

TEST_F(ReadPacerTest, TheRowsOfATransactionCountEachByItself) {
  EXPECT_EQ(reads_in_second_second(500, transaction(10)), 100);
}

TEST_F(ReadPacerTest, CommitsWithoutEventsMakeAStreamBusyUnderEitherPlugin) {
  EXPECT_EQ(reads_in_second_second(5'000, keepalive), 100);
  EXPECT_EQ(reads_in_second_second(2'000, keepalive), 2'000);
  EXPECT_EQ(reads_in_second_second(5'000, transaction(0)), 100);
  EXPECT_EQ(reads_in_second_second(2'000, transaction(0)), 2'000);
}

TEST_F(ReadPacerTest, TheThresholdCanBeLowered) {
  pacer_ = ReadPacer({.busy_per_second = 500});
  EXPECT_EQ(reads_in_second_second(1'000, transaction(1)), 100);
  EXPECT_EQ(reads_in_second_second(400, transaction(1)), 400);
}

TEST_F(ReadPacerTest, DividesTheTickSoThatTheSocketDoesNotFill) {
  stream(10'000, transaction(1, 300));
  EXPECT_EQ(pause(), 2'500us);
}

TEST_F(ReadPacerTest, PausesNoLongerThanTheTickOrThanAllowed) {
  pacer_ = ReadPacer({.pause_max = 2ms});
  stream(5'000, keepalive);
  EXPECT_EQ(pause(), 2ms);
  pacer_ = ReadPacer({.pause_max = 100ms});
  stream(5'000, keepalive);
  EXPECT_EQ(pause(), 10ms);
}

TEST_F(ReadPacerTest, DoesNotPauseWhileBytesWait) {
  stream(5'000, keepalive);
  now_ += 10ms;
  pacer_.on_read(now_, 1 << 20, true);
  EXPECT_TRUE(pacer_.may_read(now_, false));
  pacer_.on_read(now_, 0, false);
  EXPECT_GT(pacer_.deadline(), now_) << "the end of a tick's bytes is not an idle stream";
}

TEST_F(ReadPacerTest, StopsAtTheFirstTickThatFindsNothing) {
  stream(5'000, keepalive);
  pacer_.on_read(now_ + 10ms, 0, false);
  EXPECT_TRUE(pacer_.wants_readiness());
  pacer_.on_read(now_ + 1s, 400, false);
  EXPECT_TRUE(pacer_.wants_readiness());
}

TEST_F(ReadPacerTest, TheTickReturnsByItselfAfterASuspension) {
  const auto suspending = [](ReadPacer& pacer) {
    pacer.suspend();
    return keepalive(pacer);
  };
  stream(5'000, keepalive);
  EXPECT_EQ(reads_in_second_second(5'000, suspending), 5'000);
  EXPECT_EQ(reads_in_second_second(5'000, keepalive), 100);
}

TEST_F(ReadPacerTest, NeverPausesWhereNoneIsAllowed) {
  pacer_ = ReadPacer({.pause_max = 0us});
  EXPECT_EQ(reads_in_second_second(20'000, transaction(1)), 20'000);
  EXPECT_FALSE(pacer_.busy());
}

}  // namespace
}  // namespace outrider
