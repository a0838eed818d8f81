// PartitionQueues over a bare client and the mock cluster, with a clock that the test moves.

#include "sinks/kafka/batches/partition_queues.h"

#include <gmock/gmock.h>

#include "sinks/kafka/client/client_conf.h"
#include "support/cpp/mock_broker.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

/// It has seen the path carry megabytes at once.
BatchPace fast_pace() {
  BatchPace pace;
  pace.acknowledged("t", {.bytes = 10'000'000}, MonoTime{});
  return pace;
}

class PartitionQueuesTest : public ::testing::Test {
 protected:
  /// The partition has acknowledged one record, so the next ones are queued.
  void SetUp() override {
    broker_.create_topic("t", 1);
    ProducerSettings settings;
    settings.bootstrap_servers = broker_.bootstrap_servers();
    settings.properties = {{"statistics.interval.ms", "20"}};
    ConfHandle conf = make_producer_conf(settings).value();
    const std::optional<RequestMerging> merging = RequestMerging::enable(conf.get());
    client_ = ClientInstance::create(nullptr, std::move(conf), {}).value();
    topic_.reset(rd_kafka_topic_new(client_->client(), "t", nullptr));
    pool_.emplace(*client_, 1);
    queues_.emplace(*pool_, Partitioner("murmur2", 0ms), fast_pace(), merging);
    add(1);
    ASSERT_EQ(next_batch(), 1U);
  }

  void add(int records, std::string_view value = {}) {
    TopicLimits limits;
    limits.partitions.count = 1;
    KafkaRecord record;
    record.value = value;
    for (int i = 0; i < records; ++i) {
      ASSERT_TRUE(queues_->add(topic_.get(), limits, record, 0, now_).value_or(false));
    }
  }

  EventHandle next_event(rd_kafka_event_type_t type) {
    EventHandle event;
    while (rd_kafka_event_type(event.get()) != type) {
      event = client_->poll(1'000);
    }
    return event;
  }

  /// Sends what is due; returns the size of the batch that the broker acknowledges next.
  std::size_t next_batch() {
    EXPECT_EQ(queues_->send_batches(now_), nullptr);
    const EventHandle reports = next_event(RD_KAFKA_EVENT_DR);
    std::size_t size = 0;
    while (const rd_kafka_message_t* message = rd_kafka_event_message_next(reports.get())) {
      queues_->acknowledged(*message, now_);
      ++size;
    }
    return size;
  }

  std::string next_statistics() {
    return rd_kafka_event_stats(next_event(RD_KAFKA_EVENT_STATS).get());
  }

  test::MockBroker broker_;
  std::unique_ptr<ClientInstance> client_;
  TopicHandle topic_;
  std::optional<ProducerPool> pool_;
  std::optional<PartitionQueues> queues_;
  MonoTime now_{1h};
};

TEST_F(PartitionQueuesTest, SentBatchesLeaveNothingBehindInTheClient) {
  for (int batch = 0; batch < 50; ++batch) {
    add(3);
    ASSERT_EQ(next_batch(), 3U);
  }
  const std::string statistics = next_statistics();
  EXPECT_THAT(statistics, HasSubstr("\"fetchq_cnt\":0,"));
  // A report may have been made in the middle of the last batch, with its two markers.
  EXPECT_THAT(statistics, Not(ContainsRegex("\"fetchq_cnt\":([3-9]|[0-9][0-9])")));
}

TEST_F(PartitionQueuesTest, GatheringEndsByTimeBySizeOrWhenNoMoreRecordsCome) {
  const auto due = [this](MonoTime at) { return queues_->deadline() <= at; };
  add(2);
  ASSERT_EQ(next_batch(), 2U);
  queues_->pace().set_reading(true);
  for (int i = 0; i < 2'000; ++i) queues_->pace().added(true, now_ + 20ms);
  add(2);
  EXPECT_FALSE(due(now_ + 49ms));
  EXPECT_TRUE(due(now_ + 50ms));

  add(4, std::string(std::size_t{128} * 1024, 'x'));
  ASSERT_TRUE(due(now_));
  ASSERT_EQ(next_batch(), 6U);

  add(1);
  EXPECT_FALSE(due(now_));
  queues_->pace().set_reading(false);
  EXPECT_TRUE(due(now_));
}

}  // namespace
}  // namespace outrider
