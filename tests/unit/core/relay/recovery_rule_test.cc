#include "core/relay/recovery_rule.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/checkpoint/recovery_progress.h"

namespace outrider {
namespace {

class RecoveryRuleTest : public ::testing::Test {
 protected:
  /// The checkpoint is at 500, behind an event at 400, and the slot has moved on to 900.
  RecoveryRuleTest() {
    facts_.identity = stored_.identity = {"1", "shop", "outrider", 1};
    facts_.start.slot_confirmed_lsn = facts_.start.server_wal_end = wal(900);
    facts_.receipts_position = stored_.flushed = stored_.point.lsn = wal(500);
    stored_.point.history = {HistoryMark::Kind::commit, wal(400)};
    stored_.exactly_once = true;
  }

  static Lsn wal(std::uint64_t offset) { return Lsn::from_wire(offset); }
  static MonoTime second(int count) { return MonoTime(std::chrono::seconds(count)); }

  Result<RecoveryRule::Decision> decide(int at = 0) {
    facts_.checkpoint = stored_;
    return rule_.decide(facts_, second(at));
  }

  RecoveryRule rule_{SlotPolicy(), true};
  RecoveryRule::Facts facts_;
  StoredPosition stored_;
};

TEST_F(RecoveryRuleTest, ReceiptsUpToTheLastEventSuffice) {
  facts_.receipts_position = wal(401);
  EXPECT_EQ(decide()->until, wal(900));
  EXPECT_EQ(decide()->gap_from, wal(500));
}

TEST_F(RecoveryRuleTest, AnEventWithoutAReceiptIsAwaitedAndThenStops) {
  facts_.receipts_position = wal(400);
  EXPECT_EQ(decide().error().kind, ErrorKind::transient);
  EXPECT_EQ(decide(8).error().kind, ErrorKind::fatal);
}

TEST_F(RecoveryRuleTest, ACheckpointWithoutHostsHealsOnlyIfAPersonAsks) {
  facts_.identity.hosts = {"db:5432"};
  const auto refused = decide();
  ASSERT_FALSE(refused);
  EXPECT_THAT(describe(refused.error()), ::testing::HasSubstr("may be a copy"));
  EXPECT_EQ(RecoveryRule({.insists = true}, true).decide(facts_, second(0))->until, wal(900));
  stored_.identity.hosts = facts_.identity.hosts;
  EXPECT_EQ(decide()->until, wal(900));
}

TEST_F(RecoveryRuleTest, APartlyCommittedTransactionIsNotAccountedFor) {
  stored_.point.partial_commit_lsn = wal(500);
  stored_.point.partial_rows = 3;
  EXPECT_FALSE(decide());
}

TEST_F(RecoveryRuleTest, SentRowsThatTheSlotHasPassedWithoutReceiptsAreHeld) {
  facts_.receipts_position = wal(300);
  facts_.start.slot_confirmed_lsn = wal(450);
  EXPECT_TRUE(decide()->holds_rows);
  EXPECT_FALSE(decide()->until.is_valid());
}

TEST_F(RecoveryRuleTest, ARecoveryKeepsItsEndWhenARestartTakesTheSlotBack) {
  stored_.flushed = stored_.point.lsn = wal(800);
  stored_.point.snapshot = RecoveryProgress{wal(500)}.encode();
  facts_.start.slot_confirmed_lsn = wal(450);
  EXPECT_EQ(decide()->until, wal(800));
}

TEST_F(RecoveryRuleTest, LateRowsNeverTakeTheCheckpointBack) {
  facts_.has_late_rows = true;
  facts_.start.slot_confirmed_lsn = wal(450);
  EXPECT_EQ(decide()->until, wal(500));
  facts_.receipts_position = wal(450);
  EXPECT_FALSE(decide()->until.is_valid());
}

TEST_F(RecoveryRuleTest, AnUnfinishedSnapshotStops) {
  stored_.point.snapshot = "{}";
  EXPECT_THAT(decide().error().message, ::testing::HasSubstr("the snapshot is not finished"));
}

TEST_F(RecoveryRuleTest, ARefusalIsForeseenWithoutASlot) {
  facts_.checkpoint = stored_;
  EXPECT_TRUE(rule_.foresee(facts_, second(0)));
  facts_.obstacle = "rows are gone";
  EXPECT_THAT(rule_.foresee(facts_, second(0)).error().message,
              ::testing::HasSubstr("rows are gone"));
  facts_.checkpoint.reset();
  EXPECT_EQ(rule_.foresee(facts_, second(0)).error().cause, ErrorCause::slot_lost);
  facts_.receipts_position = Lsn();
  EXPECT_TRUE(rule_.foresee(facts_, second(0))) << "nothing tells of an earlier slot";
}

TEST_F(RecoveryRuleTest, ARunWithoutReceiptsIsForeseen) {
  facts_.receipts_position = wal(450);
  facts_.checkpoint = stored_;
  EXPECT_THAT(rule_.foreseen_obstacle(facts_), ::testing::HasSubstr("no receipts from before"));
  facts_.checkpoint->receipts_from = wal(100);
  EXPECT_EQ(rule_.foreseen_obstacle(facts_), "");
}

TEST_F(RecoveryRuleTest, AStandbyDefersFromTheEndOfAnOutage) {
  const Error down = caused_by(ErrorCause::unreachable, transient("down"));
  EXPECT_FALSE(rule_.may_replace_slot(down, false, false, second(0)));
  EXPECT_FALSE(rule_.may_replace_slot(down, false, false, second(3'600)));
  EXPECT_FALSE(rule_.may_replace_slot({}, false, true, second(3'601)));
  EXPECT_TRUE(rule_.may_replace_slot({}, false, true, second(3'605)));
}

TEST_F(RecoveryRuleTest, AStuckEventDoesNotPreventANewSlotForGood) {
  EXPECT_FALSE(rule_.may_replace_slot(transient("503"), true, false, second(0)));
  EXPECT_TRUE(rule_.may_replace_slot(transient("503"), true, false, second(600)));
}

TEST(RecoveryProgressTest, OnlyItsOwnTextIsRead) {
  const RecoveryProgress progress{Lsn::from_wire(7), WallTime(std::chrono::seconds(9)), "1:-2,3:4,",
                                  "public.\"an outbox\""};
  EXPECT_EQ(RecoveryProgress::decode(progress.encode()), progress);
  for (const char* text : {"", "pending", "recovery 0/7 0", "recovery 0/7 0 1:2 t",
                           "recovery 0/7 0 1:x, t", "recovery x 0  "}) {
    EXPECT_FALSE(RecoveryProgress::decode(text)) << text;
  }
}

}  // namespace
}  // namespace outrider
