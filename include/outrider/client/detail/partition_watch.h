// PartitionWatch: asks the brokers every five seconds about the inbox's partitions and topics.
//
// librdkafka learns a partition's end only by fetching, says nothing while a broker hangs, and
// tells only once of a topic that is missing. Thread: the inbox's.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/errand.h"
#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/kafka.h"

namespace outrider::client_detail {

using Offsets = std::map<TopicPartition, std::int64_t>;

/// Adds the partitions' beginnings or ends, as `which` says, to `offsets`. Blocks.
inline rd_kafka_resp_err_t look_up_offsets(rd_kafka_t* client,
                                           const std::vector<TopicPartition>& places,
                                           std::int64_t which, int timeout_ms, Offsets& offsets) {
  const PartitionList list = list_of(places, which);
  const rd_kafka_resp_err_t error = rd_kafka_offsets_for_times(client, list.get(), timeout_ms);
  for (int i = 0; error == RD_KAFKA_RESP_ERR_NO_ERROR && i < list->cnt; ++i) {
    const rd_kafka_topic_partition_t& each = list->elems[i];
    if (each.offset >= 0) offsets[{each.topic, each.partition}] = each.offset;
  }
  return error;
}

class PartitionWatch {
 public:
  struct Question {
    std::vector<TopicPartition> assigned;
    std::vector<std::string> other_topics;  ///< Patterns among them are passed over.
  };

  struct Answer {
    InboxClock::time_point asked_at;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    Offsets ends = {};
    std::optional<std::vector<std::string>> missing_topics = {};  ///< Nothing if it is not known.
  };

  bool is_due() const { return !errand_.is_out() && InboxClock::now() >= due_; }
  void hurry() { due_ = {}; }

  void ask(rd_kafka_t* client, Question question) {
    due_ = InboxClock::now() + kInterval;
    errand_.send([client, asked = std::move(question)] { return look_up(client, asked); });
  }

  /// Never waits.
  std::optional<Answer> take_answer() { return errand_.take(); }

  /// Waits for a look-up that is under way. Call it before the client is destroyed.
  void finish() { errand_.finish(); }

 private:
  using Topic = std::unique_ptr<rd_kafka_topic_t, Release<&rd_kafka_topic_destroy>>;
  using Metadata = std::unique_ptr<const rd_kafka_metadata_t, Release<&rd_kafka_metadata_destroy>>;

  static constexpr std::chrono::seconds kInterval{5};
  static constexpr int kTimeoutMs = 3'000;

  static Answer look_up(rd_kafka_t* client, const Question& question) {
    Answer answer{InboxClock::now()};
    std::vector<std::string> missing;
    for (const std::string& name : question.other_topics) {
      if (name[0] == '^') continue;
      const Topic topic(rd_kafka_topic_new(client, name.c_str(), nullptr));
      const Metadata metadata = topic ? describe(client, topic.get(), answer.error) : nullptr;
      if (answer.error != RD_KAFKA_RESP_ERR_NO_ERROR) return answer;
      if (!metadata || metadata->topic_cnt == 0 || metadata->topics[0].partition_cnt == 0) {
        missing.push_back(name);
      }
    }
    answer.missing_topics = std::move(missing);
    if (question.assigned.empty()) {
      describe(client, nullptr, answer.error);
    } else {
      answer.error =
          look_up_offsets(client, question.assigned, RD_KAFKA_OFFSET_END, kTimeoutMs, answer.ends);
    }
    return answer;
  }

  static Metadata describe(rd_kafka_t* client, rd_kafka_topic_t* topic,
                           rd_kafka_resp_err_t& error) {
    const rd_kafka_metadata_t* metadata = nullptr;
    error = rd_kafka_metadata(client, 0, topic, &metadata, kTimeoutMs);
    return Metadata(metadata);
  }

  InboxClock::time_point due_{};
  Errand<Answer> errand_;
};

}  // namespace outrider::client_detail
