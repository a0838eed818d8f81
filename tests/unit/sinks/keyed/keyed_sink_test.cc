#include "sinks/keyed/keyed_sink.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/fake_transport.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

/// Time jumps to the sink's deadline, so a sink that forgets to ask for a turn stalls.
class KeyedSinkTest : public ::testing::Test {
 protected:
  using Fate = FakeBroker::Fate;

  KeyedSink& sink() { return sink_ ? *sink_ : sink_.emplace(broker_.connect()); }

  ProduceResult offer(std::optional<std::string_view> key, std::string_view topic = "t") {
    const std::string value = std::to_string(next_);
    Record record;
    record.topic = topic;
    record.key = key;
    record.value = value;
    return sink().produce(record, next_++, {}, now_);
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

  /// How many of these go out before any answer.
  std::size_t sent_at_once(Lanes lanes) {
    broker_.lanes = lanes;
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

 private:
  void note(const SinkReport& report) {
    if (const auto* delivered = std::get_if<Delivered>(&report)) {
      reports_.push_back(std::to_string(delivered->sequence));
    } else if (const auto* refused = std::get_if<Refused>(&report)) {
      reports_.push_back("refused " + std::to_string(refused->sequence) + " " + refused->topic);
    } else {
      reports_.emplace_back("lost");
    }
  }

  std::optional<KeyedSink> sink_;
  std::uint64_t next_ = 1;
};

TEST_F(KeyedSinkTest, NullKeysWaitForNothingAndAnEmptyKeyIsAKey) {
  EXPECT_EQ(sent_at_once(Lanes::by_topic_and_key), 5U);
}
TEST_F(KeyedSinkTest, TopicsMayShareALane) { EXPECT_EQ(sent_at_once(Lanes::by_key), 4U); }
TEST_F(KeyedSinkTest, ASingleLaneKeepsOneOrder) {
  EXPECT_EQ(sent_at_once(Lanes::single), 1U);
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
  EXPECT_EQ(sink().trouble(), "");
  EXPECT_THAT(sink().stall_reason(), HasSubstr("the queue is full"));
  run_for(1min);
  EXPECT_THAT(sink().trouble(), HasSubstr("the queue is full"));
  EXPECT_GT(sink().retries(), 60U);
  EXPECT_LT(sink().retries(), 130U);

  only_key("a", Fate::store);
  run_for(RetrySchedule::kPauseMax + 10ms);
  EXPECT_THAT(reports_, ElementsAre("2", "4", "1", "3"));
  EXPECT_EQ(sink().trouble() + sink().stall_reason(), "");
  EXPECT_EQ(sink().deadline(), std::nullopt);
  EXPECT_EQ(sink().counts().errors().at("FULL"), sink().retries());
  EXPECT_EQ(sink().counts().topics().at(0).records, 4U);
}

TEST_F(KeyedSinkTest, AFullQueueIsProbedSlowlyHoweverManyKeysWait) {
  broker_.fate = [](const Message&) { return Fate::put_off; };
  for (int key = 0; key < 2'000; ++key) ASSERT_TRUE(offer(std::to_string(key)));
  run_for(1s);
  const std::size_t before = broker_.sends;
  run_for(10s);
  EXPECT_NEAR(static_cast<double>(broker_.sends - before), 1'000, 20);
  broker_.fate = [](const Message&) { return Fate::store; };
  run_for(RetrySchedule::kPauseMax + RetrySchedule::kProbeInterval);
  EXPECT_EQ(reports_.size(), 2'000U);
}

TEST_F(KeyedSinkTest, ARefusalIsReportedWhenAllElseInFlightHasItsOutcome) {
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
