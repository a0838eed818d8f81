#include "base/growing_timeout.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

TEST(GrowingTimeout, DoublesOnceForRequestsInFlightTogetherAndIsForgotten) {
  GrowingTimeout timeout;
  MonoTime now{1h};
  for (const auto expected : {1s, 2s, 4s, 8s, 16s, 16s}) {
    const MonoTime begun = now;
    EXPECT_EQ(timeout.at(begun, 1s), expected);
    now += expected;
    timeout.expired(begun, now);
    timeout.expired(begun, now);
  }
  EXPECT_EQ(timeout.at(now + GrowingTimeout::kRemembered, 1s), 1s);
}

}  // namespace
}  // namespace outrider
