// PartitionWatch: asks the brokers every five seconds about the inbox's partitions.
//
// librdkafka learns a partition's end only by fetching, and says nothing while a broker hangs. Its
// look-ups block, so a helper thread makes them while events go on. Thread: the inbox's.
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/kafka.h"

namespace outrider::client_detail {

class PartitionWatch {
 public:
  using Offsets = std::map<TopicPartition, std::int64_t>;

  struct Question {
    std::vector<TopicPartition> assigned;
    std::vector<TopicPartition> unread;  ///< Those of them whose position is not known yet.
  };

  struct Answer {
    InboxClock::time_point asked_at;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    Offsets ends = {};
    Offsets starts = {};                                ///< Where the unread partitions will begin.
    std::map<std::string, std::string> topic_ids = {};  ///< Empty before librdkafka 2.3.
  };

  bool is_due() const { return !answer_.valid() && InboxClock::now() >= due_; }
  void hurry() { due_ = {}; }

  void ask(rd_kafka_t* client, Question question) {
    due_ = InboxClock::now() + kInterval;
    try {
      answer_ =
          std::async(std::launch::async, &PartitionWatch::look_up, client, std::move(question));
    } catch (const std::system_error&) {
      // Without a thread, the figures stay as they are until the next time.
    }
  }

  /// Never waits.
  std::optional<Answer> take_answer() {
    if (!answer_.valid() ||
        answer_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      return std::nullopt;
    }
    return answer_.get();
  }

  /// Waits for a look-up that is under way. Call it before the client is destroyed.
  void finish() { answer_ = {}; }

 private:
  static constexpr std::chrono::seconds kInterval{5};
  static constexpr int kTimeoutMs = 3'000;

  static Answer look_up(rd_kafka_t* client, const Question& question) {
    Answer answer{InboxClock::now()};
    if (question.assigned.empty()) {
      const rd_kafka_metadata_t* metadata = nullptr;
      answer.error = rd_kafka_metadata(client, 0, nullptr, &metadata, kTimeoutMs);
      if (metadata != nullptr) rd_kafka_metadata_destroy(metadata);
      return answer;
    }
    const PartitionList ends = list_of(question.assigned, RD_KAFKA_OFFSET_END);
    answer.error = rd_kafka_offsets_for_times(client, ends.get(), kTimeoutMs);
    if (answer.error != RD_KAFKA_RESP_ERR_NO_ERROR) return answer;
    add_offsets(*ends, answer.ends);
    if (!question.unread.empty()) answer.starts = starts_of(client, question.unread);
    answer.topic_ids = ids_of(client, question.assigned);
    return answer;
  }

  static Offsets starts_of(rd_kafka_t* client, const std::vector<TopicPartition>& places) {
    const PartitionList first = list_of(places, RD_KAFKA_OFFSET_BEGINNING);
    const PartitionList committed = list_of(places, RD_KAFKA_OFFSET_INVALID);
    Offsets starts;
    if (rd_kafka_committed(client, committed.get(), kTimeoutMs) == RD_KAFKA_RESP_ERR_NO_ERROR) {
      rd_kafka_offsets_for_times(client, first.get(), kTimeoutMs);
      add_offsets(*first, starts);
      add_offsets(*committed, starts);
    }
    return starts;
  }

  static void add_offsets(const rd_kafka_topic_partition_list_t& list, Offsets& offsets) {
    for (int i = 0; i < list.cnt; ++i) {
      const rd_kafka_topic_partition_t& each = list.elems[i];
      if (each.offset >= 0) offsets[{each.topic, each.partition}] = each.offset;
    }
  }

  static std::map<std::string, std::string> ids_of(
      [[maybe_unused]] rd_kafka_t* client,
      [[maybe_unused]] const std::vector<TopicPartition>& places) {
    std::map<std::string, std::string> ids;
#if RD_KAFKA_VERSION >= 0x02030000
    std::vector<const char*> names;
    for (const auto& [topic, partition] : places) {
      if (names.empty() || topic != names.back()) names.push_back(topic.c_str());
    }
    const std::unique_ptr<rd_kafka_TopicCollection_t, Release<&rd_kafka_TopicCollection_destroy>>
        topics(rd_kafka_TopicCollection_of_topic_names(names.data(), names.size()));
    const KafkaQueue queue(rd_kafka_queue_new(client));
    rd_kafka_DescribeTopics(client, topics.get(), nullptr, queue.get());
    const KafkaEvent event(rd_kafka_queue_poll(queue.get(), kTimeoutMs));
    if (!event || rd_kafka_event_error(event.get()) != RD_KAFKA_RESP_ERR_NO_ERROR) return ids;
    std::size_t count = 0;
    const rd_kafka_TopicDescription_t** described = rd_kafka_DescribeTopics_result_topics(
        rd_kafka_event_DescribeTopics_result(event.get()), &count);
    for (std::size_t i = 0; i < count; ++i) {
      const rd_kafka_Uuid_t* id = rd_kafka_TopicDescription_topic_id(described[i]);
      // A missing topic has the id zero, and so has every topic of a broker before Kafka 2.8.
      if (id == nullptr || rd_kafka_Uuid_most_significant_bits(id) == 0) continue;
      ids[rd_kafka_TopicDescription_name(described[i])] = rd_kafka_Uuid_base64str(id);
    }
#endif
    return ids;
  }

  InboxClock::time_point due_{};
  std::future<Answer> answer_;
};

}  // namespace outrider::client_detail
