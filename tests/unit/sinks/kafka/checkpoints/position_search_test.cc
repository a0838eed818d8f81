#include "sinks/kafka/checkpoints/position_search.h"

#include <gtest/gtest.h>

#include "core/checkpoint/position_record.h"
#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {
namespace {

class PositionSearchTest : public ::testing::Test {
 protected:
  void put(const std::string& name, std::int64_t offset, const std::string& system_id = "1") {
    StoredPosition position;
    position.identity = {system_id, slot_.database, slot_.slot, 1};
    position.writer = std::to_string(offset);
    ASSERT_TRUE(
        search_.take(encode_position_key(slot_, name), encode_position(position, {}), offset));
  }

  /// The offset of the record that counts.
  std::string answer() const {
    return search_.checkpoint().value().value_or(StoredPosition{}).writer;
  }

  SlotIdentity slot_{"1", "shop", "outrider", 1};
  PositionSearch search_{slot_, "eu"};
};

TEST_F(PositionSearchTest, TheNameIsPartOfKeyAndTransactionalId) {
  EXPECT_EQ(encode_position_key(slot_, "eu"), R"({"v":1,"database":"shop","slot":"eu/outrider"})");
  EXPECT_EQ(make_transactional_id("1", "shop", "outrider", "eu"), "outrider-1-shop-outrider.eu");
  EXPECT_EQ(make_transactional_id("1", "shop", "outrider", ""), "outrider-1-shop-outrider");
}

TEST_F(PositionSearchTest, TheHighestOffsetCountsInAnyOrder) {
  put("eu", 7);
  put("eu", 9);
  put("eu", 3);
  EXPECT_EQ(answer(), "9");
  EXPECT_EQ(search_.end_offset(), 10);
}

class LateCheckpointTest : public PositionSearchTest {
 protected:
  /// The record's writer is named after its tenure.
  void write(const SlotIdentity& key, std::uint64_t tenure, std::uint64_t lsn, std::int64_t offset,
             Lsn receipts_from = Lsn::max()) {
    StoredPosition position;
    position.receipts_from = receipts_from;
    position.identity = slot_;
    position.point.lsn = position.flushed = Lsn::from_wire(lsn);
    position.writer = std::to_string(tenure);
    position.tenure = tenure;
    std::string record = encode_position(position, {});
    // Only record 1 can lack a number.
    if (tenure == 0) record.replace(0, 7, R"({"v":1,"flushed_lsn":"0/1",)");
    ASSERT_TRUE(search_.take(encode_position_key(key, "eu"), record, offset));
  }
};

TEST_F(LateCheckpointTest, GivesWayToTheCopyOfALaterTenure) {
  write(slot_, 10, 100, 900);
  EXPECT_TRUE(search_.may_find_successor_before(600));
  EXPECT_FALSE(search_.may_find_successor_before(10));
  write(copy_identity(slot_, 5), 5, 300, 6);
  EXPECT_EQ(answer(), "10");
  write(copy_identity(slot_, 20), 20, 200, 21);
  EXPECT_EQ(answer(), "20");
  EXPECT_EQ(search_.tenures().earlier_copies().size(), 2U);
}

TEST_F(LateCheckpointTest, KeepsItsPositionWhereTheSuccessorIsBehind) {
  write(slot_, 10, 300, 30);
  write(copy_identity(slot_, 20), 20, 200, 21);
  const StoredPosition found = search_.checkpoint().value().value_or(StoredPosition{});
  EXPECT_EQ(found.tenure, 20U);
  EXPECT_EQ(found.flushed, Lsn::from_wire(300));
}

TEST_F(LateCheckpointTest, DoesNotHideASuccessorWithoutReceipts) {
  write(slot_, 10, 300, 30, Lsn::from_wire(50));
  write(copy_identity(slot_, 20), 20, 200, 21);
  const StoredPosition found = search_.checkpoint().value().value_or(StoredPosition{});
  EXPECT_EQ(found.receipts_from, Lsn::from_wire(200));
}

TEST_F(LateCheckpointTest, GivesWayToAReleaseWithoutNumbersThatCameAfterItsTenureBegan) {
  write(slot_, 10, 100, 30);
  write(slot_, 0, 200, 8);
  EXPECT_EQ(answer(), "10");
  write(slot_, 0, 200, 20);
  EXPECT_EQ(answer(), "0");
  put("eu", 25, "2");
  EXPECT_EQ(answer(), "10") << "the one before it is another server's";
}

TEST_F(PositionSearchTest, TheUnnamedCheckpointCountsUntilThereIsANamedOne) {
  put("", 5);
  EXPECT_FALSE(search_.has_own());
  EXPECT_EQ(answer(), "5");
  put("eu", 2);
  EXPECT_EQ(answer(), "2");
  ASSERT_TRUE(search_.take(encode_position_key(slot_, "eu"), std::nullopt, 3));
  EXPECT_TRUE(search_.own_is_tombstone());
  EXPECT_EQ(answer(), "");
}

TEST_F(PositionSearchTest, AnotherServersUnnamedCheckpointIsNotTakenOver) {
  put("", 5, "2");
  EXPECT_EQ(answer(), "");
  EXPECT_FALSE(search_.other_name());
}

TEST_F(PositionSearchTest, ACheckpointUnderAnotherNameIsOnlyReported) {
  put("us", 5);
  EXPECT_EQ(answer(), "");
  EXPECT_EQ(search_.other_name(), "us");
}

TEST_F(PositionSearchTest, ManyNamesDoNotCrowdOutTheOwn) {
  for (std::size_t i = 0; i < PositionSearch::kSourceNamesMax; ++i) {
    put("n" + std::to_string(i), 1, "2");
  }
  put("surplus", 2);
  put("eu", 3);
  EXPECT_FALSE(search_.other_name());
  EXPECT_EQ(answer(), "3");
}

TEST_F(PositionSearchTest, AMarkerIsNeitherACheckpointNorForeign) {
  ASSERT_TRUE(search_.take(encode_position_key(marker_identity(slot_), "eu"),
                           encode_session_marker("a"), 1));
  EXPECT_FALSE(search_.has_own());
  EXPECT_EQ(search_.foreign_records(), 0u);
}

}  // namespace
}  // namespace outrider
