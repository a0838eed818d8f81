#include "sinks/kafka/batches/metadata_refresh.h"

#include <algorithm>
#include <string>
#include <utility>

#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

/// How often to check whether metadata needs a refresh, and the timeout of that request.
constexpr std::chrono::milliseconds kRefreshCheckInterval{1'000};
/// Metadata refreshes back off during a stall, because large responses further delay queued
/// batches.
constexpr std::chrono::milliseconds kStallPauseFirst{500};
constexpr std::chrono::milliseconds kStallPauseMax{4'500};

Result<> apply_metadata(const rd_kafka_metadata_t& metadata, TopicCatalog& catalog,
                        const PartitionQueues& queues, MonoTime now) {
  for (int i = 0; i < metadata.topic_cnt; ++i) {
    rd_kafka_metadata_topic_t topic = metadata.topics[i];
    if (is_missing_topic(topic.err) || topic.err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
      topic.partition_cnt = 0;
    } else if (topic.err != RD_KAFKA_RESP_ERR_NO_ERROR) {
      continue;
    }
    if (queues.open_beyond(catalog.update(topic, now), topic.partition_cnt)) {
      const rd_kafka_resp_err_t code =
          topic.partition_cnt > 0 ? RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION : topic.err;
      return fail(
          ErrorKind::transient,
          "cannot send to topic \"" + std::string(topic.topic) + "\": " + rd_kafka_err2str(code),
          "nothing to do: the relay looks the topic up again", rd_kafka_err2name(code));
    }
  }
  return {};
}

}  // namespace

MetadataRefresh::MetadataRefresh(rd_kafka_t* client)
    : client_(client),
      interval_(get_number(rd_kafka_conf(client), "topic.metadata.refresh.interval.ms")) {}

Result<> MetadataRefresh::drive(TopicCatalog& catalog, const PartitionQueues& queues,
                                bool connected, bool stalled, MonoTime now) {
  if (request_) {
    std::optional<MetadataAnswer> answer = request_->poll(now);
    if (!answer) return {};
    request_.reset();
    if (answer->metadata == nullptr) return {};
    refreshed_at_ = answered_at_ = now;
    answer_ = std::move(answer->metadata);
    return apply_metadata(*answer_, catalog, queues, now);
  }
  if (queues.unused()) refreshed_at_ = now;
  if (now < check_at_) return {};
  check_at_ = now + std::min(interval_, kRefreshCheckInterval);
  if (!stalled) stall_pause_ = {};
  const bool stall_due = stalled && now - refreshed_at_ >= stall_pause_;
  if (connected && (now - refreshed_at_ >= interval_ || catalog.unsettled() || stall_due)) {
    if (stalled) stall_pause_ = std::min(2 * stall_pause_ + kStallPauseFirst, kStallPauseMax);
    request_ = request_metadata(client_, kTopicsInUse, kRefreshCheckInterval, now);
  }
  return {};
}

std::optional<MonoTime> MetadataRefresh::deadline(bool records_open) const {
  if (request_) return request_->deadline();
  if (records_open) return check_at_;
  return std::max(check_at_, refreshed_at_ + interval_);
}

}  // namespace outrider
