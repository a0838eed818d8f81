#include "postgres/polling/batch_limit.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

TEST(BatchLimit, FollowsTheTimeThatBatchesTake) {
  BatchLimit limit(200, 10s);
  limit.acknowledged(3, 1ms);
  EXPECT_EQ(limit.rows(), 200);
  limit.overdue(200, false);
  EXPECT_EQ(limit.rows(), 25);
  limit.acknowledged(25, 8s);
  EXPECT_EQ(limit.rows(), 15);
  for (const int expected : {30, 60, 120, 200}) {
    limit.acknowledged(limit.rows(), 1s);
    EXPECT_EQ(limit.rows(), expected);
  }
}

TEST(BatchLimit, AStuckRowDoesNotKeepOthersOutOfTheBatch) {
  BatchLimit limit(200, 10s);
  limit.overdue(200, true);
  EXPECT_EQ(limit.rows(), 200);
  limit.overdue(5, false);
  limit.overdue(1, false);
  EXPECT_EQ(limit.rows(), 200);
}

}  // namespace
}  // namespace outrider
