#include "sinks/kafka/checkpoints/position_search.h"

#include <gtest/gtest.h>

#include "outrider/checkpoint/position_record.h"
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

TEST_F(PositionSearchTest, ThePreviousCheckpointHasTheSecondHighestOffset) {
  put("eu", 9);
  put("eu", 9);
  put("", 8);
  EXPECT_FALSE(search_.previous(0));
  put("eu", 3);
  put("eu", 7);
  put("eu", 5);
  EXPECT_EQ(search_.previous(7).value_or(StoredPosition{}).writer, "7");
  EXPECT_FALSE(search_.previous(8));
  put("eu", 10, "2");
  EXPECT_EQ(search_.previous(0).value_or(StoredPosition{}).writer, "9");
  put("eu", 11);
  EXPECT_FALSE(search_.previous(0)) << "it is another server's";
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
  ASSERT_TRUE(search_.take(encode_position_key(marker_identity(slot_), "eu"), kSessionMarker, 1));
  EXPECT_FALSE(search_.has_own());
  EXPECT_EQ(search_.foreign_records(), 0u);
}

}  // namespace
}  // namespace outrider
