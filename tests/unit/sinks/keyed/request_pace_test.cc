#include "sinks/keyed/request_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(RequestPace, RequestsThatFailTogetherHalveTheWindowOnce) {
  RequestPace pace(8, 1);
  const std::uint64_t round = pace.round();
  for (int i = 0; i < 8; ++i) pace.set_back(round, MonoTime{});
  pace.advance(MonoTime{});
  EXPECT_EQ(pace.window(), 0U);
  pace.advance(pace.pause_end().value());
  EXPECT_EQ(pace.window(), 4U);
  EXPECT_EQ(pace.setbacks(), 1U);
}

TEST(RequestPace, AnOutageLeavesOneRequestAndSuccessBringsAllBack) {
  RequestPace pace(8, 1);
  for (int i = 0; i < 20; ++i) pace.set_back(pace.round(), MonoTime{});
  EXPECT_GE(pace.pause_end(), MonoTime{} + std::chrono::seconds(1));
  pace.advance(MonoTime{} + std::chrono::seconds(2));
  EXPECT_EQ(pace.window(), 1U);
  for (int i = 0; i < 20; ++i) pace.succeed(pace.round());
  EXPECT_EQ(pace.window(), 8U);
  EXPECT_EQ(pace.setbacks(), 0U);
}

TEST(RequestPace, ALoginThatStaysRefusedIsTriedRarely) {
  RequestPace pace(8, 1);
  pace.set_back(pace.round(), MonoTime{}, true);
  EXPECT_LT(pace.pause_end(), MonoTime{} + std::chrono::seconds(1));
  for (int i = 0; i < 20; ++i) pace.set_back(pace.round(), MonoTime{}, true);
  EXPECT_GE(pace.pause_end(), MonoTime{} + std::chrono::seconds(8));
}

}  // namespace
}  // namespace outrider
