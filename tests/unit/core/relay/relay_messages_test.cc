// Logical messages as rows of the core: their place between rows, their position, annotations.
#include <gmock/gmock.h>

#include "support/cpp/relay_fixture.h"

namespace outrider {
namespace {

using testing::at;
using ::testing::Contains;
using ::testing::Not;

class RelayMessagesTest : public testing::RelayFixture {
 protected:
  void queue_message(bool transactional, std::uint64_t end, const char* prefix,
                     const char* content) {
    source_.changes.push_back(LogicalMessage{transactional, at(end), prefix, content});
  }
  void acknowledge(std::uint64_t sequence) { sink_.reports.push_back(Delivered{sequence}); }
};

TEST_F(RelayMessagesTest, ATransactionalMessageIsARowOfItsTransaction) {
  source_.changes.push_back(Begin{1, at(200), now_.wall});
  queue_row("a");
  queue_message(true, 190, "events", "b");
  queue_message(true, 190, "noise", "x");
  queue_row("c");
  source_.changes.push_back(Commit{at(200), at(210)});
  settle();
  EXPECT_THAT(trace_, ::testing::ElementsAre("open -", "produce 1 a", "produce 2 b", "produce 3 c",
                                             "status 0/64"));
  EXPECT_EQ(relay_->counters().messages, 1U);
  acknowledge(1);
  acknowledge(3);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(100));
  acknowledge(2);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(210));
}

TEST_F(RelayMessagesTest, AForeignMessageOutsideATransactionMovesNothing) {
  queue_transaction(200, {"a"});
  queue_message(false, 300, "noise", "x");
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(100));
  acknowledge(1);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(210));
}

TEST_F(RelayMessagesTest, ANonTransactionalEventConfirmsNoRowThatIsNotAcknowledged) {
  queue_transaction(200, {"a"});
  queue_message(false, 300, "events", "m");
  settle();
  EXPECT_THAT(trace_, Contains("produce 2 m"));
  acknowledge(2);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(100));
  acknowledge(1);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(300)) << "the end of its record";
}

TEST_F(RelayMessagesTest, AMessageIsMappedOnce) {
  queue_message(false, 300, "events", "m");
  queue_message(false, 400, "noise", "x");
  source_.changes.push_back(Begin{1, at(500), now_.wall});
  queue_message(true, 490, "events", "n");
  source_.changes.push_back(Commit{at(500), at(510)});
  settle();
  EXPECT_THAT(trace_, Contains("produce 2 n"));
  EXPECT_EQ(mapper_.messages_mapped, 3);
}

TEST_F(RelayMessagesTest, ATransactionThatCommitsWhereAMessageEndsIsAnotherOne) {
  queue_message(false, 300, "events", "m");
  queue_transaction(300, {"a"});
  settle();
  EXPECT_THAT(trace_, Contains("produce 1 m"));
  EXPECT_THAT(trace_, Contains("produce 2 a"));
  acknowledge(1);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(300));
  acknowledge(2);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(310));
}

TEST_F(RelayMessagesTest, ANonTransactionalEventWaitsForTheSinkAndGoesOnce) {
  sink_.busy = true;
  queue_message(false, 300, "events", "m");
  queue_transaction(300, {"a"});
  settle();
  EXPECT_EQ(relay_->phase(), Phase::paused);
  EXPECT_EQ(relay_->pending_records(), 1U);
  sink_.busy = false;
  sink_.acknowledge_at_once = true;
  settle();
  EXPECT_EQ(std::count(trace_.begin(), trace_.end(), "produce 1 m"), 1);
  EXPECT_EQ(relay_->confirmed_lsn(), at(310));
}

TEST_F(RelayMessagesTest, WhatIsSentAgainAfterALostLinkIsLeftOut) {
  queue_message(false, 300, "events", "m");
  queue_transaction(300, {"a"});
  source_.on_open = [this] {
    source_.changes.clear();
    queue_message(false, 300, "events", "m");
    queue_transaction(300, {"a"});
    queue_transaction(400, {"b"});
  };
  settle();
  source_.next_error = Error{ErrorKind::transient, "lost", "", ""};
  source_.changes.push_back(Keepalive{at(100), false});
  for (int i = 0; i < 50; ++i) {
    turn();
  }
  EXPECT_EQ(std::count(trace_.begin(), trace_.end(), "produce 1 m"), 1);
  EXPECT_EQ(std::count(trace_.begin(), trace_.end(), "produce 2 a"), 1);
  EXPECT_THAT(trace_, Contains("produce 3 b"));
}

TEST_F(RelayMessagesTest, AnAnnotationIsForTheLaterEventsOfItsTransaction) {
  source_.changes.push_back(Begin{1, at(200), now_.wall});
  queue_row("a");
  settle();
  EXPECT_EQ(sink_.headers, "");
  queue_message(true, 190, "headers", "x");
  queue_row("b");
  settle();
  EXPECT_EQ(sink_.headers, "note=x ");
  queue_message(true, 190, "events", "c");
  settle();
  EXPECT_EQ(sink_.headers, "note=x ");
  source_.changes.push_back(Commit{at(200), at(210)});
  queue_transaction(300, {"d"});
  settle();
  EXPECT_THAT(trace_, Contains("produce 4 d"));
  EXPECT_EQ(sink_.headers, "");
}

TEST_F(RelayMessagesTest, AMessageThatCannotBeMappedBecomesADeadLetterWithItsBytes) {
  with_place_ = true;
  RelayOptions options;
  options.slot.witness = false;
  make(options);
  source_.changes.push_back(Begin{1, at(200), now_.wall});
  queue_message(true, 190, "events", "poison");
  queue_row("a");
  source_.changes.push_back(Commit{at(200), at(210)});
  queue_message(false, 300, "events", "poison");
  sink_.acknowledge_at_once = true;
  settle();
  EXPECT_THAT(trace_, Contains("store 1 raw"));
  EXPECT_THAT(trace_, Contains("produce 2 a"));
  EXPECT_THAT(trace_, Contains("store 3 raw"));
  EXPECT_EQ(relay_->confirmed_lsn(), at(300));
  EXPECT_THAT(trace_, Not(Contains("stop poison")));
}

TEST_F(RelayMessagesTest, AMessageWithoutAPositionHurtsNobody) {
  queue_message(false, 0, "events", "m");
  queue_transaction(200, {"a"});
  sink_.acknowledge_at_once = true;
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(210));
}

}  // namespace
}  // namespace outrider
