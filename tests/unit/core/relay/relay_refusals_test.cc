// What becomes of refused rows: isolation, dead letters, parked keys, topic faults, retries.
#include <gmock/gmock.h>

#include "support/cpp/relay_fixture.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;
using testing::at;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

class RelayRefusalsTest : public testing::RelayFixture {
 protected:
  RelayRefusalsTest() {
    with_place_ = true;
    remake(RelayOptions{});
  }

  void remake(RelayOptions options) {
    options.slot.witness = false;
    make(options);
  }

  long count(const std::string& line) const {
    return std::count(trace_.begin(), trace_.end(), line);
  }

  /// Queue the same transaction at each open, as a server would from its flushed position.
  void server_has(std::uint64_t commit, std::initializer_list<const char*> keys) {
    const std::vector<const char*> copy(keys);
    source_.on_open = [this, commit, copy] {
      source_.changes.clear();
      source_.changes.push_back(Begin{1, at(commit), now_.wall});
      for (const char* key : copy) {
        queue_row(key);
      }
      source_.changes.push_back(Commit{at(commit), at(commit + 10)});
    };
  }

  StoredLetter letter(std::int64_t number, const std::string& key, bool parked) {
    StoredLetter stored;
    stored.number = number;
    stored.mapped = true;
    stored.topic = "t";
    stored.key = key;
    stored.event_id = key;
    if (parked) stored.parked_key = key;
    return stored;
  }
};

TEST_F(RelayRefusalsTest, ADeadLetterLostWithItsProducerIsNotBlamedForTheNextRefusal) {
  RelayOptions options;
  options.dead_letters.topic = "dead";
  options.dead_letters.on_poison = OnPoison::dead_letter;
  options.dead_letters.on_topic_error = OnTopicError::dead_letter;
  with_place_ = false;
  remake(options);
  server_has(200, {"a"});
  const SinkLost lost{Error{ErrorKind::transient, "lost", "", ""}};
  const auto refuse = [&] {
    const Rejection denied{{ErrorKind::configuration, "denied", "", ""},
                           RejectReason::not_authorised};
    sink_.reports = {Refused{1, denied, "a", "t"}, lost};
    settle();
  };
  settle();
  refuse();  // In a batch,
  refuse();  // and alone.
  ASSERT_EQ(count("letter a not_authorised"), 1);
  for (int second = 0; second < 11; ++second) {  // Until the topic is tried again.
    turn(milliseconds(1'000));
  }
  sink_.reports = {lost};
  settle();
  refuse();
  ASSERT_FALSE(relay_->stop_error()) << relay_->stop_error()->message;
  EXPECT_EQ(count("letter a not_authorised"), 2);
  sink_.reports = {Delivered{1}};
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(210));
}

TEST_F(RelayRefusalsTest, ABatchThatIsRefusedGoesAgainRowByRowAndOnlyTheCulpritLeaves) {
  server_has(200, {"a", "b", "c", "d"});
  settle();  // All four are under way.
  const Rejection fault{{ErrorKind::poison, "too large", "", ""}, RejectReason::too_large};
  sink_.reports.push_back(Delivered{1});
  sink_.reports.push_back(Refused{2, fault, "b", "t"});
  sink_.reports.push_back(Refused{3, fault, "c", "t"});
  sink_.reports.push_back(SinkLost{Error{ErrorKind::transient, "refused", "", ""}});
  sink_.refuse_key = "c";
  sink_.acknowledge_at_once = true;
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("isolate 2"));
  EXPECT_EQ(count("produce 1 a"), 1) << "an acknowledged neighbour is not sent again";
  EXPECT_EQ(count("produce 2 b"), 2);
  EXPECT_EQ(count("produce 3 c"), 2) << "once in the batch, once alone";
  EXPECT_THAT(trace_, Contains("letter c too_large"));
  EXPECT_EQ(count("letter a too_large") + count("letter b too_large"), 0);
  EXPECT_THAT(trace_, Contains("status 0/D2"));
  EXPECT_FALSE(relay_->stop_error());
}

TEST_F(RelayRefusalsTest, ThePositionWaitsUntilTheDeadLetterIsDurable) {
  place_.durable_at_once = false;
  sink_.acknowledge_at_once = true;
  queue_transaction(200, {"a", "poison", "b"});
  settle();
  EXPECT_THAT(trace_, Contains("store 2 raw"));
  EXPECT_THAT(trace_, Contains("produce 3 b")) << "the rest of the key goes on";
  EXPECT_THAT(trace_, Not(Contains("status 0/D2")));
  place_.stored.push_back(2);
  settle();
  EXPECT_THAT(trace_, Contains("status 0/D2"));
}

TEST_F(RelayRefusalsTest, ARowThatCannotBeDecodedIsNotStoredAsTheRowBeforeIt) {
  sink_.acknowledge_at_once = true;
  source_.changes.push_back(Begin{1, at(200), now_.wall});
  queue_row("a");
  settle();
  for (const char* bytes : {"what the plugin wrote", ""}) {
    source_.bytes_at_fault = bytes;
    source_.next_error = Error{ErrorKind::poison, "makes no sense", "", ""};
    settle();
  }
  queue_row("b");
  source_.changes.push_back(Commit{at(200), at(210)});
  settle();
  EXPECT_THAT(trace_, Contains("store 2 raw"));
  EXPECT_THAT(trace_, Contains("store 3 raw"));
  EXPECT_EQ(count("produce 1 a"), 1);
  EXPECT_EQ(count("produce 4 b"), 1);
  EXPECT_THAT(trace_, Contains("status 0/D2"));
}

TEST_F(RelayRefusalsTest, LaterRowsOfAParkedKeyFollowItAndOthersDoNot) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  remake(options);
  sink_.acknowledge_at_once = true;
  sink_.refuse_key = "a";
  server_has(200, {"a", "b", "a"});
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("letter a too_large"));
  EXPECT_THAT(trace_, Contains("letter a key_parked"));
  EXPECT_GE(count("produce 2 b"), 1);
  EXPECT_EQ(count("produce 3 a"), 1) << "only before the verdict";
  EXPECT_EQ(relay_->parked_keys(), 1U);
}

TEST_F(RelayRefusalsTest, KeysThatWereParkedBeforeTheStartFollowFromTheirFirstRowOn) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  place_.parked = {{"a", RowPlace{at(200), 1}, "t"}};
  remake(options);
  sink_.acknowledge_at_once = true;
  queue_transaction(200, {"a", "a", "a"});
  settle();
  EXPECT_EQ(count("produce 1 a"), 1) << "what lies before the parked row was sent and is sent";
  EXPECT_EQ(count("store 3 record"), 1);
}

TEST_F(RelayRefusalsTest, NoRowIsPulledBeforeTheParkedKeysAreKnown) {
  place_.is_ready = false;
  sink_.acknowledge_at_once = true;
  queue_transaction(200, {"a"});
  settle();
  EXPECT_THAT(trace_, Not(Contains("produce 1 a")));
  place_.is_ready = true;
  settle();
  EXPECT_THAT(trace_, Contains("produce 1 a"));
}

TEST_F(RelayRefusalsTest, TheBreakerHoldsRowsWhenTooManyLeave) {
  RelayOptions options;
  options.dead_letters.on_poison = OnPoison::dead_letter;
  options.dead_letters.burst = 2;
  options.dead_letters.per_minute = 60;
  remake(options);
  queue_transaction(200, {"poison", "poison", "poison"});
  settle();
  EXPECT_EQ(count("letter poison unroutable"), 2);
  EXPECT_THAT(describe(relay_->trouble()), ::testing::HasSubstr("dead_letters.burst"));
  turn(milliseconds(1'100));
  settle();
  EXPECT_EQ(count("letter poison unroutable"), 3);
  EXPECT_FALSE(relay_->trouble());
}

TEST_F(RelayRefusalsTest, AForbiddenTopicIsWaitedForAndBurnsNothing) {
  sink_.acknowledge_at_once = true;
  sink_.refusal = {
      {ErrorKind::configuration, "not allowed", "grant it", "TOPIC_AUTHORIZATION_FAILED"},
      RejectReason::not_authorised};
  sink_.refuse_key = "a";
  server_has(200, {"a"});
  settle();
  settle();
  EXPECT_FALSE(relay_->stop_error());
  EXPECT_THAT(describe(relay_->trouble()), ::testing::HasSubstr("not allowed"));
  EXPECT_EQ(relay_->counters().dead_letters, 0U);
  sink_.refuse_key.clear();
  for (int i = 0; i < 10; ++i) {
    turn(milliseconds(4'000));
    settle();
  }
  EXPECT_THAT(trace_, Contains("status 0/D2"));
  EXPECT_FALSE(relay_->trouble());
}

TEST_F(RelayRefusalsTest, AMissingTopicIsADeadLetterOnlyWhereThatIsThePolicy) {
  RelayOptions options;
  options.dead_letters.on_topic_error = OnTopicError::dead_letter;
  remake(options);
  sink_.produce_error = Error{ErrorKind::configuration, "does not exist", "make it", ""};
  queue_transaction(200, {"a"});
  settle();
  EXPECT_THAT(trace_, Contains("letter a topic_missing"));
  EXPECT_THAT(trace_, Contains("status 0/D2"));
}

class UnroutableKeyTest : public RelayRefusalsTest {
 protected:
  UnroutableKeyTest() {
    sink_.acknowledge_at_once = true;
    sink_.refuse_key = "x";
    sink_.refusal = {{ErrorKind::configuration, "no queue", "bind one", "NO_ROUTE"},
                     RejectReason::other,
                     FaultScope::route};
    sink_.names_refusals = true;
    options_.dead_letters.on_poison = OnPoison::dead_letter;
    options_.dead_letters.on_topic_error = OnTopicError::dead_letter;
    options_.dead_letters.automatic_retry = AutomaticRetry::off;
  }

  RelayOptions options_;
};

TEST_F(UnroutableKeyTest, TakesOnlyItsOwnRowsAndCostsOneReplay) {
  remake(options_);
  server_has(200, {"x", "a", "x", "b", "x"});
  settle();
  EXPECT_EQ(count("letter x topic_missing"), 3);
  EXPECT_EQ(relay_->counters().dead_letters, 3U);
  EXPECT_EQ(sink_.written.size(), 2U);
  EXPECT_EQ(count("restart"), 1);
  EXPECT_THAT(trace_, Contains("status 0/D2"));
}

TEST_F(UnroutableKeyTest, BecomesADeadLetterAlsoAfterALongReplay) {
  remake(options_);
  server_has(200, {"x"});
  while (count("produce 1 x") == 0) turn();
  relay_->pause();
  for (int second = 0; second < 20; ++second) turn(milliseconds(1'000));
  relay_->resume();
  settle();
  EXPECT_EQ(count("produce 1 x"), 1);
  EXPECT_EQ(count("letter x topic_missing"), 1);
}

TEST_F(UnroutableKeyTest, KeepsNoOtherLetterOfItsTopicFromARetry) {
  settle();
  place_.letters = {letter(7, "x", false), letter(8, "x", false), letter(9, "y", false)};
  ASSERT_TRUE(relay_->start_retry(RetryRequest{}));
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("resolve 9"));
  EXPECT_EQ(count("restart"), 1) << "the second letter of the key must not overtake the first";
  EXPECT_EQ(count("again 7") + count("again 8"), 0);
}

TEST_F(UnroutableKeyTest, IsForgottenOnceALetterOfItIsDelivered) {
  remake(options_);
  server_has(200, {"x"});
  settle();
  sink_.refuse_key.clear();
  place_.letters = {letter(7, "x", false)};
  ASSERT_TRUE(relay_->start_retry(RetryRequest{}));
  settle();
  queue_transaction(300, {"x"});
  settle();
  EXPECT_EQ(sink_.written.size(), 2U);
}

TEST_F(UnroutableKeyTest, IsReportedWithItsEventUntilTheRowIsAcknowledged) {
  server_has(200, {"x"});
  settle();
  sink_.acknowledge_at_once = false;
  for (int step = 0; step < 2'000; ++step) {  // The last attempt is left without an answer.
    if (step == 500) sink_.refuse_key.clear();
    turn();
    ASSERT_THAT(describe(relay_->trouble()), HasSubstr("the first event that waits is \"x\""));
    ASSERT_THAT(observer_.held, HasSubstr("no queue"));
  }
  ASSERT_GE(count("produce 1 x"), 3);
  sink_.reports = {Delivered{1}};
  settle();
  EXPECT_EQ(describe(relay_->trouble()) + observer_.held, "");
}

class MissingTopicParksKeysTest : public RelayRefusalsTest {
 protected:
  MissingTopicParksKeysTest() {
    RelayOptions options;
    options.dead_letters.on_topic_error = OnTopicError::dead_letter;
    options.dead_letters.automatic_retry = AutomaticRetry::off;
    options.dead_letters.parked_keys_max = 2;
    remake(options);
    sink_.acknowledge_at_once = true;
    sink_.produce_error = Error{ErrorKind::configuration, "does not exist", "make it", ""};
  }
};

TEST_F(MissingTopicParksKeysTest, ButNoMoreThanTheLimit) {
  queue_transaction(200, {"a", "b", "c"});
  settle();
  EXPECT_EQ(relay_->parked_keys(), 2U);
  EXPECT_THAT(describe(relay_->trouble()), HasSubstr("parked_keys_max"));
}

TEST_F(MissingTopicParksKeysTest, AndIsTroubleWhileNoRowArrives) {
  for (std::uint64_t commit = 200; commit < 1'200; commit += 20) {
    EXPECT_FALSE(relay_->trouble());
    queue_transaction(commit, {"a", "b"});
    settle();
  }
  EXPECT_THAT(describe(relay_->trouble()), HasSubstr("event \"a\" was refused: does not exist"));
  sink_.produce_error.reset();
  for (int second = 0; second < 11; ++second) turn(milliseconds(1'000));
  queue_transaction(2'000, {"c"});
  settle();
  EXPECT_FALSE(relay_->trouble());
}

TEST_F(RelayRefusalsTest, ARetrySendsEachLetterAloneAndRemovesIt) {
  sink_.acknowledge_at_once = true;
  settle();
  place_.letters = {letter(7, "x", false), letter(8, "y", false)};
  ASSERT_TRUE(relay_->start_retry(RetryRequest{}));
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("resolve 7"));
  EXPECT_THAT(trace_, Contains("resolve 8"));
  EXPECT_EQ(relay_->retry_progress().delivered, 2U);
  EXPECT_FALSE(relay_->retry_progress().running);
}

TEST_F(RelayRefusalsTest, ACleanStopWaitsUntilALetterThatWasSentIsRemoved) {
  settle();
  place_.removals = 1;
  relay_->request_stop(now_);
  settle();
  EXPECT_EQ(relay_->phase(), Phase::draining);
  place_.removals = 0;
  settle();
  EXPECT_NE(relay_->phase(), Phase::draining);
}

TEST_F(RelayRefusalsTest, ALetterThatWaitsForAnAcknowledgementAsksForNoTurns) {
  queue_transaction(200, {"a"});
  settle();
  place_.letters = {letter(7, "x", false)};
  ASSERT_TRUE(relay_->start_retry(RetryRequest{}));
  settle();
  EXPECT_GT(relay_->deadline(now_), now_.mono);
}

class LetterUnderWayTest : public RelayRefusalsTest {
 protected:
  LetterUnderWayTest() {
    settle();
    place_.letters = {letter(7, "x", false)};
    place_.letters[0].row = {at(50), 0};
    relay_->start_retry(RetryRequest{});
    settle();
  }

  /// How often the letter was sent, after the link was lost and is back.
  long sent_after_reconnect() {
    source_.next_error = Error{ErrorKind::transient, "cut", "", ""};
    source_.connects = true;
    for (int i = 0; i < 100; ++i) {
      turn();
    }
    return std::count_if(trace_.begin(), trace_.end(),
                         [](const std::string& line) { return line.starts_with("produce"); });
  }
};

TEST_F(LetterUnderWayTest, IsNotSentAgainWhenTheCommitOfTheLostProducerGotThrough) {
  sink_.position.emplace().identity = source_.identity();
  sink_.position->point.retried_letter = 7;
  sink_.position->point.retried_row = {at(50), 0};
  source_.on_open = [this] {
    sink_.reports.push_back(SinkLost{Error{ErrorKind::transient, "timed out", "", ""}});
    place_.is_ready = false;  // So that the session opens after the loss.
  };
  sent_after_reconnect();
  source_.on_open = nullptr;
  place_.is_ready = true;
  EXPECT_EQ(sent_after_reconnect(), 1);
  EXPECT_EQ(relay_->retry_progress().delivered, 1U);
}

TEST_F(LetterUnderWayTest, IsGivenUpWhenAnotherRelayMayHaveSentIt) {
  source_.after_standby = true;
  EXPECT_EQ(sent_after_reconnect(), 1);
  EXPECT_FALSE(relay_->retry_progress().running);
  EXPECT_TRUE(relay_->retry_progress().error);
}

TEST_F(RelayRefusalsTest, AKeyIsReleasedWhileALetterOfAnotherOneIsOnItsWay) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  remake(options);
  place_.parked = {{"x", RowPlace{at(50), 0}, "t"}, {"y", RowPlace{at(60), 0}, "t"}};
  place_.durable_at_once = false;
  queue_transaction(200, {"y"});
  settle();
  RetryRequest request;
  request.filter.parked_key = "x";
  request.release_key = true;
  ASSERT_TRUE(relay_->start_retry(request));
  settle();
  EXPECT_THAT(trace_, Contains("letter y key_parked"));
  EXPECT_EQ(relay_->parked_keys(), 1U);
}

TEST_F(RelayRefusalsTest, AReleaseStopsAtTheFirstLetterThatIsRefusedAgain) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  place_.parked = {{"x", RowPlace{at(50), 0}, "t"}};
  remake(options);
  sink_.acknowledge_at_once = true;
  settle();
  place_.letters = {letter(7, "x", true), letter(8, "x", true)};
  sink_.refuse_key = "x";
  RetryRequest request;
  request.filter.parked_key = "x";
  request.release_key = true;
  ASSERT_TRUE(relay_->start_retry(request));
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("again 7"));
  EXPECT_EQ(relay_->retry_progress().skipped, 1U);
  EXPECT_EQ(relay_->parked_keys(), 1U);
  sink_.refuse_key.clear();
  ASSERT_TRUE(relay_->start_retry(request));
  settle();
  settle();
  EXPECT_THAT(trace_, Contains("resolve 7"));
  EXPECT_THAT(trace_, Contains("resolve 8"));
  EXPECT_EQ(relay_->parked_keys(), 0U) << "nothing of the key is left";
}

class ReleaseTest : public RelayRefusalsTest {
 protected:
  static constexpr std::uint64_t kRetry = DeadLetterRetry::kSequenceBit;

  /// Begins to release the letters 1 to 4 of "x", and acknowledges the first, which goes alone.
  ReleaseTest() {
    RelayOptions options;
    options.dead_letters.automatic_retry = AutomaticRetry::off;
    place_.parked = {{"x", RowPlace{at(50), 1}, "t"}};
    remake(options);
    settle();
    for (std::uint64_t number = 1; number <= 4; ++number) {
      place_.letters.push_back(letter(static_cast<std::int64_t>(number), "x", true));
      place_.letters.back().row = {at(50), number};
    }
    RetryRequest request;
    request.filter.parked_key = "x";
    request.release_key = true;
    relay_->start_retry(request);
    settle();
    sink_.reports = {Delivered{kRetry + 1}};
  }

  long letters_sent() const {
    return std::ranges::count_if(trace_, [](const std::string& line) {
      return line.starts_with("produce") && line.ends_with(" x");
    });
  }
};

TEST_F(ReleaseTest, FollowersGoTogetherAndBesideRows) {
  EXPECT_EQ(letters_sent(), 1);
  settle();
  EXPECT_EQ(letters_sent(), 4);
  queue_transaction(200, {"a"});
  settle();
  EXPECT_THAT(trace_, Contains("produce 1 a"));
}

TEST_F(ReleaseTest, ALostProducerRepeatsOnlyTheLettersThatWereNotAcknowledged) {
  settle();
  sink_.reports = {Delivered{kRetry + 4}, Delivered{kRetry + 2},
                   SinkLost{Error{ErrorKind::transient, "timed out", "", ""}}};
  sink_.acknowledge_at_once = true;
  settle();
  EXPECT_EQ(letters_sent(), 5);
  EXPECT_EQ(relay_->retry_progress().delivered, 4U);
  EXPECT_EQ(relay_->parked_keys(), 0U);
}

TEST_F(ReleaseTest, ALetterThatWasStoredOutOfOrderIsRemovedWithItsBatch) {
  sink_.acknowledge_at_once = true;
  settle();
  place_.letters = {letter(5, "x", true), letter(6, "x", true), letter(8, "x", true),
                    letter(7, "x", true)};
  for (std::uint64_t index = 0; index < 4; ++index) place_.letters[index].row = {at(60), index};
  RetryRequest request;
  request.filter.parked_key = "x";
  request.release_key = true;
  ASSERT_TRUE(relay_->start_retry(request));
  settle();
  EXPECT_EQ(letters_sent(), 8);
  EXPECT_TRUE(place_.letters.empty());
}

TEST_F(ReleaseTest, NoFurtherConditionMakesItSkipALetter) {
  sink_.acknowledge_at_once = true;
  settle();
  for (std::uint64_t number = 5; number <= 8; ++number) {
    place_.letters.push_back(letter(static_cast<std::int64_t>(number), "x", true));
    place_.letters.back().row = {at(60), number};
    place_.letters.back().event_type = number == 7 ? "other" : "wanted";
  }
  RetryRequest request;
  request.filter.parked_key = "x";
  request.filter.event_type = "wanted";
  request.release_key = true;
  ASSERT_TRUE(relay_->start_retry(request));
  settle();
  EXPECT_EQ(letters_sent(), 8);
}

class ParkedKeysTest : public RelayRefusalsTest {
 protected:
  /// Each key has one letter that was refused before.
  void park(int keys) {
    for (int number = 1; number <= keys; ++number) {
      place_.letters.push_back(letter(number, std::to_string(number), true));
      StoredLetter& added = place_.letters.back();
      added.row = {at(50), static_cast<std::uint64_t>(number)};
      added.attempts = 40;
      place_.parked.push_back({added.event_id, added.row, "t"});
    }
  }

  long sent() const {
    return std::ranges::count_if(trace_, [](auto& line) { return line.starts_with("produce"); });
  }

  void run_for(std::chrono::seconds time) {
    for (; time.count() > 0; --time) turn(milliseconds(1'000));
    settle();
  }
};

TEST_F(ParkedKeysTest, AreRetriedAtAStartAndThenEveryTenMinutesWithoutAStatementInBetween) {
  RelayOptions options;
  options.dead_letters.retry_max_ms = 3'600'000;
  remake(options);
  park(1);
  sink_.produce_error = Error{ErrorKind::poison, "too large", "", ""};
  settle();
  EXPECT_EQ(count("again 1"), 1);
  const int fetches = place_.fetches;
  run_for(std::chrono::seconds(590));
  EXPECT_EQ(place_.fetches, fetches);
  run_for(std::chrono::seconds(15));
  EXPECT_EQ(count("again 1"), 2);
  relay_->retry_parked_keys();
  run_for(std::chrono::seconds(2));
  EXPECT_EQ(count("again 1"), 3);
}

TEST_F(ParkedKeysTest, GoInOneBatchOnceOneOfThemIsDelivered) {
  park(10);
  settle();
  EXPECT_EQ(sent(), 1);
  sink_.reports = {Delivered{DeadLetterRetry::kSequenceBit + 1}};
  settle();
  EXPECT_EQ(sent(), 10);
}

TEST_F(ParkedKeysTest, LeaveALetterThatParksNoKeyToAPerson) {
  sink_.acknowledge_at_once = true;
  place_.letters = {letter(7, "x", false)};
  run_for(std::chrono::seconds(30));
  EXPECT_EQ(sent(), 0);
}

TEST_F(RelayRefusalsTest, WhatAnotherRelayParkedMeanwhileIsReadAtATakeOver) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  place_.parked = {{"old", RowPlace{at(50), 0}, "t"}};
  remake(options);
  sink_.acknowledge_at_once = true;
  settle();
  place_.parked = {{"a", RowPlace{at(950), 0}, "t"}};
  source_.next_error = Error{ErrorKind::transient, "cut", "", ""};
  source_.connects = false;
  for (int i = 0; i < 100; ++i) {
    turn();
  }
  source_.set_state(SourceState::streaming);
  source_.changes = {
      StreamStart{at(900), milliseconds(0), true, false, at(5'000), at(900), at(100)}};
  source_.connects = true;
  source_.start = at(900);
  queue_transaction(1'000, {"a", "old"});
  settle();
  EXPECT_EQ(place_.readings, 2);
  EXPECT_THAT(trace_, Contains("letter a key_parked"));
  EXPECT_THAT(trace_, Contains("produce 2 old")) << "released by the other relay";
}

TEST_F(RelayRefusalsTest, AKeyParkedInAnotherHistoryOfTheServerStaysParkedAtATakeOver) {
  RelayOptions options;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  place_.parked = {{"a", RowPlace{at(9'000), 0}, "t"}};
  place_.letters = {letter(7, "a", true)};
  place_.letters[0].row = {at(9'000), 0};
  source_.after_standby = true;
  source_.server_end = at(5'000);
  remake(options);
  sink_.acknowledge_at_once = true;
  queue_transaction(1'000, {"a"});
  settle();
  EXPECT_THAT(trace_, Contains("letter a key_parked"));
  ASSERT_TRUE(relay_->start_retry(RetryRequest{}));
  settle();
  EXPECT_THAT(trace_, Contains("resolve 7")) << "its row will never come";
}

TEST_F(RelayRefusalsTest, ARowWhoseLetterWasStoredBeforeACrashIsNotSentBesideIt) {
  sink_.acknowledge_at_once = true;
  const WallTime committed = now_.wall;
  place_.letters = {letter(7, "b", false), letter(8, "x", false)};
  place_.letters[0].row = {at(200), 1};
  place_.letters[1].row = {at(200), 2};  // Of another row: the outbox tables were changed since.
  place_.letters[0].commit_time = place_.letters[1].commit_time = committed;
  source_.changes.push_back(Begin{1, at(200), committed});
  for (const char* key : {"a", "b", "c"}) {
    queue_row(key);
  }
  RetryRequest all;
  ASSERT_TRUE(relay_->start_retry(all));
  settle();
  EXPECT_EQ(count("produce 1 a"), 1);
  EXPECT_EQ(count("produce 2 b"), 0);
  EXPECT_EQ(count("produce 3 c"), 1);
  EXPECT_EQ(count("resolve 7"), 0) << "the position is still before its row";
  source_.changes.push_back(Commit{at(200), at(210)});
  settle();
  EXPECT_THAT(trace_, Contains("status 0/D2"));
  EXPECT_EQ(count("resolve 7"), 1);
}

TEST_F(RelayRefusalsTest, APauseOfTheOperatorTakesNoRowAndKeepsTheLink) {
  sink_.acknowledge_at_once = true;
  settle();
  relay_->pause();
  queue_transaction(200, {"a"});
  settle();
  EXPECT_THAT(trace_, Not(Contains("produce 1 a")));
  EXPECT_THAT(describe(relay_->trouble()), ::testing::HasSubstr("paused by an operator"));
  relay_->resume();
  settle();
  EXPECT_THAT(trace_, Contains("produce 1 a"));
}

TEST_F(RelayRefusalsTest, NothingIsConfirmedPastTheWitness) {
  sink_.tell_sessions = true;
  sink_.limit = at(150);
  sink_.acknowledge_at_once = true;
  queue_transaction(200, {"a"});
  settle();
  EXPECT_THAT(trace_, Contains("reserve 0/D2"));
  EXPECT_LE(relay_->confirmed_lsn(), at(150));
  sink_.limit = at(1'000);
  settle();
  EXPECT_EQ(relay_->confirmed_lsn(), at(210));
}

TEST_F(RelayRefusalsTest, AProcessThatStoodStillLooksAtTheSlotBeforeItGoesOn) {
  server_has(200, {"a"});
  settle();
  turn(milliseconds(60'000));
  EXPECT_EQ(relay_->phase(), Phase::backing_off);
  EXPECT_THAT(trace_, Contains("restart")) << "what was under way is thrown away";
}

}  // namespace
}  // namespace outrider
