#include "core/relay/yield_rule.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

class YieldRuleTest : public ::testing::Test {
 protected:
  std::chrono::seconds time_until_it_yields() {
    const MonoTime start = now_;
    while (!rule_.yields(true, now_)) now_ += std::chrono::seconds(1);
    return std::chrono::duration_cast<std::chrono::seconds>(now_ - start);
  }

  YieldRule rule_;
  MonoTime now_ = MonoTime{} + std::chrono::hours(1);
};

TEST_F(YieldRuleTest, ThePatienceDoublesUntilAnEventArrives) {
  EXPECT_EQ(time_until_it_yields(), YieldRule::kPatience);
  EXPECT_EQ(time_until_it_yields(), 2 * YieldRule::kPatience);
  rule_.count(1);
  EXPECT_EQ(time_until_it_yields(), YieldRule::kPatience);
}

TEST_F(YieldRuleTest, TheStandbyMustBeFitterWithoutABreak) {
  EXPECT_FALSE(rule_.yields(true, now_));
  now_ += YieldRule::kPatience;
  EXPECT_FALSE(rule_.yields(false, now_));
  EXPECT_EQ(time_until_it_yields(), YieldRule::kPatience);
}

TEST_F(YieldRuleTest, ARelayThatStillDeliversStays) {
  for (std::uint64_t events = 1; events < 5; ++events, now_ += YieldRule::kPatience) {
    rule_.count(events);
    EXPECT_FALSE(rule_.yields(true, now_));
  }
}

TEST_F(YieldRuleTest, ARelayThatHasYieldedMakesNoOfferWithoutEvidence) {
  EXPECT_EQ(rule_.judge({}, now_), Fitness::able);
  time_until_it_yields();
  EXPECT_EQ(rule_.judge({}, now_), Fitness::unsure);
  EXPECT_EQ(rule_.judge({}, now_ + YieldRule::kRest), Fitness::able);
}

}  // namespace
}  // namespace outrider
