#include "commands/verify/kafka_reader.h"

#include <algorithm>
#include <utility>

#include "sinks/kafka/client/admin_requests.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/metadata_request.h"

namespace outrider::verify {
namespace {

constexpr rd_kafka_resp_err_t kNoError = RD_KAFKA_RESP_ERR_NO_ERROR;
/// Ctrl-C cannot interrupt a librdkafka request, so the first attempt has a short timeout.
constexpr int kFirstAttemptMs = 1'000;
constexpr int kLongestAttemptMs = 4'000;

constexpr std::pair<const char*, const char*> kConsumerSettings[] = {
    // Small fetches bound memory, since a response is decompressed as a whole. Brokers still
    // deliver a batch that exceeds these limits.
    {"message.max.bytes", "262144"},
    {"fetch.max.bytes", "262144"},
    {"max.partition.fetch.bytes", "262144"},
    {"queued.min.messages", "10000"},
    {"queued.max.messages.kbytes", "4096"},
    {"client.rack", ""},  // Read from leaders, since a follower may lack acknowledged records.
};

Error read_error(rd_kafka_resp_err_t code, const std::string& what) {
  Error error = kafka_error(code, what);
  if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
    error.hint = "grant the Kafka user READ on the topic, or log in as another one with --set";
  }
  return error;
}

std::optional<TopicPolicy> policy_of(const TopicLimits& limits, WallTime now) {
  if (!limits.compacts || (!*limits.compacts && !limits.deletes)) return std::nullopt;
  const std::int64_t retention_ms = limits.retention_ms.value_or(-1);
  TopicPolicy policy;
  policy.compacts = *limits.compacts;
  policy.limits_size = limits.deletes && limits.retention_bytes.value_or(-1) >= 0;
  if (limits.deletes && retention_ms >= 0) {
    policy.expired_before_ms =
        std::chrono::floor<std::chrono::milliseconds>(now).time_since_epoch().count() -
        retention_ms;
  }
  return policy;
}

}  // namespace

KafkaReader::KafkaReader(std::unique_ptr<ClientInstance> instance, const Options& options,
                         Activity& activity)
    : instance_(std::move(instance)), timeout_(options.timeout_seconds), activity_(activity) {
  // Kafka events must not wake the event loop, because nothing consumes them during database reads.
  instance_->set_waking(false);
}

Result<std::unique_ptr<KafkaReader>> KafkaReader::connect(const ProducerSettings& settings,
                                                          const Options& options,
                                                          Activity& activity, Reads reads) {
  OUTRIDER_TRY(ConfHandle conf, make_reader_conf(settings));
  if (reads == Reads::aborted_too) {
    OUTRIDER_TRY(set_property(conf.get(), "isolation.level", "read_uncommitted"));
  }
  for (const auto& [name, value] : kConsumerSettings) {
    OUTRIDER_TRY(set_property(conf.get(), name, value));
  }
  OUTRIDER_TRY(auto instance, ClientInstance::create(&activity.loop(), std::move(conf),
                                                     settings.oauth, RD_KAFKA_CONSUMER));
  std::unique_ptr<KafkaReader> client(new KafkaReader(std::move(instance), options, activity));
  const Request list_brokers = [&client](int timeout_ms) {
    return fetch_metadata(client->instance().client(), kTopicsInUse, timeout_ms).code;
  };
  OUTRIDER_TRY(client->retry("cannot reach Kafka", list_brokers));
  return client;
}

Result<std::int32_t> KafkaReader::partition_count(rd_kafka_topic_t* topic) {
  std::int32_t count = 0;
  const Request look_up = [&](int timeout_ms) {
    const auto [code, metadata] = fetch_metadata(instance_->client(), {topic}, timeout_ms);
    if (code != kNoError) return code;
    if (metadata->topic_cnt != 1) return RD_KAFKA_RESP_ERR__PARTIAL;
    count = metadata->topics[0].partition_cnt;
    return is_missing_topic(metadata->topics[0].err) ? kNoError : metadata->topics[0].err;
  };
  const std::string name = rd_kafka_topic_name(topic);
  OUTRIDER_TRY(retry("cannot look up topic \"" + name + "\"", look_up));
  return count;
}

Result<std::vector<std::int64_t>> KafkaReader::offsets(const std::string& topic,
                                                       std::int32_t partitions,
                                                       std::int64_t which) {
  std::vector<std::int64_t> found(static_cast<std::size_t>(partitions));
  const Request list_offsets = [&](int timeout_ms) {
    const PartitionListHandle list(rd_kafka_topic_partition_list_new(partitions));
    for (std::int32_t i = 0; i < partitions; ++i) {
      rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), i)->offset = which;
    }
    const auto code = rd_kafka_offsets_for_times(instance_->client(), list.get(), timeout_ms);
    if (code != kNoError) return code;
    for (std::int32_t i = 0; i < partitions; ++i) {
      const rd_kafka_topic_partition_t& each = list->elems[i];
      if (each.err != kNoError) return each.err;
      if (each.offset < 0 && which < 0) return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
      found[static_cast<std::size_t>(each.partition)] = each.offset;
    }
    return kNoError;
  };
  OUTRIDER_TRY(retry("cannot get the offsets of topic \"" + topic + "\"", list_offsets));
  return found;
}

Result<std::optional<TopicPolicy>> KafkaReader::policy(const std::string& topic) {
  std::optional<TopicPolicy> found;
  const Request describe_configs = [&](int timeout_ms) {
    rd_kafka_t* client = instance_->client();
    const QueueHandle queue(rd_kafka_queue_new(client));
    request_topic_settings({client, queue.get(), std::chrono::milliseconds(timeout_ms)}, {topic});
    const EventHandle event(rd_kafka_queue_poll(queue.get(), 2 * timeout_ms));
    const auto code = event ? rd_kafka_event_error(event.get()) : RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (code != kNoError) return code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE ? kNoError : code;
    const std::vector<DescribedTopic> answers = described_topics(event.get());
    if (answers.size() == 1) found = policy_of(answers[0].limits, activity_.now().wall);
    return kNoError;
  };
  OUTRIDER_TRY(retry("cannot read the settings of topic \"" + topic + "\"", describe_configs));
  return found;
}

// After finding the fetch queue full, a broker thread of librdkafka 2.0 sleeps for up to a second
// unless it has a request to send. Wake it with an offset query, whose result is ignored.
void KafkaReader::resume_fetching(const std::string& topic, std::int32_t partition) {
  const PartitionListHandle list(rd_kafka_topic_partition_list_new(1));
  rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), partition)->offset =
      RD_KAFKA_OFFSET_END;
  rd_kafka_offsets_for_times(instance_->client(), list.get(), kFirstAttemptMs);
}

Result<> KafkaReader::take_error(rd_kafka_event_t* event) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__PARTITION_EOF || code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    return {};
  }
  const Error cause = connection_error(code, rd_kafka_event_error_string(event));
  last_error_ = cause.message;
  const PartitionHandle where(rd_kafka_event_topic_partition(event));
  const std::string what = where ? "topic \"" + std::string(where->topic) + "\"" : "from Kafka";
  Error error = code == RD_KAFKA_RESP_ERR__AUTHENTICATION ? cause : read_error(code, what);
  // An undecodable batch is fatal: the client would skip it, and its events would look missing.
  if (code == RD_KAFKA_RESP_ERR__BAD_MSG || code == RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED) {
    error.kind = ErrorKind::fatal;
    error.hint = "see whether another consumer can read the topic, then run the command again";
  } else if (error.kind != ErrorKind::configuration) {
    return {};
  }
  error.message = "cannot read " + what + ": " + last_error_;
  return fail(std::move(error));
}

tl::unexpected<Error> KafkaReader::timed_out(const std::string& what) const {
  return fail(ErrorKind::transient,
              what + " within " + std::to_string(timeout_.count()) + " s" +
                  (last_error_.empty() ? "" : ": " + last_error_),
              "check kafka.bootstrap_servers and the brokers, or raise --timeout");
}

Result<> KafkaReader::retry(const std::string& what, const Request& request) {
  const MonoTime deadline = activity_.now().mono + timeout_;
  last_error_.clear();
  for (int ms = kFirstAttemptMs;; ms = std::min(2 * ms, kLongestAttemptMs)) {
    while (const EventHandle event = instance_->poll()) {
      if (rd_kafka_event_type(event.get()) == RD_KAFKA_EVENT_ERROR) {
        OUTRIDER_TRY(take_error(event.get()));
      }
    }
    if (activity_.now().mono >= deadline) return timed_out(what);
    const rd_kafka_resp_err_t code = request(ms);
    if (code == kNoError) return activity_.wait(MonoTime{});
    Error error = read_error(code, what);
    if (error.kind == ErrorKind::configuration) return fail(std::move(error));
    if (last_error_.empty()) last_error_ = rd_kafka_err2str(code);
    OUTRIDER_TRY(activity_.wait());
  }
}

}  // namespace outrider::verify
