#include "postgres/replication/streaming_switch.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(StreamingSwitch, ResumesOnlyWhenTheServerNeedNotDecodeTheTransactionAgain) {
  StreamingSwitch streaming;
  streaming.suspend(Lsn::from_wire(100), {});
  EXPECT_FALSE(streaming.resume(Lsn::from_wire(100), {}));
  EXPECT_TRUE(streaming.suspended());
  EXPECT_TRUE(streaming.resume(Lsn::from_wire(101), {}));
  EXPECT_FALSE(streaming.suspended());
  EXPECT_FALSE(streaming.resume(Lsn::from_wire(101), {})) << "one reconnect is enough";
}

TEST(StreamingSwitch, PausesLongerAfterEachRelapseAndForgetsThemInTime) {
  StreamingSwitch streaming;
  MonoTime now{};
  const auto minutes_suspended = [&] {
    streaming.suspend(Lsn::from_wire(1), now);
    int count = 0;
    for (; !streaming.resume(Lsn::max(), now); ++count) now += std::chrono::minutes(1);
    return count;
  };
  for (const int expected : {0, 1, 2, 4, 8, 16, 32, 60, 60}) {
    EXPECT_EQ(minutes_suspended(), expected);
  }
  now += StreamingSwitch::kRelapseWithin;
  EXPECT_EQ(minutes_suspended(), 0);
}

}  // namespace
}  // namespace outrider
