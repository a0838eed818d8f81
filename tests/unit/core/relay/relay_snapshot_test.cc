// Rows that are older than the slot: their positions lie below its own.
#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/cpp/relay_fixture.h"

namespace outrider {
namespace {

using testing::at;
using ::testing::Contains;
using ::testing::IsSupersetOf;
using ::testing::Not;

class RelaySnapshotTest : public testing::RelayFixture {
 protected:
  RelaySnapshotTest() {
    sink_.tell_sessions = true;
    source_.start = source_.joint = at(1'000);
    source_.older_from = at(500);
  }
};

TEST_F(RelaySnapshotTest, TheSlotStaysUntilTheOlderRowsAreInKafka) {
  turn();
  queue_transaction(500, {"a", "b"});
  source_.changes.push_back(Keepalive{at(1'000), false});
  queue_transaction(1'000, {"c"});
  settle();
  EXPECT_EQ(relay_->tracker().flushed_lsn(), at(500));
  sink_.reports = {Delivered{1}, Delivered{3}};
  settle();
  EXPECT_EQ(relay_->tracker().flushed_lsn(), at(500)) << "row b is missing";
  EXPECT_THAT(trace_, Not(Contains("reserve 0/3F2")));
  sink_.reports = {Delivered{2}};
  settle();
  EXPECT_EQ(relay_->tracker().flushed_lsn(), at(1'010));
  EXPECT_THAT(trace_, Contains("reserve 0/3F2"));
}

TEST_F(RelaySnapshotTest, WhatIsStoredIsTheSlotsPositionWithTheProgressBesideIt) {
  turn();
  sink_.acknowledge_at_once = true;
  queue_transaction(500, {"a"});
  settle();
  const auto noted = std::find(trace_.begin(), trace_.end(), "snapshot up to 0/1FE");
  ASSERT_NE(noted, trace_.end());
  EXPECT_EQ(*(noted + 1), "reserve 0/3E8");
}

/// Whatever this process writes, and if it is only at its end, does not say that nothing is left.
TEST_F(RelaySnapshotTest, WhatIsUnderWayIsKnownToTheSinkBeforeTheFirstRow) {
  turn();
  turn();
  EXPECT_THAT(trace_, IsSupersetOf({"snapshot up to 0/1F4", "reserve 0/3E8"}));
}

TEST_F(RelaySnapshotTest, ALostLinkGoesOnWhereTheRowsWere) {
  turn();
  queue_transaction(500, {"a"});
  turn();
  source_.next_error = Error{ErrorKind::transient, "cut", "", ""};
  turn();
  source_.on_open = [this] { queue_transaction(500, {"a"}); };
  for (int i = 0; i < 50; ++i) {
    turn();
  }
  EXPECT_EQ(std::count(trace_.begin(), trace_.end(), "produce 1 a"), 1) << "it is under way";
  EXPECT_THAT(trace_, Not(Contains("restart")));
}

TEST_F(RelaySnapshotTest, WhatComesAnewIsForgottenWithItsProducer) {
  turn();
  queue_transaction(500, {"a"});
  turn();
  source_.next_error = Error{ErrorKind::transient, "cut", "", ""};
  turn();
  source_.anew = true;
  source_.older_from = at(600);
  source_.on_open = [this] { queue_transaction(600, {"other"}); };
  for (int i = 0; i < 50; ++i) {
    turn();
  }
  EXPECT_THAT(trace_, Contains("restart"));
  EXPECT_THAT(trace_, Contains("produce 2 other"));
  EXPECT_EQ(relay_->tracker().flushed_lsn(), at(600));
}

}  // namespace
}  // namespace outrider
