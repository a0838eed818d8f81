#include "sinks/keyed/keyed_sink.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/utf8.h"
#include "support/cpp/fake_transport.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

/// Time jumps to the sink's deadline, so a sink that forgets to ask for a turn stalls.
class KeyedSinkTest : public ::testing::Test {
 protected:
  using Fate = FakeBroker::Fate;

  KeyedSink& sink() {
    const DeadLetterConfig overtaking{.on_poison = OnPoison::dead_letter, .dsn = {}, .topic = {}};
    return sink_ ? *sink_ : sink_.emplace(broker_.connect(), nullptr, overtaking);
  }

  ProduceResult offer(std::optional<std::string_view> key, std::string_view topic = "t") {
    const std::string value = std::to_string(next_);
    Record record;
    record.topic = topic;
    record.key = key;
    record.value = value;
    record.headers = {{"id", value}};
    const RowDetails row{{"outbox", value, "created", key.value_or("")}};
    return sink().produce(record, next_++, {.row = &row, .refused_before = retries_letters_}, now_);
  }

  ProduceResult offer_divisible(std::string_view value) {
    Record record;
    record.topic = "dead";
    record.value = value;
    return sink().produce(record, next_++, {.divisible = true}, now_);
  }

  std::size_t sends_in(std::chrono::milliseconds time) {
    const std::size_t before = broker_.sends;
    run_for(time);
    return broker_.sends - before;
  }

  /// How many records of the key the sink takes now, of at most 5,000.
  int fill(std::string_view key) {
    int taken = 0;
    while (taken < 5'000 && offer(key) == ProduceStatus::accepted) ++taken;
    return taken;
  }

  void run_for(std::chrono::milliseconds time) {
    const MonoTime end = now_.mono + time;
    for (auto due = sink().deadline(); due && *due <= end; due = sink().deadline()) {
      now_.mono = std::max(now_.mono, *due);
      ASSERT_TRUE(sink().drive(now_));
      for (SinkReport report; sink().next_report(report);) note(report);
    }
    now_.mono = end;
  }

  /// Offers an event of a sound key each second, and forgets that those were delivered.
  void run_beside_others(std::chrono::seconds time) {
    for (; time > 0s; time -= 1s) {
      const std::string sequence = std::to_string(next_);
      ASSERT_TRUE(offer("good"));
      run_for(1s);
      EXPECT_EQ(std::erase(reports_, sequence), 1U);
    }
  }

  /// How many of these go out before any answer.
  std::size_t sent_at_once(Grouping grouping) {
    broker_.grouping = grouping;
    for (const char* topic : {"t", "t", "u"}) EXPECT_TRUE(offer("a", topic));
    for (const auto key : {std::optional<std::string_view>(), {""}}) {
      EXPECT_TRUE(offer(key) && offer(key));
    }
    run_for(0ms);
    const std::size_t sent = sink().in_flight();
    EXPECT_EQ(sink().waiting(), 7 - sent);
    run_for(1s);
    EXPECT_EQ(reports_.size(), 7U);
    return sent;
  }

  void only_key(std::string key, Fate fate) {
    broker_.fate = [key = std::move(key), fate](const Message& message) {
      return message.record.key == key ? fate : Fate::store;
    };
  }

  FakeBroker broker_;
  Now now_{MonoTime{} + 1h, WallTime{}};
  std::vector<std::string> reports_;
  bool drops_ = false;  ///< The answer to a record that is turned down; otherwise the sink halts.
  bool retries_letters_ = false;

 private:
  void note(const SinkReport& report) {
    if (const auto* delivered = std::get_if<Delivered>(&report)) {
      reports_.push_back(std::to_string(delivered->sequence));
    } else if (const auto* refused = std::get_if<Refused>(&report)) {
      reports_.push_back("refused " + std::to_string(refused->sequence) + " " + refused->topic);
    } else if (const auto* down = std::get_if<TurnedDown>(&report); down != nullptr && drops_) {
      reports_.push_back((down->blame == Blame::unproven ? "unproven " : "dropped ") +
                         std::to_string(down->sequence));
      sink().refusals()->drop(down->sequence, now_);
    } else if (down != nullptr) {
      sink().refusals()->halt(down->sequence);
    } else {
      reports_.emplace_back("lost");
    }
  }

  std::optional<KeyedSink> sink_;
  std::uint64_t next_ = 1;
};

TEST_F(KeyedSinkTest, NullKeysWaitForNothingAndAnEmptyKeyIsAKey) {
  EXPECT_EQ(sent_at_once(Grouping::by_topic_and_key), 5U);
}
TEST_F(KeyedSinkTest, TopicsMayShareAGroup) { EXPECT_EQ(sent_at_once(Grouping::by_key), 4U); }
TEST_F(KeyedSinkTest, ASingleGroupKeepsOneOrder) {
  EXPECT_EQ(sent_at_once(Grouping::single), 1U);
  EXPECT_THAT(reports_, ElementsAre("1", "2", "3", "4", "5", "6", "7"));
}

TEST_F(KeyedSinkTest, WithLittleRoomTheOldestGoesFirst) {
  broker_.room = 1;
  for (const char* key : {"a", "a", "a", "b", "c"}) ASSERT_TRUE(offer(key));
  run_for(1s);
  EXPECT_THAT(reports_, ElementsAre("1", "2", "3", "4", "5"));
}

TEST_F(KeyedSinkTest, AMessageThatIsPutOffHoldsOnlyItsKeyAndIsTroubleAfterAWhile) {
  only_key("a", Fate::put_off);
  for (const char* key : {"a", "b", "a", "b"}) ASSERT_TRUE(offer(key));
  run_for(100ms);
  EXPECT_THAT(reports_, ElementsAre("2", "4"));
  EXPECT_FALSE(sink().trouble());
  EXPECT_THAT(describe(sink().stall_reason()), HasSubstr("the queue is full"));
  run_for(1min);
  EXPECT_THAT(describe(sink().trouble()), HasSubstr("the queue is full"));
  EXPECT_THAT(describe(sink().trouble()),
              HasSubstr(R"(the first event that waits is "1" (topic "t"))"));
  EXPECT_GT(sink().retries(), 20U);
  EXPECT_LT(sink().retries(), 60U);

  only_key("a", Fate::store);
  run_for(16s);  // A quarter of the time for which it has failed.
  EXPECT_THAT(reports_, ElementsAre("2", "4", "1", "3"));
  EXPECT_EQ(describe(sink().trouble()) + describe(sink().stall_reason()), "");
  EXPECT_EQ(sink().deadline(), std::nullopt);
  EXPECT_EQ(sink().counts().errors().at("FULL"), sink().retries());
  EXPECT_EQ(sink().counts().topics().at(0).records, 4U);
}

TEST_F(KeyedSinkTest, AFullQueueIsProbedEverMoreRarelyHoweverManyKeysWait) {
  broker_.fate = [](const Message&) { return Fate::put_off; };
  for (int key = 0; key < 2'000; ++key) ASSERT_TRUE(offer(std::to_string(key)));
  EXPECT_LT(sends_in(10s), 2'000U + 100U);
  EXPECT_LT(sends_in(10s), 20U);
  run_for(5min);
  EXPECT_EQ(sends_in(5min), 10 * RetrySchedule::kProbes);
  broker_.fate = [](const Message&) { return Fate::store; };
  EXPECT_EQ(sends_in(RetrySchedule::kProbeIntervalMax + 100ms), 2'000U);
  EXPECT_EQ(reports_.size(), 2'000U);
}

TEST_F(KeyedSinkTest, AQueueThatFreesOnePlaceAtATimeGetsFewRetriesForEach) {
  int places = 0;
  broker_.fate = [&places](const Message&) {
    return std::exchange(places, 0) > 0 ? Fate::store : Fate::put_off;
  };
  for (int key = 0; key < 2'000; ++key) ASSERT_TRUE(offer(std::to_string(key)));
  run_for(1s);
  for (std::size_t freed = 1; freed <= 20; ++freed) {
    places = 1;
    EXPECT_LT(sends_in(500ms), 30U);
    EXPECT_EQ(reports_.size(), freed);
  }
}

TEST_F(KeyedSinkTest, AFullQueueDelaysNoRetryOfAnotherTopicOrAnotherError) {
  std::map<std::string, Fate> once = {{"other topic", Fate::put_off},
                                      {"other error", Fate::store_unconfirmed}};
  broker_.fate = [&once](const Message& message) {
    if (!message.record.key->starts_with("other")) return Fate::put_off;
    return std::exchange(once.at(std::string(*message.record.key)), Fate::store);
  };
  for (int key = 0; key < 100; ++key) ASSERT_TRUE(offer(std::to_string(key)));
  run_for(10min);
  ASSERT_TRUE(offer("other topic", "u") && offer("other error"));
  run_for(50ms);
  EXPECT_THAT(reports_, UnorderedElementsAre("101", "102"));
}

TEST_F(KeyedSinkTest, AHotKeyDoesNotHoldUpTheOthersByItsLength) {
  broker_.latency_min_ms = broker_.latency_max_ms = 20;
  EXPECT_EQ(fill("hot"), 5'000);
  ASSERT_TRUE(offer("cold") == ProduceStatus::accepted);
  run_for(30ms);
  EXPECT_THAT(reports_, UnorderedElementsAre("1", "5001"));
}

TEST_F(KeyedSinkTest, AKeyThatIsStuckDoesNotHoldUpTheOthersByItsLength) {
  only_key("stuck", Fate::put_off);
  EXPECT_EQ(fill("stuck"), 5'000);
  run_for(5s);
  EXPECT_EQ(fill("stuck"), 5'000);
}

TEST_F(KeyedSinkTest, ADivisibleRecordThatIsTooLargeGoesInPartsAndIsReportedOnce) {
  broker_.deduplicates = true;
  std::vector<std::string> places;
  broker_.fate = [&](const Message& message) {
    if (message.record.value->size() > 1'000) return Fate::too_large;
    if (broker_.sends == 4) return Fate::store_unconfirmed;
    EXPECT_THAT(reports_, ElementsAre());
    places.emplace_back(*message.record.headers.at(0).value);
    return Fate::store;
  };
  std::string value = "a";
  while (value.size() < 3'001) value += "€";
  ASSERT_TRUE(offer_divisible(value) == ProduceStatus::accepted);
  run_for(1s);
  EXPECT_THAT(reports_, ElementsAre("1"));
  ASSERT_EQ(places.size(), broker_.log.size());
  std::string joined;
  for (std::size_t part = 0; part < places.size(); ++part) {
    EXPECT_EQ(places[part], std::to_string(joined.size()) + "/3001");
    EXPECT_TRUE(is_utf8(broker_.log[part].value));
    joined += broker_.log[part].value;
  }
  EXPECT_EQ(joined, value);
}

TEST_F(KeyedSinkTest, ADivisibleRecordIsRefusedIfNoPartIsSmallEnough) {
  broker_.fate = [](const Message&) { return Fate::too_large; };
  ASSERT_TRUE(offer_divisible(std::string(2'048, 'x')));
  EXPECT_EQ(sends_in(1s), 4U);
  EXPECT_THAT(reports_, ElementsAre("refused 1 dead", "lost"));
}

TEST_F(KeyedSinkTest, AfterAHaltARefusalIsReportedWhenAllElseInFlightHasItsOutcome) {
  broker_.latency_max_ms = 50;
  only_key("a", Fate::no_destination);
  for (const char* key : {"a", "a", "b", "c", "d"}) ASSERT_TRUE(offer(key));
  run_for(1s);
  ASSERT_EQ(reports_.size(), 5U);
  EXPECT_THAT(std::vector(reports_.begin(), reports_.begin() + 3),
              UnorderedElementsAre("3", "4", "5"));
  EXPECT_THAT(std::vector(reports_.begin() + 3, reports_.end()),
              ElementsAre("refused 1 t", "lost"));
  EXPECT_EQ(broker_.sends, 4U);
  EXPECT_TRUE(offer("e") == ProduceStatus::busy);
  sink().restart(now_);
  EXPECT_EQ(sink().waiting(), 0U);
  EXPECT_TRUE(offer("e") == ProduceStatus::accepted);
}

TEST_F(KeyedSinkTest, NothingIsSentWithinAPauseThatTheReceiverAsksFor) {
  only_key("a", Fate::throttle);
  ASSERT_TRUE(offer("a"));
  run_for(1ms);
  only_key("a", Fate::store);
  EXPECT_THAT(describe(sink().trouble()), HasSubstr("slow down"));
  sink().restart(now_);
  ASSERT_TRUE(offer("a") && offer("b"));
  EXPECT_EQ(sends_in(FakeBroker::kPause - 1ms), 0U);
  EXPECT_EQ(sends_in(1ms), 2U);
}

TEST_F(KeyedSinkTest, ABatchHoldsSeveralMessagesOfEachKeyInOrderButOneTopic) {
  broker_.batch_limits = {4, 1'000, false};
  ASSERT_TRUE(offer("a") && offer("x", "u") && offer("b") && offer("a") && offer("b") &&
              offer("b"));
  EXPECT_EQ(sends_in(0ms), 2U);
  EXPECT_EQ(sink().in_flight(), 5U);
  EXPECT_EQ(sends_in(1s), 1U);
  EXPECT_THAT(reports_, ElementsAre("1", "4", "3", "5", "2", "6"));
}

TEST_F(KeyedSinkTest, ABatchKeepsItsLimitOfBytes) {
  broker_.batch_limits = {100, 3, true};
  for (int i = 0; i < 9; ++i) ASSERT_TRUE(offer("a"));
  EXPECT_EQ(sends_in(1s), 3U);
}

TEST_F(KeyedSinkTest, ARefusedBatchIsHalvedUntilItsFaultyMessageIsAlone) {
  drops_ = true;
  broker_.batch_limits = {100, 1'000, true};
  broker_.fate = [](const Message& message) {
    return message.record.value == "70" ? Fate::too_large : Fate::store;
  };
  std::vector<std::string> expected;
  for (int i = 1; i <= 100; ++i) {
    ASSERT_TRUE(offer("a"));
    expected.push_back((i == 70 ? "dropped " : "") + std::to_string(i));
  }
  EXPECT_LT(sends_in(1s), 20U);
  EXPECT_EQ(reports_, expected);
}

TEST_F(KeyedSinkTest, AReceiverThatFailsOnEverythingGetsNoMessageBlamed) {
  drops_ = true;
  ASSERT_TRUE(offer("early"));
  run_for(1s);
  broker_.fate = [](const Message&) { return Fate::crash; };
  ASSERT_TRUE(offer("lonely"));
  run_for(10min);
  for (int key = 0; key < 100; ++key) ASSERT_TRUE(offer(std::to_string(key)));
  run_for(10min);
  EXPECT_THAT(describe(sink().trouble()), HasSubstr("it crashed"));
  broker_.fate = [](const Message&) { return Fate::store; };
  run_for(1min);
  EXPECT_EQ(broker_.log.size(), 102U);
}

TEST_F(KeyedSinkTest, AReceiverThatFailsOnEveryOtherRequestGetsNoMessageBlamed) {
  drops_ = true;
  broker_.fate = [this](const Message&) {
    return broker_.random() % 2 == 0 ? Fate::crash : Fate::store;
  };
  for (int i = 0; i < 25'000; ++i) ASSERT_TRUE(offer(std::to_string(i)));
  run_for(10min);
  EXPECT_EQ(broker_.log.size(), 25'000U);
}

TEST_F(KeyedSinkTest, AKeyThatFailsWhileOthersPassIsGivenUpPatientlyAndThenAtOnce) {
  drops_ = true;
  only_key("bad", Fate::crash);
  for (const char* key : {"bad", "good", "bad", "bad"}) ASSERT_TRUE(offer(key));
  run_beside_others(9s);
  EXPECT_THAT(reports_, ElementsAre("2"));
  EXPECT_FALSE(sink().trouble());
  run_beside_others(3s);
  EXPECT_THAT(reports_, ElementsAre("2", "dropped 1", "dropped 3", "dropped 4"));

  run_for(1h);
  ASSERT_TRUE(offer("bad"));
  run_beside_others(9s);
  EXPECT_EQ(reports_.back(), "dropped 4") << "an old verdict says nothing about this event";
}

TEST_F(KeyedSinkTest, AFailingMessageIsGivenUpBeforeItHoldsBackTheOthers) {
  drops_ = true;
  only_key("bad", Fate::crash);
  broker_.room = 1'000;
  ASSERT_TRUE(offer("bad"));
  for (std::uint64_t i = 0; i < FailureJudge::kOvertakenMax; ++i) {
    ASSERT_TRUE(offer(std::to_string(i)));
  }
  run_for(100ms);
  EXPECT_THAT(reports_, Not(Contains(StartsWith("dropped"))));
  run_for(2s);
  EXPECT_THAT(reports_, Contains("dropped 1"));
}

TEST_F(KeyedSinkTest, AVerdictAgainstAKeyHoldsForAllTopicsOfItsGroup) {
  drops_ = true;
  broker_.grouping = Grouping::by_key;
  only_key("bad", Fate::crash);
  ASSERT_TRUE(offer("bad") && offer("good") && offer("bad", "u"));
  run_beside_others(12s);
  EXPECT_THAT(reports_, ElementsAre("2", "dropped 1", "dropped 3"));
}

TEST_F(KeyedSinkTest, OneDeliveryAsAnOutageBeginsBlamesNothing) {
  drops_ = true;
  only_key("a", Fate::crash);
  for (const char* key : {"a", "a", "a", "b"}) ASSERT_TRUE(offer(key));
  run_for(10min);
  sink().set_reading(false);
  run_for(10min);
  EXPECT_THAT(reports_, ElementsAre("4"));
  EXPECT_FALSE(sink().trouble()) << "the key may well be waiting alone";
  broker_.fate = [](const Message&) { return Fate::crash; };
  ASSERT_TRUE(offer("b"));
  run_for(1min);
  EXPECT_TRUE(sink().trouble());
}

TEST_F(KeyedSinkTest, AKeyThatHasFilledTheWindowIsGivenUpWithoutFurtherDeliveries) {
  drops_ = true;
  only_key("bad", Fate::crash);
  ASSERT_TRUE(offer("bad") && offer("bad") && offer("bad"));
  run_beside_others(2s);
  sink().set_reading(false);
  run_for(1min);
  EXPECT_THAT(reports_, ElementsAre("dropped 1", "dropped 2", "dropped 3"));
}

TEST_F(KeyedSinkTest, ABacklogInWhichEveryKeyMeetsBadMessagesIsWorkedOff) {
  drops_ = true;
  broker_.batch_limits = {100, 100'000, true};
  broker_.latency_max_ms = 5;
  broker_.fate = [](const Message& message) {
    return message.record.value->ends_with("00") ? Fate::crash : Fate::store;
  };
  for (int i = 0; i < 5'000; ++i) ASSERT_TRUE(offer(std::to_string(i % 11)));
  run_for(10min);
  EXPECT_GT(broker_.log.size(), 4'800U) << "only the last bad messages may lack others to compare";
  run_beside_others(30s);
  EXPECT_EQ(reports_.size(), 5'000U);
  EXPECT_EQ(broker_.log.size(), 4'950U + 30U);
}

TEST_F(KeyedSinkTest, AVerdictOnAKeysLastMessageDoesNotLeaveTheOtherKeysWaiting) {
  drops_ = true;
  broker_.fate = [](const Message& message) {
    const bool is_bad = message.record.key == "last" || message.record.key == "late" ||
                        (message.record.key == "held" && message.record.value->ends_with("5"));
    return is_bad ? Fate::crash : Fate::store;
  };
  ASSERT_TRUE(offer("last"));
  const auto deliver_three_others = [this] {
    for (int i = 0; i < 3; ++i) {
      ASSERT_TRUE(offer("good"));
      run_for(1s);
    }
  };
  deliver_three_others();
  ASSERT_TRUE(offer("held") && offer("held"));
  deliver_three_others();
  run_for(2s);
  ASSERT_TRUE(offer("late"));
  run_for(10min);
  EXPECT_THAT(reports_, ::testing::IsSupersetOf({"dropped 1", "dropped 5", "6"}));
}

TEST_F(KeyedSinkTest, AVerdictIsReachedOverRestarts) {
  drops_ = true;
  broker_.fate = [](const Message& message) {
    return message.record.key == "bad" ? Fate::crash : Fate::store;
  };
  const RowDetails row{{"outbox", "the same event", "created", "bad"}};
  Record record;
  record.topic = "t";
  record.key = "bad";
  for (std::uint64_t batch = 101; batch <= 104; ++batch) {
    sink().restart(now_);
    ASSERT_TRUE(sink().produce(record, batch, {.row = &row}, now_) && offer("good"));
    run_for(4s);
  }
  EXPECT_THAT(reports_, ElementsAre("1", "2", "3", "4", "dropped 104"));
}

TEST_F(KeyedSinkTest, ADeadLetterThatFailsAgainUsesAnAttemptOnlyIfOthersPass) {
  drops_ = retries_letters_ = true;
  only_key("bad", Fate::crash);
  ASSERT_TRUE(offer("bad"));
  EXPECT_EQ(sends_in(1s), 1U);
  EXPECT_THAT(reports_, ElementsAre("unproven 1"));
  run_beside_others(1s);
  ASSERT_TRUE(offer("bad"));
  EXPECT_EQ(sends_in(1s), 1U);
  EXPECT_THAT(reports_, ElementsAre("unproven 1", "dropped 3"));
}

TEST_F(KeyedSinkTest, TheOldestFailingMessageIsNamedAndCanBeRecalled) {
  drops_ = true;
  only_key("a", Fate::put_off);
  ASSERT_TRUE(offer("b") && offer("a") && offer("a"));
  run_for(1min);
  const StuckEvent stuck = sink().refusals()->stuck_event().value();
  EXPECT_EQ(stuck.id, "2");
  EXPECT_EQ(stuck.error.code, "FULL");
  EXPECT_EQ(stuck.attempts, sink().retries() + 1);
  sink().refusals()->recall(stuck.sequence);
  only_key("a", Fate::store);
  run_for(1s);
  EXPECT_THAT(reports_, ElementsAre("1", "dropped 2", "3"));
  EXPECT_FALSE(sink().trouble() || sink().refusals()->stuck_event());
}

TEST_F(KeyedSinkTest, ARecordWithoutAnOriginKeepsItsIdentityOverItsTries) {
  broker_.deduplicates = true;
  broker_.fate = [this](const Message&) {
    return broker_.sends < 3 ? Fate::store_unconfirmed : Fate::store;
  };
  ASSERT_TRUE(offer("a") && offer("a"));
  run_for(1s);
  EXPECT_EQ(broker_.sends, 4U);
  EXPECT_EQ(broker_.log.size(), 2U);
}

class ListedOrigin final : public RecordOrigin {
 public:
  explicit ListedOrigin(std::vector<std::string> parts) : parts_(std::move(parts)) {}
  void describe(const Part& part) const override {
    for (const std::string& each : parts_) part(each);
  }

 private:
  std::vector<std::string> parts_;
};

TEST(IdentityMaker, IsTheSha256OfThePartsWithTheirLengths) {
  IdentityMaker maker;
  const ListedOrigin one({"ab", "c"});
  const ListedOrigin other({"a", "bc"});
  EXPECT_EQ(maker.make("t", &one),
            "5f1b7221d29b9680e382786bd9ef51df583533170a405633ba5b9ba7a3c2bd2e");
  EXPECT_NE(maker.make("t", &one), maker.make("t", &other));
  EXPECT_NE(maker.make("t", &one), maker.make("dead", &one));
}

TEST(Message, OwnsItsBytesAndKeepsNullApartFromEmpty) {
  std::string text = "topic name value";
  const std::string_view view = text;
  Record record;
  record.topic = view.substr(0, 5);
  record.value = "";
  record.headers = {{view.substr(6, 4), view.substr(11)}, {"none", std::nullopt}};
  const MessagePtr message = make_message(record);
  std::ranges::fill(text, '#');
  EXPECT_EQ(message->record.topic, "topic");
  EXPECT_EQ(message->record.key, std::nullopt);
  EXPECT_EQ(message->record.value, "");
  EXPECT_EQ(message->record.headers.at(0).name, "name");
  EXPECT_EQ(message->record.headers.at(0).value, "value");
  EXPECT_EQ(message->record.headers.at(1).value, std::nullopt);
}

}  // namespace
}  // namespace outrider
