#include "sinks/kafka/client/stall_diagnosis.h"

#include <span>
#include <utility>

#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

constexpr int kSyslogDebug = 7;
constexpr std::chrono::seconds kStallCheckInterval{1};
constexpr std::chrono::seconds kRefusalHolds{20};
/// An additional producer counts as disconnected once its batch has stalled this long without a
/// known cause. This exceeds the request timeout, after which a healthy producer reconnects.
constexpr std::chrono::seconds kStrandedAfter{20};
/// The number of request timeouts after which a batch's records are resent in smaller batches. That
/// may duplicate them, so the higher limit applies while other batches are being acknowledged.
constexpr int kTimeoutsMax = 2;
constexpr int kTimeoutsWithProgressMax = 4;
/// How long a connection error or throttling is remembered. librdkafka repeats a connection error
/// only every 30 s.
constexpr std::chrono::seconds kNoteHolds{60};

template <typename T>
std::span<const T> array_of(const T* first, int count) {
  return {first, static_cast<std::size_t>(count)};
}

/// Remedies for a partition that stalls; the error table's hints are for a single failed request.
constexpr std::pair<rd_kafka_resp_err_t, const char*> kStallRemedies[] = {
    {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, "bring the partition's replicas back"},
    {RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, "start the brokers that hold this partition"},
    {RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT, "check that broker and the network to it"},
    {RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED, "raise the Kafka quota of the relay's user"},
    {RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE,
     "check the brokers that hold the topic __transaction_state"},
};

Error stall_error(rd_kafka_resp_err_t code, std::string message) {
  Error error = transient(std::move(message), {}, rd_kafka_err2name(code));
  for (const auto& [known, remedy] : kStallRemedies) {
    if (known == code) error.hint = remedy;
  }
  return error;
}

struct PartitionView {
  rd_kafka_resp_err_t topic_error = RD_KAFKA_RESP_ERR_NO_ERROR;
  const rd_kafka_metadata_partition_t* partition = nullptr;
  std::string leader = "its leader";
};

PartitionView view_partition(const rd_kafka_metadata_t* metadata, const BatchInFlight& batch) {
  PartitionView view;
  if (metadata == nullptr) return view;
  for (const auto& topic : array_of(metadata->topics, metadata->topic_cnt)) {
    if (topic.topic != batch.topic) continue;
    view.topic_error = topic.err;
    for (const auto& partition : array_of(topic.partitions, topic.partition_cnt)) {
      if (partition.id == batch.partition) view.partition = &partition;
    }
  }
  for (const auto& broker : array_of(metadata->brokers, metadata->broker_cnt)) {
    if (view.partition == nullptr || broker.id != view.partition->leader) continue;
    view.leader += ", broker " + std::to_string(broker.id) + " at " + broker.host + ":" +
                   std::to_string(broker.port) + ",";
  }
  return view;
}

}  // namespace

std::optional<int> StallDiagnosis::configure(rd_kafka_conf_t* conf) {
  const bool has_own_debug = !get_property(conf, "debug").empty();
  // librdkafka adds a value of this property to those that are already set.
  if (!set_property(conf, "debug", "msg") || has_own_debug) return std::nullopt;
  return static_cast<int>(get_number(conf, "log_level"));
}

void StallDiagnosis::set_log_level(rd_kafka_t* client) const {
  if (log_level_) rd_kafka_set_log_level(client, batch_ ? kSyslogDebug : *log_level_);
}

bool StallDiagnosis::check_due(MonoTime now) {
  if (now < check_at_) return false;
  check_at_ = now + kStallCheckInterval;
  return true;
}

void StallDiagnosis::watch(std::optional<BatchInFlight> oldest, MonoTime now) {
  // Start collecting errors for a batch after one second in flight, before it counts as overdue, so
  // that the broker's error is known by the time the stall is reported.
  if (oldest && now - oldest->since < kStallCheckInterval) oldest.reset();
  if (oldest == batch_) return;
  batch_ = std::move(oldest);
  refusal_ = {};
  timeouts_ = hang_ups_ = 0;
  progressed_ = false;
  explained_at_ = now;
}

bool StallDiagnosis::stranded(const rd_kafka_metadata_t* metadata,
                              std::optional<std::int64_t> in_sync_min, MonoTime now) {
  if (!batch_ || batch_->producer == 0) return false;
  const auto* partition = view_partition(metadata, *batch_).partition;
  const bool sound = partition != nullptr && partition->leader >= 0 &&
                     (partition->isr_cnt == partition->replica_cnt ||
                      partition->isr_cnt >= in_sync_min.value_or(0));
  if (!sound || refusal_.holds(now) || throttling_.holds(now)) explained_at_ = now;
  return now - explained_at_ >= kStrandedAfter;
}

bool StallDiagnosis::keeps_timing_out() const {
  return timeouts_ >= (progressed_ ? kTimeoutsWithProgressMax : kTimeoutsMax);
}

bool StallDiagnosis::take_log_line(rd_kafka_event_t* event, MonoTime now) {
  const char* facility = nullptr;
  const char* text = nullptr;
  int level = 0;
  if (rd_kafka_event_log(event, &facility, &text, &level) != 0) return false;
  if (facility == nullptr || text == nullptr) return false;
  const std::string_view name = facility;
  if (name == "MSGSET") take_produce_line(text, now);
  if (name == "FAIL" && level < kSyslogDebug) connection_ = {text, now + kNoteHolds};
  return log_level_ && level > *log_level_;
}

// Extracts the stalled batch's error from a librdkafka debug line such as "… orders [0]: MessageSet
// with … encountered error: Broker: Request timed out (actions …)"
void StallDiagnosis::take_produce_line(std::string_view text, MonoTime now) {
  if (!batch_ || text.find("encountered error: ") == text.npos) return;
  const std::string partition =
      " " + batch_->topic + " [" + std::to_string(batch_->partition) + "]";
  if (text.find(partition) == text.npos) return;
  // Count request timeouts. This also matches "Timed out in queue", which librdkafka logs for a
  // request that was only partly sent.
  if (text.find(rd_kafka_err2str(RD_KAFKA_RESP_ERR__TIMED_OUT)) != text.npos) ++timeouts_;
  if (text.find(rd_kafka_err2str(RD_KAFKA_RESP_ERR__TRANSPORT)) != text.npos) {
    has_hung_up_again_ = ++hang_ups_ > 1;
  }
  for (const KafkaErrorRow& row : kafka_error_table()) {
    const std::string error = std::string("error: ") + rd_kafka_err2str(row.code) + " (";
    if (row.code > 0 && text.find(error) != text.npos) {
      refusal_ = {kafka_error_text(row.code), now + kRefusalHolds};
      refusal_code_ = row.code;
    }
  }
}

void StallDiagnosis::take_statistics(const ClientStatistics& statistics, MonoTime now) {
  for (const BrokerStatistics& broker : statistics.brokers) {
    if (broker.throttle_avg_s < 1) continue;
    throttling_ = {"broker " + std::to_string(broker.id) + " throttles this client by " +
                       std::to_string(static_cast<std::int64_t>(broker.throttle_avg_s)) +
                       " s a request: it is over its quota",
                   now + kNoteHolds};
  }
}

Error StallDiagnosis::reason(const BatchInFlight& batch, const rd_kafka_metadata_t* metadata,
                             std::optional<std::int64_t> in_sync_min, MonoTime now) const {
  const std::string head =
      "partition " + std::to_string(batch.partition) + " of " + quoted_topic(batch.topic);
  const PartitionView view = view_partition(metadata, batch);
  if (view.topic_error != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return stall_error(view.topic_error, head + ": " + kafka_error_text(view.topic_error));
  }
  std::string replicas;
  if (const auto* partition = view.partition) {
    if (partition->leader < 0)
      return stall_error(RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, head + " has no leader");
    const std::string count = " has " + std::to_string(partition->isr_cnt) + " of " +
                              std::to_string(partition->replica_cnt) + " replicas in sync";
    // Kafka 4 caps min.insync.replicas at the replica count, so a full ISR is always enough.
    if (partition->isr_cnt < partition->replica_cnt) {
      if (partition->isr_cnt < in_sync_min.value_or(0)) {
        return stall_error(RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
                           head + count + ", below min.insync.replicas " +
                               std::to_string(in_sync_min.value_or(0)));
      }
      replicas = "; it" + count;
    }
  }
  if (batch == batch_ && refusal_.holds(now)) {
    Error error = stall_error(refusal_code_,
                              head + ": " + view.leader + " answers " + refusal_.text + replicas);
    if (error.hint.empty()) error.hint = send_error(refusal_code_, batch.topic, true).hint;
    return error;
  }
  if (throttling_.holds(now)) {
    return stall_error(RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED, head + ": " + throttling_.text);
  }
  if (batch == batch_ && hang_ups_ > 1) {
    Error error = silence(RD_KAFKA_RESP_ERR__TRANSPORT,
                          head + ": " + view.leader + " keeps closing the connection", now);
    error.hint =
        "check that broker's log and the network to it; if its socket.request.max.bytes is below "
        "the size of a batch, raise that, or lower batch.size in kafka.properties";
    return error;
  }
  return silence(RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT,
                 head + ": " + view.leader + " sends no acknowledgement" + replicas, now);
}

Error StallDiagnosis::silence(rd_kafka_resp_err_t code, const std::string& what,
                              MonoTime now) const {
  Error error = stall_error(code, what + connection_note(now));
  error.summary = what;
  return error;
}

std::string StallDiagnosis::connection_note(MonoTime now) const {
  return connection_.holds(now) ? "; last connection error: " + connection_.text : "";
}

}  // namespace outrider
