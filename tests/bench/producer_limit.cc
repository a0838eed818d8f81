// The limit of the Kafka client: sends the rows of a data set from memory, with the relay's
// settings and nothing else to do.
//
// Records are those that a relay would send: topic, key, a payload of the same length that
// compresses as badly, and the id as a header. Waits to be stopped when all are acknowledged; exits
// 1 with a reason. One thread beside the client's own.
//
// Usage: producer_limit BROKERS TOPIC_PREFIX FIRST_NUMBER ROWS PAYLOAD_BYTES
#include <librdkafka/rdkafka.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "bench/payload.h"

namespace {

constexpr std::array<const char*, 3> kEventTypes = {"OrderPlaced", "OrderPaid", "OrderShipped"};
constexpr std::uint64_t kKeys = 1'000;
constexpr std::size_t kPayloadPoolBytes = 4'000'000;
constexpr char kId[] = "5eed0001-c0ff-4eee-8000-000000000000";
constexpr std::size_t kIdBytes = sizeof kId - 1;

// As src/sinks/kafka/client/producer_config.cc has them.
constexpr std::array<std::pair<const char*, const char*>, 7> kSettings = {
    {{"enable.idempotence", "true"},
     {"acks", "all"},
     {"compression.codec", "lz4"},
     {"linger.ms", "0"},
     {"socket.nagle.disable", "true"},
     {"partitioner", "murmur2_random"},
     {"queue.buffering.max.messages", "20000"}}};

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "producer_limit: %s\n", why.c_str());
  std::exit(1);
}

void on_report(rd_kafka_t*, const rd_kafka_message_t* message, void*) {
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) fail(rd_kafka_err2str(message->err));
}

rd_kafka_t* make_producer(const char* brokers) {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  char error[512];
  const auto set = [&](const char* name, const char* value) {
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error) != RD_KAFKA_CONF_OK) fail(error);
  };
  set("bootstrap.servers", brokers);
  for (const auto& [name, value] : kSettings) set(name, value);
  rd_kafka_conf_set_dr_msg_cb(conf, on_report);
  rd_kafka_t* producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
  if (producer == nullptr) fail(error);
  return producer;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6) fail("usage: BROKERS TOPIC_PREFIX FIRST_NUMBER ROWS PAYLOAD_BYTES");
  rd_kafka_t* const producer = make_producer(argv[1]);
  const std::string prefix = argv[2];
  const std::uint64_t first = std::strtoull(argv[3], nullptr, 10);
  const std::uint64_t rows = std::strtoull(argv[4], nullptr, 10);
  const std::size_t size = std::strtoull(argv[5], nullptr, 10);
  // Made beforehand, since a relay does not pay for that. Far more than fit into one batch.
  std::vector<std::string> lines(1 + kPayloadPoolBytes / size);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const std::string payload = outrider::bench::make_payload(i, size);
    lines[i] = payload.substr(payload.find(','));
  }
  for (std::uint64_t number = first; number < first + rows; ++number) {
    const std::string topic = prefix + kEventTypes[number % kEventTypes.size()];
    const std::string key = "key-" + std::to_string(number % kKeys);
    const std::string& line = lines[number % lines.size()];
    const std::string payload = "{\"n\": " + std::to_string(number) + line;
    rd_kafka_resp_err_t code;
    while ((code = rd_kafka_producev(
                producer, RD_KAFKA_V_TOPIC(topic.c_str()), RD_KAFKA_V_KEY(key.data(), key.size()),
                RD_KAFKA_V_VALUE(const_cast<char*>(payload.data()), payload.size()),
                RD_KAFKA_V_HEADER("id", kId, kIdBytes), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                RD_KAFKA_V_END)) == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
      rd_kafka_poll(producer, 1);
    }
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) fail(rd_kafka_err2str(code));
    rd_kafka_poll(producer, 0);
  }
  while (rd_kafka_outq_len(producer) > 0) rd_kafka_poll(producer, 100);
  // Whoever measures us wants to look at the process before it ends.
  ::pause();
  return 0;
}
