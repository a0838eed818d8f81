// GroupMember: the inbox's Kafka consumer, with its subscription, partitions and offsets.
//
// Thread: the inbox's, but the destructor, which can block for session.timeout.ms, may run on
// another. It calls nothing of the service's. poll() throws once the client has given up.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstring>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/paused_ends.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class GroupMember {
 public:
  struct Polled {
    /// Partitions that were revoked or assigned. Their earlier records will be read again.
    std::vector<TopicPartition> moved;
    KafkaMessage record;
    std::vector<std::string> log;
  };

  explicit GroupMember(const InboxOptions& options)
      : topics_(options.topics), may_lack_topics_(options.kafka.count("group.instance.id") > 0) {
    for (const std::string name : {"enable.auto.commit", "enable.auto.offset.store"}) {
      if (options.kafka.count(name) == 0) continue;
      throw std::invalid_argument("\"" + name + "\" is the inbox's own: leave it out");
    }
    KafkaConf conf(rd_kafka_conf_new());
    // librdkafka's defaults would pass over earlier events, and find a new topic after minutes.
    set_properties(conf.get(), {{"auto.offset.reset", "earliest"},
                                {"topic.metadata.refresh.interval.ms", "10000"},
                                {"metadata.max.age.ms", "900000"},
                                {"enable.auto.offset.store", "false"},
                                {"group.id", options.consumer}});
    set_properties(conf.get(), options.kafka);
    rd_kafka_conf_set_opaque(conf.get(), this);
    rd_kafka_conf_set_rebalance_cb(conf.get(), &GroupMember::rebalance);
    client_ = make_client(RD_KAFKA_CONSUMER, std::move(conf));
    rd_kafka_poll_set_consumer(client_.get());
    subscribe();
  }
  GroupMember(const GroupMember&) = delete;
  GroupMember& operator=(const GroupMember&) = delete;
  ~GroupMember() {
    paused_.finish();
    rd_kafka_consumer_close(client_.get());
  }

  Polled poll(std::chrono::milliseconds wait) {
    if (has_joined_ && std::exchange(may_lack_topics_, false)) rejoin_if_topics_lack();
    paused_.refresh(client_.get());
    KafkaMessage message(rd_kafka_consumer_poll(client_.get(), static_cast<int>(wait.count())));
    if (message && message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
      look_at_error(*message);
    } else {
      polled_.record = std::move(message);
    }
    return std::exchange(polled_, {});
  }

  void pause(const TopicPartition& place) {
    paused_.add(place);
    rd_kafka_pause_partitions(client_.get(), list_of(place).get());
  }

  void resume(const TopicPartition& place) {
    paused_.remove(place);
    rd_kafka_resume_partitions(client_.get(), list_of(place).get());
  }

  /// The offset goes to the broker within auto.commit.interval.ms. It is refused if the partition
  /// is no longer ours; then its new owner finds the ids.
  void store_offset(const TopicPartition& place, std::int64_t last_done) {
    const PartitionList list = list_of(place);
    list->elems[0].offset = last_done + 1;
    rd_kafka_offsets_store(client_.get(), list.get());
  }

  /// Counts the records that poll() has yet to return, without asking a broker.
  std::int64_t unread() const {
    std::int64_t count = 0;
    for (const TopicPartition& place : assigned_) {
      const PartitionList list = list_of(place);
      std::int64_t low = 0;
      std::int64_t high = 0;
      rd_kafka_position(client_.get(), list.get());
      rd_kafka_get_watermark_offsets(client_.get(), place.first.c_str(), place.second, &low, &high);
      high = std::max(high, paused_.end_of(place));
      const std::int64_t next = list->elems[0].offset;
      if (next >= 0 && high > next) count += high - next;
    }
    return count;
  }

 private:
  void subscribe() {
    const PartitionList list(rd_kafka_topic_partition_list_new(1));
    for (const std::string& topic : topics_) {
      rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), RD_KAFKA_PARTITION_UA);
    }
    if (const auto error = rd_kafka_subscribe(client_.get(), list.get());
        error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::invalid_argument(std::string("cannot subscribe: ") + rd_kafka_err2str(error));
    }
  }

  /// A static member that restarts gets its former partitions, whatever it subscribes to now
  /// (KAFKA-12759). Leaving the group forces a new assignment. A pattern always counts as lacking.
  void rejoin_if_topics_lack() {
    const auto is_read = [this](const std::string& topic) {
      const auto first = assigned_.lower_bound({topic, 0});
      return first != assigned_.end() && first->first == topic;
    };
    const auto lacking = std::find_if_not(topics_.begin(), topics_.end(), is_read);
    if (lacking == topics_.end()) return;
    polled_.log.push_back("joining the group again, to be sure that " + *lacking + " is read");
    rd_kafka_unsubscribe(client_.get());
    subscribe();
  }

  /// Runs within poll() or the destructor, so never while an event is processed.
  static void rebalance(rd_kafka_t* client, rd_kafka_resp_err_t what,
                        rd_kafka_topic_partition_list_t* list, void* opaque) {
    auto& member = *static_cast<GroupMember*>(opaque);
    const char* protocol = rd_kafka_rebalance_protocol(client);
    const bool assigns = what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    member.has_joined_ |= assigns;
    for (int i = 0; i < list->cnt; ++i) {
      const TopicPartition place(list->elems[i].topic, list->elems[i].partition);
      member.polled_.moved.push_back(place);
      member.assigned_.erase(place);
      member.paused_.remove(place);
      if (assigns) member.assigned_.insert(place);
    }
    if (protocol == nullptr || std::strcmp(protocol, "COOPERATIVE") != 0) {
      rd_kafka_assign(client, assigns ? list : nullptr);
    } else if (rd_kafka_error_t* error = assigns ? rd_kafka_incremental_assign(client, list)
                                                 : rd_kafka_incremental_unassign(client, list)) {
      member.polled_.log.push_back(std::string("rebalance: ") + rd_kafka_error_string(error));
      rd_kafka_error_destroy(error);
    }
    if (assigns) rd_kafka_resume_partitions(client, list);
  }

  void look_at_error(const rd_kafka_message_t& message) {
    char text[512];
    if (rd_kafka_fatal_error(client_.get(), text, sizeof text) != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::runtime_error(std::string("the Kafka client has given up: ") + text);
    }
    if (message.err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
      polled_.log.push_back(std::string("Kafka: ") + rd_kafka_message_errstr(&message));
    }
  }

  std::vector<std::string> topics_;
  bool may_lack_topics_;
  bool has_joined_ = false;
  std::set<TopicPartition> assigned_;
  Polled polled_;
  PausedEnds paused_;
  KafkaHandle client_;  // Last, because its callback uses the other members.
};

}  // namespace outrider::client_detail
