#include "postgres/cleanup/removal_rule.h"

#include <gtest/gtest.h>

#include <vector>

namespace outrider {
namespace {

std::string removal_of(const std::vector<RowEvidence>& readers) {
  return removal_condition(readers);
}

TEST(RemovalRule, ARowNeedsTheEvidenceOfEachReaderThatSelectsIt) {
  EXPECT_EQ(removal_of({{"true", "true"}, {"true", "true"}}), "true");
  EXPECT_EQ(removal_of({{"true", "true"}, {"false", "false"}}), "true");
  EXPECT_EQ(removal_of({{"true", "true"}, {"true", "false"}}), "false");
  EXPECT_EQ(removal_of({{"true", "receipt"}, {"wanted", "mark"}}),
            "(receipt AND (mark OR (NOT wanted)))");
}

}  // namespace
}  // namespace outrider
