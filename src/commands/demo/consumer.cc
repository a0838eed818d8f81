#include "commands/demo/consumer.h"

#include <librdkafka/rdkafka.h>

#include "commands/demo/interrupt.h"
#include "commands/demo/kafka_client.h"

namespace outrider::demo {
namespace {

using namespace std::chrono_literals;

constexpr int kQueryTimeoutMs = 1'000;

Result<KafkaHandle> make_client(const std::string& bootstrap_servers, bool quick_fetch) {
  const std::map<std::string, std::string> properties = {
      {"bootstrap.servers", bootstrap_servers},
      {"client.id", "outrider-demo-consumer"},
      {"fetch.wait.max.ms", quick_fetch ? "2" : "100"},
      {"fetch.error.backoff.ms", "20"},
      {"reconnect.backoff.ms", "20"},
      {"reconnect.backoff.max.ms", "200"},
  };
  return make_quiet_client(RD_KAFKA_CONSUMER, properties);
}

/// Where a partition ends now. A topic just made may have no leader for a moment.
Result<std::int64_t> end_offset(rd_kafka_t* client, const std::string& topic,
                                std::int32_t partition) {
  const auto limit = std::chrono::steady_clock::now() + 10s;
  for (;;) {
    std::int64_t low = 0;
    std::int64_t high = 0;
    const rd_kafka_resp_err_t code = rd_kafka_query_watermark_offsets(
        client, topic.c_str(), partition, &low, &high, kQueryTimeoutMs);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return high;
    if (std::chrono::steady_clock::now() > limit) {
      return fail(ErrorKind::configuration,
                  "cannot read topic \"" + topic + "\": " + rd_kafka_err2str(code),
                  "check that the broker can be reached from here", rd_kafka_err2name(code));
    }
    OUTRIDER_TRY(sleep_for(50ms));
  }
}

}  // namespace

Consumer::~Consumer() {
  for (const auto& [topic, partitions] : topics_) {
    for (std::int32_t partition = 0; partition < partitions; ++partition) {
      rd_kafka_consume_stop(topic.get(), partition);
    }
  }
}

Result<std::unique_ptr<Consumer>> Consumer::create(const std::string& bootstrap_servers,
                                                   const std::vector<std::string>& topics,
                                                   int partitions, bool quick_fetch) {
  std::unique_ptr<Consumer> consumer(new Consumer);
  OUTRIDER_TRY(consumer->client_, make_client(bootstrap_servers, quick_fetch));
  consumer->queue_.reset(rd_kafka_queue_new(consumer->client_.get()));
  for (const std::string& name : topics) {
    rd_kafka_topic_t* topic = rd_kafka_topic_new(consumer->client_.get(), name.c_str(), nullptr);
    consumer->topics_.emplace_back(topic, 0);
    for (std::int32_t partition = 0; partition < partitions; ++partition) {
      OUTRIDER_TRY(std::int64_t begin, end_offset(consumer->client_.get(), name, partition));
      if (rd_kafka_consume_start_queue(topic, partition, begin, consumer->queue_.get()) != 0) {
        return fail(ErrorKind::fatal, "cannot read topic \"" + name + "\"");
      }
      consumer->topics_.back().second = partition + 1;
    }
  }
  return consumer;
}

std::optional<ReadRecord> Consumer::next(std::chrono::milliseconds wait) {
  rd_kafka_message_t* message =
      rd_kafka_consume_queue(queue_.get(), static_cast<int>(wait.count()));
  if (message == nullptr) return std::nullopt;
  std::optional<ReadRecord> record;
  // Anything else is an outage, and the client comes back by itself.
  if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
    record = ReadRecord{rd_kafka_topic_name(message->rkt),
                        message->partition,
                        message->offset,
                        std::string(nullable_bytes(message->key, message->key_len).value_or("")),
                        std::string(nullable_bytes(message->payload, message->len).value_or("")),
                        event_id_of(*message),
                        std::chrono::steady_clock::now()};
  }
  rd_kafka_message_destroy(message);
  return record;
}

}  // namespace outrider::demo
