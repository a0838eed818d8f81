// The sink's partitions against the mock cluster, which, like a broker without producer state,
// checks no sequence numbers.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/murmur2.h"
#include "fault/sink_driver.h"
#include "sinks/kafka/client/client_conf.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using test::kTopic;
using test::MockBroker;
using test::SinkDriver;

bool await_delivered(SinkDriver& driver, std::size_t count) {
  return driver.turn_until([&] { return driver.delivered_.size() == count; }, 30s);
}

bool await_accepted(SinkDriver& driver, const KafkaRecord& record, std::uint64_t sequence) {
  return driver.turn_until([&] {
    return driver.sink().produce(record, sequence, {}, SinkDriver::now()).value() ==
           ProduceStatus::accepted;
  });
}

TEST(KafkaPartitions, NoBatchOvertakesOneThatFailedWhateverLimitsABatch) {
  for (const auto& [name, value] : {std::pair{"batch.num.messages", "2"}, {"batch.size", "400"}}) {
    MockBroker broker;
    broker.create_topic(kTopic, 1);
    SinkDriver driver(broker.bootstrap_servers(), {{name, value}, {"retry.backoff.ms", "1"}});
    broker.set_round_trip(5ms);
    for (int i = 0; i < 10; ++i) {
      broker.push_errors(test::kProduceRequest,
                         {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, RD_KAFKA_RESP_ERR_NO_ERROR});
    }
    ASSERT_TRUE(driver.produce_all(0, 40));
    ASSERT_TRUE(await_delivered(driver, 40)) << name;
    EXPECT_EQ(test::stored_numbers(broker), test::numbers_up_to(40)) << name;
  }
}

TEST(KafkaPartitions, OthersGoOnWhileOneWaitsForItsAcknowledgement) {
  MockBroker broker(2);
  broker.create_topic(kTopic, 2);
  broker.set_leader(kTopic, 0, -1);
  SinkDriver driver(broker.bootstrap_servers());
  KafkaRecord record;
  record.topic = kTopic;
  for (std::uint64_t sequence = 0; sequence < 100; ++sequence) {
    record.partition = static_cast<std::int32_t>(sequence % 2);
    ASSERT_TRUE(await_accepted(driver, record, sequence));
  }
  ASSERT_TRUE(await_delivered(driver, 50));
  record.partition.reset();
  for (std::uint64_t sequence = 100; sequence < 120; ++sequence) {
    ASSERT_TRUE(await_accepted(driver, record, sequence));
    driver.turn_until([] { return false; }, 10ms);
  }
  ASSERT_TRUE(await_delivered(driver, 70)) << "records without a key avoid the leaderless one";
  broker.set_leader(kTopic, 0, 1);
  EXPECT_TRUE(await_delivered(driver, 120));
}

TEST(KafkaPartitions, NoRecordOfABatchWithoutOffsetCountsAsDelivered) {
  MockBroker broker;
  broker.create_topic(kTopic, 1);
  SinkDriver driver(broker.bootstrap_servers());
  broker.push_errors(test::kProduceRequest,
                     {RD_KAFKA_RESP_ERR_NO_ERROR, RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER});
  ASSERT_TRUE(driver.produce_all(0, 2'000));
  ASSERT_TRUE(driver.turn_until([&] { return !driver.lost_.empty(); }));
  EXPECT_EQ(driver.lost_[0].kind, ErrorKind::transient);
  EXPECT_EQ(driver.delivered_, test::numbers_up_to(1));
  EXPECT_EQ(test::stored_numbers(broker), test::numbers_up_to(1));
}

TEST(KafkaPartitions, ABatchForADeletedTopicLosesTheProducer) {
  MockBroker broker;
  broker.create_topic(kTopic, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.produce_all(0, 10));
  ASSERT_TRUE(await_delivered(driver, 10));
  broker.set_topic_error(kTopic, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
  broker.push_errors(test::kProduceRequest,
                     std::vector(10'000, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART));
  ASSERT_TRUE(driver.produce_all(10, 20));
  ASSERT_TRUE(driver.turn_until([&] { return !driver.lost_.empty(); }));
  EXPECT_EQ(driver.lost_[0].kind, ErrorKind::transient);
  EXPECT_THAT(driver.lost_[0].message, ::testing::HasSubstr(kTopic));
  EXPECT_EQ(driver.delivered_.size(), 10U);
}

TEST(KafkaPartitions, KeysLandWhereTheLibraryPutsThem) {
  MockBroker broker;
  for (const std::string name :
       {"murmur2_random", "murmur2", "consistent_random", "consistent", "fnv1a_random", "fnv1a"}) {
    broker.create_topic(name, 7);
    SinkDriver driver(broker.bootstrap_servers(), {{"partitioner", name}});
    const KafkaHandle plain(rd_kafka_new(
        RD_KAFKA_PRODUCER, make_producer_conf(driver.settings())->release(), nullptr, 0));
    const TopicHandle topic(rd_kafka_topic_new(plain.get(), name.c_str(), nullptr));
    std::vector<std::optional<std::string>> keys;
    for (int i = 0; i < 30; ++i) keys.emplace_back("kü-" + std::to_string(i * i));
    if (name != "consistent_random") keys.emplace_back("");
    if (!name.ends_with("_random")) keys.emplace_back();
    KafkaRecord record;
    record.topic = name;
    for (const auto& key : keys) {
      record.key = key;
      ASSERT_TRUE(await_accepted(driver, record, 0));
      ASSERT_EQ(rd_kafka_produce(topic.get(), RD_KAFKA_PARTITION_UA, 0, nullptr, 0,
                                 key ? key->data() : nullptr, key ? key->size() : 0, nullptr),
                0);
    }
    ASSERT_TRUE(await_delivered(driver, keys.size()));
    ASSERT_TRUE(driver.turn_until([&] {
      rd_kafka_poll(plain.get(), 0);
      return rd_kafka_outq_len(plain.get()) == 0;
    }));
    std::map<std::optional<std::string>, std::vector<std::int32_t>> found;
    for (const auto& stored : test::read_topic(broker.bootstrap_servers(), name)) {
      found[stored.key].push_back(stored.partition);
    }
    for (const auto& key : keys) {
      ASSERT_EQ(found[key].size(), 2U) << name;
      EXPECT_EQ(found[key][0], found[key][1]) << name << ", key " << key.value_or("null");
      if (key && name.starts_with("murmur2")) {
        EXPECT_EQ(driver.sink().partition_of(name, murmur2(*key)), found[key][0]);
      }
    }
  }
}

}  // namespace
}  // namespace outrider
