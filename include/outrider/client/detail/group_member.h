// GroupMember: the inbox's Kafka consumer, with its subscription and partitions.
//
// A partition that is assigned delivers nothing until read_from() says where. Thread: the inbox's,
// but after forget_service() any one, since the destructor can block for session.timeout.ms. poll()
// throws once the client has given up.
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
#include "outrider/client/detail/group_offsets.h"
#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/kafka_news.h"
#include "outrider/client/detail/lag_meter.h"
#include "outrider/client/detail/partition_watch.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class GroupMember {
 public:
  struct Move {
    TopicPartition place;
    bool is_assigned = false;  ///< Else it was revoked.
  };

  struct Polled {
    std::vector<Move> moves;
    bool has_rebalanced = false;
    /// A record, or the error that a partition has reached its end or cannot go on at its offset.
    KafkaMessage message;
  };

  GroupMember(const InboxOptions& options, std::shared_ptr<LagMeter> lag)
      : options_{"", options.consumer, options.topics, options.kafka, options.dead_letter_topic},
        lag_(std::move(lag)) {
    options_.kafka_token = options.kafka_token;
    join();
    may_lack_topics_ = options.kafka.count("group.instance.id") > 0 && !is_assigned_by_broker_;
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
    while (!polled_.has_rebalanced && !polled_.message && !rejoin_at_) {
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

  /// Drops what was fetched of the partition, and goes on at that offset. It fails with __STATE if
  /// librdkafka has not yet begun to fetch the partition, or has stopped.
  rd_kafka_resp_err_t read_from(const TopicPartition& place, std::int64_t offset) {
    constexpr int kTimeoutMs = 5'000;
    const PartitionList list = list_of({place}, offset);
    if (rd_kafka_error_t* error = rd_kafka_seek_partitions(client_.get(), list.get(), kTimeoutMs)) {
      list->elems[0].err = rd_kafka_error_code(error);
      rd_kafka_error_destroy(error);
    }
    if (list->elems[0].err != RD_KAFKA_RESP_ERR_NO_ERROR) return list->elems[0].err;
    rd_kafka_resume_partitions(client_.get(), list.get());
    return RD_KAFKA_RESP_ERR_NO_ERROR;
  }

  /// Gives up all partitions, and asks for a new assignment.
  void resubscribe() {
    rd_kafka_unsubscribe(client_.get());
    subscribe();
  }

  void forget_service() { options_.kafka_token = nullptr; }

  /// Null while the member waits to join with a new client.
  GroupOffsets* offsets() { return rejoin_at_ ? nullptr : offsets_.get(); }
  bool has_joined() const { return has_joined_; }
  /// Since when the member has waited for an assignment, if it does.
  std::optional<InboxClock::time_point> unassigned_since() const { return unassigned_since_; }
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
    if (options_.kafka_token) {
      rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf.get(), &GroupMember::on_token_request);
    }
    is_assigned_by_broker_ = has_broker_side_assignment(conf.get());
    client_ = make_client(RD_KAFKA_CONSUMER, std::move(conf));
    rd_kafka_poll_set_consumer(client_.get());
    rd_kafka_set_log_queue(client_.get(), nullptr);
    offsets_ = std::make_unique<GroupOffsets>(client_.get(), options_.consumer);
    subscribe();
  }

  void leave() {
    if (!client_) return;
    watch_.finish();
    offsets_.reset();
    rd_kafka_consumer_close(client_.get());
    lag_->clear();
    polled_ = {};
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
    const PartitionList topics = subscription_of(options_.topics, is_assigned_by_broker_);
    if (const auto error = rd_kafka_subscribe(client_.get(), topics.get());
        error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::invalid_argument(std::string("cannot subscribe: ") + rd_kafka_err2str(error));
    }
  }

  /// A static member that restarts gets its former partitions, whatever it subscribes to now
  /// (KAFKA-12759). Leaving the group forces a new assignment. A pattern always counts as lacking.
  void rejoin_if_topics_lack() {
    const std::vector<std::string> lacking = unassigned_topics();
    if (lacking.empty()) return;
    news_.say("joining the group again, to be sure that " + lacking[0] + " is read");
    resubscribe();
  }

  /// Returns the names of which this process has no partition, and all patterns.
  std::vector<std::string> unassigned_topics() const {
    std::vector<std::string> topics = options_.topics;
    for (const TopicPartition& place : lag_->assigned()) {
      topics.erase(std::remove(topics.begin(), topics.end(), place.first), topics.end());
    }
    return topics;
  }

  void watch_partitions() {
    if (const auto answer = watch_.take_answer()) {
      lag_->learn(*answer);
      news_.note_answer(*answer);
    }
    if (watch_.is_due()) watch_.ask(client_.get(), {lag_->assigned(), unassigned_topics()});
  }

  void take(KafkaMessage message) {
    const bool is_about_partition = message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF ||
                                    message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET;
    if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
      keep_fetching(message->len);
    } else if (!is_about_partition || message->rkt == nullptr) {
      return look_at_error(*message);
    }
    polled_.message = std::move(message);
  }

  /// Wakes the threads of an old librdkafka before its queue has run dry. Any request does that,
  /// and nobody waits for this one's answer.
  void keep_fetching(std::size_t bytes) {
    taken_bytes_ += std::max(bytes, kPrefetchBytes / kPrefetchRecords);
    if (taken_bytes_ < kPrefetchBytes / 4 || has_prefetch_backoff_property()) return;
    taken_bytes_ = 0;
    const PartitionList all = list_of(lag_->assigned(), RD_KAFKA_OFFSET_END);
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
    for (const TopicPartition& place : lag_->assigned()) polled_.moves.push_back({place, false});
    if (!unassigned_since_) unassigned_since_ = InboxClock::now();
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
    member.polled_.has_rebalanced = true;
    member.unassigned_since_ = assigns ? std::nullopt : std::optional(InboxClock::now());
    // Until it is paused, a partition waits at its end, which is never out of range.
    for (int i = 0; assigns && i < list->cnt; ++i) list->elems[i].offset = RD_KAFKA_OFFSET_END;
    if (protocol == nullptr || std::strcmp(protocol, "COOPERATIVE") != 0) {
      rd_kafka_assign(client, assigns ? list : nullptr);
    } else if (rd_kafka_error_t* error = assigns ? rd_kafka_incremental_assign(client, list)
                                                 : rd_kafka_incremental_unassign(client, list)) {
      member.news_.say(std::string("rebalance: ") + rd_kafka_error_string(error));
      rd_kafka_error_destroy(error);
    }
    // Under the broker's assignment, no further call need follow the loss of some partitions.
    if (member.is_assigned_by_broker_ && !member.has_lost_partitions_) {
      member.unassigned_since_.reset();
    }
    if (assigns) member.watch_.hurry();
    if (assigns) rd_kafka_pause_partitions(client, list);
    for (int i = 0; i < list->cnt; ++i) {
      const TopicPartition place(list->elems[i].topic, list->elems[i].partition);
      member.polled_.moves.push_back({place, false});
      member.lag_->revoke(place);
      if (assigns) member.begin_to_read(client, place);
    }
  }

  void begin_to_read(rd_kafka_t* client, const TopicPartition& place) {
    if (place.first != options_.dead_letter_topic) {
      lag_->assign(client, place);
      polled_.moves.push_back({place, true});
      return;
    }
    // Each dead letter would come back as an event, and fail again.
    if (std::exchange(has_met_own_letters_, true)) return;
    news_.say("topic " + place.first + " is the dead_letter_topic, so it is not read");
  }

  static void on_error(rd_kafka_t* /*client*/, int code, const char* text, void* opaque) {
    static_cast<GroupMember*>(opaque)->news_.note_error(static_cast<rd_kafka_resp_err_t>(code),
                                                        text);
  }

  static void on_log_line(const rd_kafka_t* client, int /*level*/, const char* facility,
                          const char* text) {
    static_cast<GroupMember*>(rd_kafka_opaque(client))->news_.note_log_line(facility, text);
  }

  static void on_token_request(rd_kafka_t* client, const char* /*config*/, void* opaque) {
    supply_token(client, static_cast<GroupMember*>(opaque)->options_.kafka_token);
  }

  InboxOptions options_;  ///< A copy, without the service's log, since this may outlive the inbox.
  bool may_lack_topics_ = false;
  bool is_assigned_by_broker_ = false;
  bool has_joined_ = false;
  bool has_lost_partitions_ = false;  ///< By a timeout, and it has got none since.
  bool has_met_own_letters_ = false;
  std::optional<InboxClock::time_point> rejoin_at_;
  std::optional<InboxClock::time_point> unassigned_since_ = InboxClock::now();
  std::size_t taken_bytes_ = 0;
  std::shared_ptr<LagMeter> lag_;
  KafkaNews news_;
  Polled polled_;
  PartitionWatch watch_;
  KafkaHandle client_;  // Behind the members that its callbacks use.
  std::unique_ptr<GroupOffsets> offsets_;
};

}  // namespace outrider::client_detail
