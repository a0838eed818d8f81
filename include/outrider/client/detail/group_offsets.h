// GroupOffsets: reads and commits the offsets that Kafka keeps for the inbox's group.
//
// Each commit has a mark in its metadata, which says that the database had the position first.
// Thread: the inbox's, and nothing waits unless it is told to. Destroy it before the client.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/errand.h"
#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/partition_watch.h"

namespace outrider::client_detail {

class GroupOffsets {
 public:
  struct Committed {
    std::int64_t offset = -1;  ///< Negative if Kafka has none.
    bool is_marked = false;
  };

  /// Each map lacks the partitions about which Kafka gave no answer.
  struct Answer {
    std::map<TopicPartition, Committed> committed;
    Offsets beginnings;
    Offsets ends;
  };

  struct Receipt {
    std::vector<TopicPartition> confirmed;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
  };

  /// The mark names the consumer, whose positions are of no use to another in the same group.
  GroupOffsets(rd_kafka_t* client, const std::string& consumer)
      : client_(client),
        mark_("outrider-inbox 1 " + consumer),
        receipts_(rd_kafka_queue_new(client)) {}

  void ask_for_committed(std::vector<TopicPartition> places) {
    committed_.send([this, asked = std::move(places)] { return committed_of(asked); });
  }

  /// Also asks where the partitions begin and end.
  void ask_for_starts(std::vector<TopicPartition> places) {
    starts_.send([this, asked = std::move(places)] { return starts_of(asked); });
  }

  Errand<Answer>& committed() { return committed_; }
  Errand<Answer>& starts() { return starts_; }

  void commit(const Offsets& offsets) {
    if (offsets.empty()) return;
    const PartitionList list = list_of({});
    for (const auto& [place, offset] : offsets) {
      auto* entry =
          rd_kafka_topic_partition_list_add(list.get(), place.first.c_str(), place.second);
      entry->offset = offset;
      entry->metadata = mark_.data();
      entry->metadata_size = mark_.size();
    }
    if (rd_kafka_commit_queue(client_, list.get(), receipts_.get(), nullptr, nullptr) ==
        RD_KAFKA_RESP_ERR_NO_ERROR) {
      ++unanswered_;
    }
    // librdkafka has made a copy, and would free the mark with the list.
    for (int i = 0; i < list->cnt; ++i) list->elems[i].metadata = nullptr;
  }

  bool awaits_receipt() const { return unanswered_ > 0; }

  /// Returns the answer to the oldest commit, if it comes within that time.
  std::optional<Receipt> take_receipt(std::chrono::milliseconds wait = {}) {
    if (!awaits_receipt()) return std::nullopt;
    const KafkaEvent event(rd_kafka_queue_poll(receipts_.get(), static_cast<int>(wait.count())));
    if (!event) return std::nullopt;
    --unanswered_;
    Receipt receipt{{}, rd_kafka_event_error(event.get())};
    const rd_kafka_topic_partition_list_t* list = rd_kafka_event_topic_partition_list(event.get());
    if (receipt.error != RD_KAFKA_RESP_ERR_NO_ERROR || list == nullptr) return receipt;
    for (int i = 0; i < list->cnt; ++i) {
      const rd_kafka_topic_partition_t& each = list->elems[i];
      if (each.err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        receipt.confirmed.emplace_back(each.topic, each.partition);
      } else {
        receipt.error = each.err;
      }
    }
    return receipt;
  }

 private:
  static constexpr int kTimeoutMs = 3'000;

  Answer committed_of(const std::vector<TopicPartition>& places) const {
    Answer answer;
    const PartitionList list = list_of(places);
    if (rd_kafka_committed(client_, list.get(), kTimeoutMs) != RD_KAFKA_RESP_ERR_NO_ERROR) {
      return answer;
    }
    for (int i = 0; i < list->cnt; ++i) {
      const rd_kafka_topic_partition_t& each = list->elems[i];
      if (each.err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
      const std::string_view metadata(static_cast<const char*>(each.metadata), each.metadata_size);
      answer.committed[{each.topic, each.partition}] = {each.offset, metadata == mark_};
    }
    return answer;
  }

  /// The ends are asked for last, so that no offset that was committed can lie beyond them.
  Answer starts_of(const std::vector<TopicPartition>& places) {
    Answer answer = committed_of(places);
    const auto find_bounds = [&](const std::vector<TopicPartition>& some) {
      return look_up_offsets(client_, some, RD_KAFKA_OFFSET_BEGINNING, kTimeoutMs,
                             answer.beginnings) == RD_KAFKA_RESP_ERR_NO_ERROR &&
             look_up_offsets(client_, some, RD_KAFKA_OFFSET_END, kTimeoutMs, answer.ends) ==
                 RD_KAFKA_RESP_ERR_NO_ERROR;
    };
    if (answer.committed.empty() || find_bounds(places)) return answer;
    // One partition without a leader must not keep the others from starting.
    for (std::size_t asked = 0; asked < places.size(); ++asked) {
      if (!find_bounds({places[turn_++ % places.size()]})) break;
    }
    return answer;
  }

  rd_kafka_t* client_;
  std::string mark_;
  KafkaQueue receipts_;
  int unanswered_ = 0;
  std::size_t turn_ = 0;  ///< Only starts_of() uses it.
  // Last, because their threads use the other members.
  Errand<Answer> committed_;
  Errand<Answer> starts_;
};

}  // namespace outrider::client_detail
