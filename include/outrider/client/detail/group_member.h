// GroupMember: the inbox's Kafka consumer, with its subscription, partitions and offsets.
//
// Thread: the inbox's, but the destructor, which can block for session.timeout.ms, may run on
// another. It calls nothing of the service's. poll() throws once the client has given up.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "outrider/client/detail/consumer_settings.h"
#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/kafka_news.h"
#include "outrider/client/detail/partition_watch.h"
#include "outrider/client/detail/positions.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class GroupMember {
 public:
  struct Polled {
    /// Partitions that were revoked, assigned or rewound. Their earlier records will be read again,
    /// and must be dropped before the next poll.
    std::vector<TopicPartition> moved;
    KafkaMessage record;
  };

  GroupMember(const InboxOptions& options, std::shared_ptr<Positions> positions)
      : options_{"", options.consumer, options.topics, options.kafka, options.dead_letter_topic},
        may_lack_topics_(options.kafka.count("group.instance.id") > 0 &&
                         !has_broker_side_assignment(options)),
        positions_(std::move(positions)) {
    join();
  }
  GroupMember(const GroupMember&) = delete;
  GroupMember& operator=(const GroupMember&) = delete;
  ~GroupMember() { leave(); }

  Polled poll(std::chrono::milliseconds wait) {
    if (rejoin_at_) {
      rejoin(wait);
      return {};
    }
    if (has_joined_ && std::exchange(may_lack_topics_, false)) rejoin_if_topics_lack();
    watch_partitions();
    const auto end = InboxClock::now() + wait;
    while (polled_.moved.empty() && !polled_.record && !rejoin_at_) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - InboxClock::now());
      const auto timeout_ms = static_cast<int>(std::max<std::int64_t>(left.count(), 0));
      KafkaMessage message(rd_kafka_consumer_poll(client_.get(), timeout_ms));
      if (!message) break;
      take(std::move(message));
    }
    return std::exchange(polled_, {});
  }

  void pause(const TopicPartition& place) {
    rd_kafka_pause_partitions(client_.get(), list_of({place}).get());
  }

  void resume(const TopicPartition& place) {
    rd_kafka_resume_partitions(client_.get(), list_of({place}).get());
  }

  /// The offset goes to the broker within auto.commit.interval.ms. It is refused if the partition
  /// is no longer ours; then its new owner finds the ids.
  void store_offset(const TopicPartition& place, std::int64_t last_done) {
    rd_kafka_offsets_store(client_.get(), list_of({place}, last_done + 1).get());
  }

  /// Returns whether the broker has taken the offset within five seconds.
  bool commit_offset(const TopicPartition& place, std::int64_t last_done) {
    constexpr int kTimeoutMs = 5'000;
    store_offset(place, last_done);
    const KafkaQueue queue(rd_kafka_queue_new(client_.get()));
    if (rd_kafka_commit_queue(client_.get(), list_of({place}, last_done + 1).get(), queue.get(),
                              nullptr, nullptr) != RD_KAFKA_RESP_ERR_NO_ERROR) {
      return false;
    }
    const KafkaEvent answer(rd_kafka_queue_poll(queue.get(), kTimeoutMs));
    return answer && rd_kafka_event_error(answer.get()) == RD_KAFKA_RESP_ERR_NO_ERROR;
  }

  KafkaNews& news() { return news_; }

 private:
  /// RD_KAFKA_RESP_ERR_UNRELEASED_INSTANCE_ID, which older headers lack.
  static constexpr int kInstanceIdInUse = 111;

  void join() {
    KafkaConf conf = consumer_conf(options_);
    rd_kafka_conf_set_opaque(conf.get(), this);
    rd_kafka_conf_set_rebalance_cb(conf.get(), &GroupMember::on_rebalance);
    rd_kafka_conf_set_error_cb(conf.get(), &GroupMember::on_error);
    rd_kafka_conf_set_log_cb(conf.get(), &GroupMember::on_log_line);
    client_ = make_client(RD_KAFKA_CONSUMER, std::move(conf));
    rd_kafka_poll_set_consumer(client_.get());
    rd_kafka_set_log_queue(client_.get(), nullptr);
    subscribe();
  }

  void leave() {
    if (!client_) return;
    watch_.finish();
    rd_kafka_consumer_close(client_.get());
    positions_->clear();
    client_.reset();
  }

  /// A client that has given up cannot be revived, so a new one takes its place.
  void rejoin(std::chrono::milliseconds wait) {
    leave();
    std::this_thread::sleep_until(std::min(*rejoin_at_, InboxClock::now() + wait));
    if (InboxClock::now() < *rejoin_at_) return;
    rejoin_at_.reset();
    join();
  }

  void subscribe() {
    if (const auto error = rd_kafka_subscribe(client_.get(), subscription_of(options_).get());
        error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::invalid_argument(std::string("cannot subscribe: ") + rd_kafka_err2str(error));
    }
  }

  /// A static member that restarts gets its former partitions, whatever it subscribes to now
  /// (KAFKA-12759). Leaving the group forces a new assignment. A pattern always counts as lacking.
  void rejoin_if_topics_lack() {
    const std::vector<TopicPartition> assigned = positions_->assigned();
    const auto is_read = [&assigned](const std::string& topic) {
      return std::any_of(assigned.begin(), assigned.end(),
                         [&topic](const TopicPartition& place) { return place.first == topic; });
    };
    const auto lacking = std::find_if_not(options_.topics.begin(), options_.topics.end(), is_read);
    if (lacking == options_.topics.end()) return;
    news_.say("joining the group again, to be sure that " + *lacking + " is read");
    rd_kafka_unsubscribe(client_.get());
    subscribe();
  }

  void watch_partitions() {
    if (const auto answer = watch_.take_answer()) {
      positions_->learn(*answer);
      for (const std::string& topic : news_.note_answer(*answer)) rewind(topic);
    }
    if (watch_.is_due()) watch_.ask(client_.get(), positions_->question());
  }

  /// librdkafka goes on at the old topic's offset if the new one has grown beyond it.
  void rewind(const std::string& topic) {
    constexpr int kTimeoutMs = 5'000;
    for (const TopicPartition& place : positions_->assigned()) {
      if (place.first != topic) continue;
      resume(place);
      const PartitionList start = list_of({place}, RD_KAFKA_OFFSET_BEGINNING);
      if (rd_kafka_error_t* error =
              rd_kafka_seek_partitions(client_.get(), start.get(), kTimeoutMs)) {
        news_.note_error(rd_kafka_error_code(error), rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
      }
      // Else a restart would go on at the old offset.
      store_offset(place, -1);
      rd_kafka_commit(client_.get(), list_of({place}, 0).get(), 1);
      positions_->assign(client_.get(), place);
      polled_.moved.push_back(place);
    }
  }

  void take(KafkaMessage message) {
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
      positions_->advance(partition_of(*message), message->offset);
    } else if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
      look_at_error(*message);
    } else if (const TopicPartition place = partition_of(*message);
               place.first != options_.dead_letter_topic) {
      positions_->advance(place, message->offset + 1);
      keep_fetching(message->len);
      polled_.record = std::move(message);
    }
  }

  /// Wakes the threads of an old librdkafka before its queue has run dry. Any request does that,
  /// and nobody waits for this one's answer.
  void keep_fetching(std::size_t bytes) {
    taken_bytes_ += std::max(bytes, kPrefetchBytes / kPrefetchRecords);
    if (taken_bytes_ < kPrefetchBytes / 4 || has_prefetch_backoff_property()) return;
    taken_bytes_ = 0;
    const PartitionList all = list_of(positions_->assigned(), RD_KAFKA_OFFSET_END);
    rd_kafka_offsets_for_times(client_.get(), all.get(), 0);
  }

  void look_at_error(const rd_kafka_message_t& message) {
    has_lost_partitions_ |= message.err == RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED;
    char text[512];
    const rd_kafka_resp_err_t fatal = rd_kafka_fatal_error(client_.get(), text, sizeof text);
    if (fatal == RD_KAFKA_RESP_ERR_NO_ERROR) {
      news_.note_error(message.err, rd_kafka_message_errstr(&message));
    } else if (static_cast<int>(fatal) == kInstanceIdInUse) {
      plan_rejoin(fatal,
                  "the group still has a member with this group.instance.id; the inbox waits until "
                  "that one's session has timed out, so stop it if it still runs");
    } else if (fatal == RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID && has_left_group()) {
      plan_rejoin(fatal,
                  "the session timed out, or a try took longer than max.poll.interval.ms; the "
                  "inbox joins again, and no event is lost");
    } else {
      throw std::runtime_error(std::string("the Kafka client has given up: ") + text);
    }
  }

  /// After a timeout, librdkafka forgets its member id but may still commit or send a heartbeat.
  /// The broker then fences a static member, although no other process has its id.
  bool has_left_group() const {
    char* const member_id = rd_kafka_memberid(client_.get());
    const bool has_id = member_id != nullptr && *member_id != '\0';
    rd_kafka_mem_free(client_.get(), member_id);
    return has_lost_partitions_ || !has_id;
  }

  void plan_rejoin(rd_kafka_resp_err_t error, const char* reason) {
    news_.note_error(error, reason);
    for (const TopicPartition& place : positions_->assigned()) polled_.moved.push_back(place);
    rejoin_at_ = InboxClock::now() + std::chrono::seconds(2);
  }

  /// Runs within poll() or the destructor, so never while an event is processed.
  static void on_rebalance(rd_kafka_t* client, rd_kafka_resp_err_t what,
                           rd_kafka_topic_partition_list_t* list, void* opaque) {
    auto& member = *static_cast<GroupMember*>(opaque);
    const char* protocol = rd_kafka_rebalance_protocol(client);
    const bool assigns = what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    member.has_joined_ |= assigns;
    member.has_lost_partitions_ = !assigns && rd_kafka_assignment_lost(client) != 0;
    if (protocol == nullptr || std::strcmp(protocol, "COOPERATIVE") != 0) {
      rd_kafka_assign(client, assigns ? list : nullptr);
    } else if (rd_kafka_error_t* error = assigns ? rd_kafka_incremental_assign(client, list)
                                                 : rd_kafka_incremental_unassign(client, list)) {
      member.news_.say(std::string("rebalance: ") + rd_kafka_error_string(error));
      rd_kafka_error_destroy(error);
    }
    if (assigns) rd_kafka_resume_partitions(client, list);
    for (int i = 0; i < list->cnt; ++i) {
      const TopicPartition place(list->elems[i].topic, list->elems[i].partition);
      member.polled_.moved.push_back(place);
      member.positions_->revoke(place);
      if (assigns) member.begin_to_read(client, place);
    }
  }

  void begin_to_read(rd_kafka_t* client, const TopicPartition& place) {
    if (place.first != options_.dead_letter_topic) {
      positions_->assign(client, place);
      watch_.hurry();
      return;
    }
    // Each dead letter would come back as an event, and fail again.
    rd_kafka_pause_partitions(client, list_of({place}).get());
    if (std::exchange(has_met_own_letters_, true)) return;
    news_.say("topic " + place.first + " is the dead_letter_topic, so it is not read");
  }

  static void on_error(rd_kafka_t* /*client*/, int code, const char* text, void* opaque) {
    static_cast<GroupMember*>(opaque)->news_.note_error(static_cast<rd_kafka_resp_err_t>(code),
                                                        text);
  }

  static void on_log_line(const rd_kafka_t* client, int level, const char* facility,
                          const char* text) {
    static_cast<GroupMember*>(rd_kafka_opaque(client))->news_.note_log_line(level, facility, text);
  }

  InboxOptions options_;  ///< A copy, without the service's log, since this may outlive the inbox.
  bool may_lack_topics_;
  bool has_joined_ = false;
  bool has_lost_partitions_ = false;  ///< By a timeout, and it has got none since.
  bool has_met_own_letters_ = false;
  std::optional<InboxClock::time_point> rejoin_at_;
  std::size_t taken_bytes_ = 0;
  std::shared_ptr<Positions> positions_;
  KafkaNews news_;
  Polled polled_;
  PartitionWatch watch_;
  KafkaHandle client_;  // Last, because its callbacks use the other members.
};

}  // namespace outrider::client_detail
