#include "service/admin/event_fate.h"

#include <gtest/gtest.h>

#include <vector>

#include "postgres/dead_letters/discards.h"
#include "service/admin/event_answer.h"

namespace outrider {
namespace {

using Discarded = EventFacts::Discarded;
using Letter = EventFacts::Letter;
using Lookup = EventFacts::Record;
using Progress = EventFacts::Progress;
using Receipt = EventFacts::Receipt;

constexpr EventFacts kReceipted{.progress = Progress::passed,
                                .receipt = Receipt::settled,
                                .letter = Letter::none,
                                .discarded = Discarded::no};

template <typename Fact>
EventFacts changed(EventFacts facts, Fact EventFacts::*member, Fact value) {
  facts.*member = value;
  return facts;
}

template <typename Fact>
void vary(std::vector<EventFacts>& all, Fact EventFacts::*member, Fact last) {
  for (const EventFacts& each : std::vector(all)) {
    for (int value = 1; value <= static_cast<int>(last); ++value) {
      all.push_back(changed(each, member, static_cast<Fact>(value)));
    }
  }
}

std::vector<EventFacts> all_facts() {
  std::vector<EventFacts> all(1);
  vary(all, &EventFacts::is_filtered, true);
  vary(all, &EventFacts::progress, Progress::no_slot);
  vary(all, &EventFacts::receipt, Receipt::settled);
  vary(all, &EventFacts::letter, Letter::stored);
  vary(all, &EventFacts::discarded, Discarded::resent);
  vary(all, &EventFacts::record, Lookup::unmappable);
  vary(all, &EventFacts::stage, EventStage::filtered);
  return all;
}

TEST(EventFate, NothingIsDeliveredWithoutProofOrMissedDespiteATrace) {
  for (const EventFacts& facts : all_facts()) {
    const Fate fate = fate_of(facts);
    const bool was_seen = facts.record == Lookup::found || facts.stage == EventStage::delivered ||
                          facts.discarded == Discarded::resent;
    const bool is_implied = facts.receipt == Receipt::settled && facts.letter == Letter::none &&
                            facts.discarded == Discarded::no;
    ASSERT_TRUE(is_delivered(fate) ? was_seen || is_implied : !was_seen);
    ASSERT_EQ(is_delivered(fate), std::string(state_of(fate)) == event_state::kDelivered);
    if (fate == Fate::missed || fate == Fate::absent) {
      ASSERT_NE(facts.receipt, Receipt::settled);
      ASSERT_NE(facts.letter, Letter::stored);
      ASSERT_NE(facts.discarded, Discarded::yes);
    }
  }
}

TEST(EventFate, AReceiptCountsOnlyIfTheLettersAndTheDiscardsWereRead) {
  const auto with = [](auto member, auto value) {
    return fate_of(changed(kReceipted, member, value));
  };
  EXPECT_EQ(fate_of(kReceipted), Fate::receipted);
  EXPECT_EQ(with(&EventFacts::letter, Letter::unread), Fate::receipt_alone);
  EXPECT_EQ(with(&EventFacts::discarded, Discarded::unread), Fate::receipt_alone);
  EXPECT_EQ(with(&EventFacts::letter, Letter::stored), Fate::dead_letter);
  EXPECT_EQ(with(&EventFacts::discarded, Discarded::yes), Fate::discarded);
  EXPECT_EQ(with(&EventFacts::discarded, Discarded::perhaps), Fate::perhaps_discarded);
}

TEST(EventFate, AChangeOfRouteOrFilterDoesNotUndoADelivery) {
  EXPECT_EQ(fate_of(changed(kReceipted, &EventFacts::record, Lookup::absent)), Fate::receipted);
  EXPECT_EQ(fate_of(changed(kReceipted, &EventFacts::record, Lookup::unmappable)), Fate::receipted);
  EXPECT_EQ(fate_of(changed(kReceipted, &EventFacts::is_filtered, true)), Fate::receipted);
}

TEST(EventFate, WhatTheRelayRemembersOfALetterMayBeOutdated) {
  EXPECT_EQ(fate_of({.stage = EventStage::dead_letter}), Fate::letter_unread);
  EXPECT_EQ(fate_of({.letter = Letter::none, .stage = EventStage::dead_letter}), Fate::letter_gone);
  EXPECT_EQ(fate_of(changed(kReceipted, &EventFacts::stage, EventStage::dead_letter)),
            Fate::receipted);
  EXPECT_EQ(fate_of({.letter = Letter::stored, .stage = EventStage::sent}), Fate::unacknowledged);
}

TEST(EventFate, ARowWithoutAReceiptIsMissedOnlyBehindTheSlotAndTheReceipts) {
  EXPECT_EQ(fate_of({.progress = Progress::passed, .receipt = Receipt::none}), Fate::missed);
  EXPECT_EQ(fate_of({.progress = Progress::passed, .receipt = Receipt::stale}), Fate::passed);
  EXPECT_EQ(fate_of({.progress = Progress::pending, .receipt = Receipt::none}), Fate::unconfirmed);
  EXPECT_EQ(fate_of({.progress = Progress::pending, .record = Lookup::absent}), Fate::backlog);
  EXPECT_EQ(fate_of({.progress = Progress::marked}), Fate::passed);
}

TEST(EventFate, ADiscardConcernsItsOwnTableAndNoNewerRow) {
  const Discard discard{"public.a", "1", 100'000};
  EXPECT_EQ(discard_fact(discard, "public.a", kUnknownTime), Discarded::yes);
  EXPECT_EQ(discard_fact(discard, "public.a", 100'000 + kClockSkewMs), Discarded::yes);
  EXPECT_EQ(discard_fact(discard, "public.a", 200'000), Discarded::perhaps);
  EXPECT_EQ(discard_fact(discard, "public.b", 0), Discarded::no);
  EXPECT_EQ(discard_fact({"public.renamed", "1", 100'000, false}, "public.b", 0),
            Discarded::perhaps);
  const Discard resent{"public.a", "1", 100'000, true, true};
  EXPECT_EQ(discard_fact(resent, "public.a", 0), Discarded::resent);
  EXPECT_EQ(discard_fact(resent, "public.a", 200'000), Discarded::no);
}

TEST(EventFate, AFollowerThatAReleaseHasRefusedIsADeadLetter) {
  EventAnswer answer;
  answer.add_letter(DeadLetterReason::key_parked, 0);
  EXPECT_EQ(fate_of(answer.facts), Fate::key_parked);
  answer.add_letter(DeadLetterReason::key_parked, 1);
  EXPECT_EQ(fate_of(answer.facts), Fate::dead_letter);
}

}  // namespace
}  // namespace outrider
