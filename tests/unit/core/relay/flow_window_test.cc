#include "core/relay/flow_window.h"

#include <gtest/gtest.h>

#include "config/config.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;

class FlowWindowTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kMebibyte = std::uint64_t{1024} * 1024;

  /// The gate closes and opens so often, while `per_second` bytes flow.
  void hold_back(int times, std::uint64_t per_second, const SinkPath& path) {
    for (int i = 0; i < times; ++i) {
      now_ += 100ms;
      sent_ += per_second / 10;
      window_.reopened(sent_, path, now_);
    }
  }

  void use(std::uint64_t bytes, int seconds) {
    for (int i = 0; i < seconds; ++i) window_.observe(bytes, now_ += 1s);
  }

  FlowWindow window_{kAutomatic, kAutomatic};
  MonoTime now_{1h};
  std::uint64_t sent_ = 0;
};

TEST_F(FlowWindowTest, ASlowBrokerNearbyGetsNoLargerWindow) {
  hold_back(50, 100 * kMebibyte, {300us, 4 * kMebibyte});
  EXPECT_EQ(window_.bytes_max(), 5 * kMebibyte);
  EXPECT_EQ(window_.records_max(), 20'000U);
}

TEST_F(FlowWindowTest, TheSinkMayAskForLessThanAnyLimit) {
  window_.fit({.window_bytes_max = 1'000});
  EXPECT_EQ(window_.bytes_max(), 1'000U);
  window_.set_limits(10, 2'000);
  EXPECT_EQ(window_.bytes_max(), 1'000U);
  window_.fit({.window_bytes_max = 3'000});
  EXPECT_EQ(window_.bytes_max(), 2'000U);
}

TEST_F(FlowWindowTest, GrowsToAFewRoundTripsOfTheStream) {
  hold_back(10, 100 * kMebibyte, {50ms, 0});
  EXPECT_NEAR(static_cast<double>(window_.bytes_max()), 20 * kMebibyte, 16);
  EXPECT_NEAR(static_cast<double>(window_.records_max()), 80'000, 1);
}

TEST_F(FlowWindowTest, DoublesAtMostAndStopsAtTheCap) {
  hold_back(1, kMebibyte, {1ms, 1'000 * kMebibyte});
  EXPECT_EQ(window_.bytes_max(), 10 * kMebibyte);
  hold_back(20, kMebibyte, {1ms, 1'000 * kMebibyte});
  EXPECT_EQ(window_.bytes_max(), LimitConfig{}.bytes_cap());
  EXPECT_EQ(window_.records_max(), LimitConfig{}.records_cap());
}

TEST_F(FlowWindowTest, AFullWindowWithoutAcknowledgementsDoesNotGrow) {
  use(5 * kMebibyte, 600);
  EXPECT_EQ(window_.bytes_max(), 5 * kMebibyte);
}

TEST_F(FlowWindowTest, ShrinksOnlyWhenItIsUnused) {
  hold_back(20, kMebibyte, {1ms, 1'000 * kMebibyte});
  use(30 * kMebibyte, 60);
  EXPECT_EQ(window_.bytes_max(), 55 * kMebibyte);
  use(0, 25);
  EXPECT_EQ(window_.bytes_max(), 5 * kMebibyte);
}

TEST_F(FlowWindowTest, TheUsersLimitStays) {
  window_.set_limits(100, kAutomatic);
  hold_back(20, kMebibyte, {1ms, 1'000 * kMebibyte});
  EXPECT_EQ(window_.records_max(), 100U);
  window_.set_limits(kAutomatic, 2'048);
  EXPECT_EQ(window_.bytes_max(), 2'048U);
}

TEST(FlowWindowUse, ItWasNearlyFullOnlyOnceAcknowledgementsHaveCome) {
  FlowWindow window(kAutomatic, kAutomatic);
  const std::uint64_t half = window.bytes_max() / 2;
  window.observe(half, MonoTime{});
  EXPECT_FALSE(window.was_nearly_full(0));
  window.observe(half + 1, MonoTime{});
  EXPECT_FALSE(window.was_nearly_full(half + 1));
  EXPECT_TRUE(window.was_nearly_full(0));
}

}  // namespace
}  // namespace outrider
