#include "base/latency_counts.h"

#include <gtest/gtest.h>

#include <chrono>

#include "base/stage_timer.h"

namespace outrider {
namespace {

TEST(LatencyCounts, PutsAValueAtABoundBelowIt) {
  LatencyCounts latency;
  latency.add(0.001);
  latency.add(0.0011);
  latency.add(1'000);
  EXPECT_EQ(latency.counts()[0], 1U);
  EXPECT_EQ(latency.counts()[1], 1U);
  EXPECT_EQ(latency.counts().back(), 1U);
}

TEST(LatencyCounts, AClockThatIsAheadCountsAsZero) {
  LatencyCounts latency;
  latency.add(-3);
  EXPECT_EQ(latency.counts()[0], 1U);
  EXPECT_DOUBLE_EQ(latency.sum(), 0);
}

// Each sample is compared with its own call, since a busy machine may stop any of them.
TEST(StageTimer, EstimatesTheWholeFromASample) {
  constexpr int kCalls = 3'200;
  constexpr double kRounding = 1e-9;
  StageTimer timer;
  int samples = 0;
  for (int i = 0; i < kCalls; ++i) {
    const double before = timer.seconds();
    const auto begin = std::chrono::steady_clock::now();
    timer.run([&] {
      const auto until = std::chrono::steady_clock::now() + std::chrono::microseconds(20);
      while (std::chrono::steady_clock::now() < until) {
      }
      return i;
    });
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begin;
    if (timer.seconds() > before) {
      ++samples;
      const double sample = (timer.seconds() - before) / StageTimer::kMeanGap;
      EXPECT_GE(sample + kRounding, 20e-6);
      EXPECT_LE(sample - kRounding, took.count());
    }
  }
  EXPECT_NEAR(samples * static_cast<double>(StageTimer::kMeanGap), kCalls, 0.15 * kCalls);
}

TEST(StageTimer, GivesBackWhatTheCallGave) {
  StageTimer timer;
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(timer.run([i] { return i; }), i);
  }
}

}  // namespace
}  // namespace outrider
