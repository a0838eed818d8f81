#include "sinks/kafka/batches/report_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class ReportPaceTest : public ::testing::Test {
 protected:
  /// Returns after how many of the turns a report would wake the loop.
  int stream(int turns, std::chrono::milliseconds gap, bool ticks = false) {
    int waking = 0;
    for (int turn = 0; turn < turns; ++turn) {
      now_ += gap;
      for (int record = 0; record < 20; ++record) pace_.added(now_);
      pace_.end_turn(false, ticks ? std::optional(now_ + gap) : std::nullopt, now_);
      waking += pace_.deadline() ? 0 : 1;
    }
    return waking;
  }

  ReportPace pace_;
  MonoTime now_{1h};
};

TEST_F(ReportPaceTest, OnlyASteadyStreamLeavesReportsToTheNextTurn) {
  EXPECT_EQ(stream(100, 10ms), 100);
  EXPECT_EQ(stream(2 * ReportPace::kTurnsMax, 1ms), 2 * ReportPace::kSteadyTurns);
}

TEST_F(ReportPaceTest, AReportWakesOnceTheStreamPauses) {
  stream(20, 1ms);
  EXPECT_EQ(pace_.deadline(), now_ + ReportPace::kPatience);
  pace_.end_turn(false, std::nullopt, now_ + ReportPace::kPatience);
  EXPECT_FALSE(pace_.deadline());
}

TEST_F(ReportPaceTest, TheNextTickFindsTheReportsUntilTheTicksEnd) {
  EXPECT_EQ(stream(2 * ReportPace::kTurnsMax, 10ms, true), 2 * ReportPace::kSteadyTurns);
  EXPECT_EQ(pace_.deadline(), now_ + 10ms + ReportPace::kPatience);
  pace_.end_turn(false, std::nullopt, now_ + 10ms);
  EXPECT_FALSE(pace_.deadline());
}

TEST_F(ReportPaceTest, AnAwaitedReportWakes) {
  stream(20, 1ms);
  pace_.end_turn(true, std::nullopt, now_);
  EXPECT_FALSE(pace_.deadline());
}

}  // namespace
}  // namespace outrider
