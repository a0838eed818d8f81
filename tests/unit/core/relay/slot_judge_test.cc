#include "core/relay/slot_judge.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

Lsn at(std::uint64_t position) { return Lsn::from_wire(position); }

const SlotIdentity kSlot{"71", "app", "orders", 3};

StoredPosition witness(std::uint64_t reserved, std::uint64_t flushed, std::uint32_t timeline = 3) {
  StoredPosition stored;
  stored.identity = kSlot;
  stored.identity.timeline = timeline;
  stored.point.lsn = at(reserved);
  stored.flushed = at(flushed);
  return stored;
}

StreamStart start(std::uint64_t confirmed, std::uint64_t wal_end, std::uint64_t restart = 1) {
  StreamStart begin;
  begin.confirmed_flush_lsn = begin.slot_confirmed_lsn = at(confirmed);
  begin.server_wal_end = at(wal_end);
  begin.slot_restart_lsn = at(restart);
  return begin;
}

std::string code_of(const Result<SlotVerdict>& verdict) {
  return verdict ? "ok" : verdict.error().code;
}

TEST(SlotJudge, ASlotThatIsWhereItMayBePasses) {
  EXPECT_EQ(code_of(judge_slot(kSlot, start(500, 900), witness(600, 550), {})), "ok");
  EXPECT_EQ(code_of(judge_slot(kSlot, start(600, 900), witness(600, 550), {})), "ok");
}

/// The slot is at 500, and the server's consistent point at 580.
StreamStart skipping() {
  StreamStart begin = start(580, 900);
  begin.skipped_from = at(500);
  return begin;
}

TEST(SlotJudge, SkippedCommitsAreAGapEvenWithinTheMargin) {
  const auto verdict = judge_slot(kSlot, skipping(), witness(600, 550), {});
  EXPECT_EQ(code_of(verdict), "COMMITS_SKIPPED");
  EXPECT_EQ(verdict.error().cause, ErrorCause::slot_lost);
  EXPECT_NE(verdict.error().message.find("between 0/226 and 0/244"), std::string::npos)
      << verdict.error().message;
  EXPECT_EQ(code_of(judge_slot(kSlot, skipping(), witness(600, 580), {})), "ok");
  EXPECT_EQ(code_of(judge_slot(kSlot, skipping(), witness(500, 500), {})), "COMMITS_SKIPPED");
}

TEST(SlotJudge, SkippedCommitsNeedNoCheckpoint) {
  EXPECT_EQ(code_of(judge_slot(kSlot, skipping(), std::nullopt, {})), "COMMITS_SKIPPED");
  EXPECT_EQ(code_of(judge_slot(kSlot, skipping(), std::nullopt, {.witness = false})),
            "COMMITS_SKIPPED");
  const SlotPolicy recreate{.on_slot_lost = OnSlotLost::recreate};
  EXPECT_TRUE(judge_slot(kSlot, skipping(), std::nullopt, recreate).value().has_gap());
}

TEST(SlotJudge, CutTransactionsAreAGapOnceForEachPromotion) {
  StreamStart cut = start(500, 900);
  cut.cut_at = at(400);
  EXPECT_EQ(code_of(judge_slot(kSlot, cut, witness(600, 550, 2), {}, at(800))), "COMMITS_SKIPPED");
  EXPECT_EQ(code_of(judge_slot(kSlot, cut, witness(600, 550, 3), {})), "ok");
}

TEST(SlotJudge, AFirstSlotIsAdopted) {
  EXPECT_TRUE(judge_slot(kSlot, start(500, 900), std::nullopt, {}).value().adopted);
  EXPECT_TRUE(judge_missing_slot(kSlot, at(900), std::nullopt, {}).value().adopted);
}

TEST(SlotJudge, ASlotThatWasOnlyPlannedIsNoUsedOne) {
  StoredPosition planned = witness(600, 500);
  planned.point.snapshot = kSnapshotPending;
  EXPECT_TRUE(judge_slot(kSlot, start(800, 900), planned, {}).value().adopted);
  EXPECT_TRUE(judge_missing_slot(kSlot, at(900), planned, {}).value().adopted);
  planned.point.snapshot = "some rows are in";
  EXPECT_EQ(code_of(judge_slot(kSlot, start(800, 900), planned, {})), "SLOT_ADVANCED");
  EXPECT_EQ(code_of(judge_missing_slot(kSlot, at(900), planned, {})), "SLOT_MISSING");
}

TEST(SlotJudge, EachDisagreementHasItsOwnVerdictAndNamesTheBounds) {
  auto advanced = judge_slot(kSlot, start(700, 900), witness(600, 550), {});
  EXPECT_EQ(code_of(advanced), "SLOT_ADVANCED");
  EXPECT_NE(advanced.error().message.find("between 0/226 and 0/2BC"), std::string::npos)
      << advanced.error().message;
  EXPECT_EQ(code_of(judge_slot(kSlot, start(700, 900, 650), witness(600, 550), {})),
            "SLOT_RECREATED");
  EXPECT_EQ(code_of(judge_slot(kSlot, start(500, 540), witness(600, 550), {})), "SERVER_RESTORED");
  EXPECT_EQ(code_of(judge_slot(kSlot, start(500, 900), witness(600, 550, 4), {})), "OLD_TIMELINE");
  auto missing = judge_missing_slot(kSlot, at(900), witness(600, 550), {});
  EXPECT_EQ(code_of(missing), "SLOT_MISSING");
  EXPECT_NE(missing.error().message.find("between 0/226 and 0/384"), std::string::npos)
      << missing.error().message;
  // A start with `recreate` would send no missed row, or take a second snapshot.
  for (const Error& error : {missing.error(), advanced.error()}) {
    EXPECT_EQ(error.hint.find("recreate"), std::string::npos) << error.hint;
    EXPECT_NE(error.hint.find("outrider repair --apply"), std::string::npos) << error.hint;
  }
  SlotIdentity other = kSlot;
  other.system_id = "99";
  EXPECT_EQ(code_of(judge_slot(other, start(500, 900), witness(600, 550), {})), "OTHER_CLUSTER");
  EXPECT_EQ(code_of(judge_missing_slot(other, at(900), witness(600, 550), {})), "OTHER_CLUSTER");
}

TEST(SlotJudge, APromotionWithItsSlotGoesOnAndIsTold) {
  auto verdict = judge_slot(kSlot, start(500, 900), witness(600, 550, 2), {});
  ASSERT_TRUE(verdict);
  ASSERT_EQ(verdict->warnings.size(), 1U);
  EXPECT_NE(verdict->warnings[0].message.find("timeline 2 -> 3"), std::string::npos);
}

TEST(SlotJudge, APromotionWithAYoungerSlotIsAGap) {
  auto verdict = judge_slot(kSlot, start(700, 900), witness(600, 550, 2), {});
  ASSERT_FALSE(verdict);
  EXPECT_NE(verdict.error().message.find("created after the promotion"), std::string::npos);
}

TEST(SlotJudge, OnlyASlotFromBeforeThePromotionMayHaveOutlivedItsCheckpoint) {
  SlotPolicy in_source;
  in_source.checkpoints_fail_over = true;
  const auto lagged = judge_slot(kSlot, start(700, 900), witness(600, 550, 2), in_source, at(700));
  ASSERT_TRUE(lagged);
  EXPECT_EQ(lagged->warnings.size(), 2U);
  EXPECT_FALSE(judge_slot(kSlot, start(701, 900), witness(600, 550, 2), in_source, at(700)));
  EXPECT_FALSE(judge_slot(kSlot, start(700, 900), witness(600, 550), in_source, at(700)));
  const auto elsewhere = judge_slot(kSlot, start(700, 900), witness(600, 550, 2), {}, at(700));
  ASSERT_FALSE(elsewhere);
  EXPECT_TRUE(elsewhere.error().events_may_be_missing);
}

TEST(SlotJudge, RecreateGoesOnAndTellsTheGap) {
  const SlotPolicy policy{true, OnSlotLost::recreate};
  EXPECT_EQ(judge_missing_slot(kSlot, at(900), witness(600, 550), policy)->warnings.size(), 1U);
  EXPECT_EQ(judge_slot(kSlot, start(700, 900), witness(600, 550), policy)->warnings.size(), 1U);
}

TEST(SlotJudge, AMissingSlotIsMadeUnaskedOnlyWhereNothingIsStored) {
  const SlotPolicy forbidden{true, OnSlotLost::stop, false};
  auto first = judge_missing_slot(kSlot, at(900), std::nullopt, forbidden);
  ASSERT_FALSE(first);
  EXPECT_EQ(first.error().kind, ErrorKind::configuration);
  EXPECT_EQ(code_of(judge_missing_slot(kSlot, at(900), witness(600, 550), forbidden)),
            "SLOT_MISSING");
  const SlotPolicy recreate{true, OnSlotLost::recreate, false};
  EXPECT_TRUE(judge_missing_slot(kSlot, at(900), witness(600, 550), recreate));
}

TEST(SlotJudge, WithoutAWitnessAMissingSlotIsNeverMade) {
  const SlotPolicy policy{false, OnSlotLost::recreate};
  EXPECT_EQ(code_of(judge_missing_slot(kSlot, at(900), std::nullopt, policy)), "SLOT_MISSING");
  EXPECT_EQ(code_of(judge_slot(kSlot, start(700, 900), std::nullopt, policy)), "ok");
}

}  // namespace
}  // namespace outrider
