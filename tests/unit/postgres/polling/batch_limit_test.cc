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

TEST(BatchLimit, GrowsOnlyWhileABacklogIsAcknowledgedFast) {
  BatchLimit limit(0, 10s);
  limit.acknowledged(199, 1ms);
  EXPECT_EQ(limit.rows(), 200);
  limit.acknowledged(200, 1s);
  EXPECT_EQ(limit.rows(), 200);
  for (const int grown : {800, 3'200, 4'000, 4'000}) {
    limit.acknowledged(limit.rows(), 10ms);
    EXPECT_EQ(limit.rows(), grown);
  }
  limit.acknowledged(4'000, 1s);
  EXPECT_EQ(limit.rows(), 2'000);
  limit.acknowledged(2'000, 10ms, true);
  EXPECT_EQ(limit.rows(), 1'000);
  limit.acknowledged(3, 1ms);
  EXPECT_EQ(limit.rows(), 200);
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
