#include "core/relay/recent_events.h"

#include <gtest/gtest.h>

#include "core/relay/dead_letter_retry.h"

namespace outrider {
namespace {

class RecentEventsTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kLimit = 100'000;
  static constexpr std::uint64_t kRetry = DeadLetterRetry::kSequenceBit | 1;
  using Stages = std::vector<EventStage>;

  static WallTime at(std::uint64_t second) { return WallTime(std::chrono::seconds(second)); }
  static void deliver(EventJournal& journal, std::uint64_t sequence, const std::string& id) {
    journal.note(sequence, EventStage::sent, {"t", id, "made", "key"}, "topic", at(sequence));
    journal.settled(sequence, {}, at(sequence));
  }
  void note(std::uint64_t sequence, EventStage stage, const char* id, const char* table = "t") {
    journal_.note(sequence, stage, {table, id, "made", "key"}, "topic", at(1));
  }
  Stages stages(std::string_view id) const {
    Stages all;
    for (const RecentEvent& event : journal_.find(id)) all.push_back(event.stage);
    return all;
  }

  RecentEvents events_{kLimit};
  EventJournal& journal_ = events_.open("orders", at(0));
};

TEST_F(RecentEventsTest, AnAbortedTransactionLeavesNeitherADeliveryNorItsOffset) {
  note(1, EventStage::sent, "a");
  journal_.accepted(1, {2, 10});
  journal_.producer_lost();
  journal_.rejoined([](std::uint64_t) { return true; }, false, at(2));
  EXPECT_EQ(stages("a"), Stages{EventStage::lost});
  note(1, EventStage::sent, "a");
  journal_.accepted(1, {2, 12});
  journal_.settled(1, {}, at(3));
  ASSERT_EQ(stages("a"), Stages{EventStage::delivered});
  EXPECT_EQ(journal_.find("a")[0].place.offset, 12);
}

TEST_F(RecentEventsTest, AKeysEventsKeepTheOrderInWhichTheyWereRead) {
  note(1, EventStage::sent, "a");
  journal_.filtered({"t", "b", "draft", "key"}, at(1));
  journal_.note(2, EventStage::sent, {"t", "x", "made", "other"}, "topic", at(1));
  deliver(journal_, 3, "c");
  note(1, EventStage::refused, "a");
  journal_.settled(1, {}, at(9));
  std::string ids;
  for (const RecentEvent& event : journal_.find_key("key")) ids += event.id;
  EXPECT_EQ(ids, "abc");
  EXPECT_TRUE(journal_.find_key("ke").empty());
}

TEST_F(RecentEventsTest, ACommitWhoseAnswerWasLostCountsOnceTheCheckpointProvesIt) {
  note(1, EventStage::sent, "a");
  note(2, EventStage::sent, "b");
  note(3, EventStage::held, "c");
  journal_.accepted(1, {2, 10});
  journal_.producer_lost();
  journal_.rejoined([](std::uint64_t sequence) { return sequence == 2; }, true, at(2));
  ASSERT_EQ(stages("a"), Stages{EventStage::delivered});
  EXPECT_EQ(journal_.find("a")[0].place.offset, 10);
  EXPECT_EQ(stages("b"), Stages{EventStage::lost});
  EXPECT_EQ(stages("c"), Stages{});
}

TEST_F(RecentEventsTest, WhatAnotherRelayTookOverIsForgotten) {
  note(1, EventStage::sent, "a");
  journal_.rejoined([](std::uint64_t) { return false; }, false, at(2));
  EXPECT_FALSE(journal_.oldest_unsettled());
  EXPECT_EQ(journal_.complete_since(), at(1));
}

TEST_F(RecentEventsTest, ANewRunKeepsDeliveriesAndReusesSequences) {
  deliver(journal_, 1, "a");
  note(2, EventStage::sent, "b");
  journal_.begin_run();
  deliver(journal_, 1, "a");
  EXPECT_EQ(stages("a"), Stages(2, EventStage::delivered));
  EXPECT_EQ(stages("b"), Stages{});
}

TEST_F(RecentEventsTest, OnlyASuccessfulRetryOfTheSameTableReplacesADeadLetter) {
  note(1, EventStage::refused, "a");
  journal_.settled(1, {}, at(1));
  note(kRetry, EventStage::sent, "a");
  journal_.producer_lost();
  note(2, EventStage::held, "a", "other");
  EXPECT_EQ(stages("a"), (Stages{EventStage::dead_letter, EventStage::held}));
  note(kRetry + 1, EventStage::sent, "a");
  journal_.settled(kRetry + 1, {}, at(2));
  EXPECT_EQ(stages("a"), (Stages{EventStage::delivered, EventStage::held}));
}

TEST_F(RecentEventsTest, ABusyPipelineForgetsItsOwnEventsFirst) {
  deliver(journal_, 1, "quiet");
  EventJournal& busy = events_.open("busy", at(0));
  for (std::uint64_t i = 1; i <= 10'000; ++i) deliver(busy, i, std::to_string(i));
  EXPECT_EQ(stages("quiet"), Stages{EventStage::delivered});
  const auto forgotten = (busy.complete_since() - at(0)) / std::chrono::seconds(1);
  EXPECT_GT(forgotten, 0);
  EXPECT_TRUE(busy.find(std::to_string(forgotten)).empty());
  EXPECT_EQ(busy.find(std::to_string(forgotten + 1)).size(), 1U);
  events_.close("busy");
  events_.close("orders");
  EXPECT_EQ(events_.bytes(), 0U);
}

TEST_F(RecentEventsTest, TheLimitHoldsForManyPipelinesAndLongIds) {
  for (std::uint64_t i = 0; i < 2'000; ++i) {
    deliver(events_.open(std::to_string(i % 200), at(0)), i / 200, std::string(i, 'x'));
    ASSERT_LE(events_.bytes(), kLimit);
  }
  EXPECT_EQ(events_.last_number(), 2'000U);
}

TEST_F(RecentEventsTest, ACutIdIsNotTakenForAnother) {
  deliver(journal_, 1, std::string(300, 'x'));
  EXPECT_EQ(stages(std::string(EventJournal::kTextBytesMax, 'x')), Stages{});
}

TEST_F(RecentEventsTest, OfferingAHeldRowAgainTakesNoMemory) {
  note(1, EventStage::held, "a");
  const std::size_t bytes = events_.bytes();
  for (int i = 0; i < 1'000; ++i) note(1, i % 2 == 0 ? EventStage::sent : EventStage::held, "a");
  EXPECT_EQ(events_.bytes(), bytes);
}

}  // namespace
}  // namespace outrider
