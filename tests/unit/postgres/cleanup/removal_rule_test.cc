#include "postgres/cleanup/removal_rule.h"

#include <gtest/gtest.h>

#include <vector>

namespace outrider {
namespace {

std::string removal_of(const std::vector<RowEvidence>& pipelines, bool needs_inference = false) {
  return removal_condition(pipelines, needs_inference, "inferred");
}

RowEvidence evidence_of_sent() { return {"true", "true", "false"}; }

TEST(RemovalRule, ARowNeedsTheReceiptOfEachPipelineThatSelectsIt) {
  EXPECT_EQ(removal_of({evidence_of_sent(), evidence_of_sent()}), "true");
  EXPECT_EQ(removal_of({evidence_of_sent(), {"false", "false", "false"}}), "true");
  for (const Unreceipted rule : {Unreceipted::earlier_inferred, Unreceipted::earlier_go}) {
    EXPECT_EQ(removal_of({evidence_of_sent(), {"true", "false", "false", rule}}), "false");
  }
}

TEST(RemovalRule, InferenceDecidesWhatReceiptsCannot) {
  EXPECT_EQ(removal_of({}, true), "inferred");
  EXPECT_EQ(removal_of({evidence_of_sent()}, true), "inferred");
  EXPECT_EQ(removal_of({{"true", "false", "true"}}), "inferred");
  EXPECT_EQ(removal_of({{"false", "false", "false"}}), "inferred");
  EXPECT_EQ(removal_of({evidence_of_sent(), {"true", "false", "false", Unreceipted::all_inferred}}),
            "inferred");
}

TEST(RemovalRule, AnUnlistedPipelineThatJoinsKeepsNoEarlierRow) {
  EXPECT_EQ(removal_of({evidence_of_sent(), {"true", "false", "true", Unreceipted::earlier_go}}),
            "true");
}

}  // namespace
}  // namespace outrider
