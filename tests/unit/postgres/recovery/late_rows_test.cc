#include "postgres/recovery/late_rows.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(LateRows, RowsThatARecoveryLeftMissingDoNotPauseTheStreamAgain) {
  LateRows late;
  MonoTime now{};
  const auto asks_for = [&](std::size_t digest) {
    late.found("outbox", {digest}, now);
    late.round_ended(now);
    return late.asks();
  };
  ASSERT_TRUE(asks_for(1));
  late.tenure_ended(true);
  late.recovery_ended(false, now);

  now += LateRows::kPause;
  EXPECT_FALSE(asks_for(1));
  EXPECT_FALSE(late.takes("outbox", now));

  now += LateRows::kRest;
  EXPECT_TRUE(late.takes("outbox", now));
  EXPECT_TRUE(asks_for(2));
}

}  // namespace
}  // namespace outrider
