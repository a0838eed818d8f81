// ProducerSink: the mechanics of KafkaProducerSink (see producer.h for its contract).
//
// A report is pulled from the delivery event at hand; when that is used up the queue is asked for
// the next one. The queue's descriptor is written only when it goes from empty to non-empty, so
// `more_` stays set until the queue has said null once. What concerns sessions, witnesses and
// transactions stands in producer_sink_session.cc, rotated logins in producer_sink_login.cc.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sinks/kafka/checkpoints/session.h"
#include "sinks/kafka/checkpoints/witness.h"
#include "sinks/kafka/client/credentials.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/link_watch.h"
#include "sinks/kafka/client/metadata_refresh.h"
#include "sinks/kafka/delivery_reports.h"
#include "sinks/kafka/partition_queues.h"
#include "sinks/kafka/producer.h"
#include "sinks/kafka/topic_catalog.h"
#include "sinks/kafka/transactions/transactions.h"

namespace outrider {

/// The opaque of a position's record; no sequence looks like it.
constexpr std::uintptr_t kPositionOpaque = ~std::uintptr_t{0};

class ProducerSink final : public KafkaProducerSink, public Transactional, public CheckpointStore {
 public:
  ProducerSink(EventLoop& loop, ProducerSettings settings, SettingsProvider provider,
               LogFunction log);
  ~ProducerSink() override;

  Result<> start();

  Result<> drive(Now now) override;
  ProduceResult produce(const KafkaRecord& record, std::uint64_t sequence, ProduceOptions options,
                        Now now) override;
  bool next_report(SinkReport& report) override;
  void restart(Now now) override;
  Transactional* transactional() override { return exactly_once() ? this : nullptr; }
  CheckpointStore& checkpoints() override { return *this; }
  void open(const SlotIdentity& identity, Now now) override;
  bool is_open() const override { return session_.open() && !loss_; }
  std::optional<StoredPosition> loaded() const override { return session_.stored(); }
  void mark(const ResumePoint& point, bool whole, Now now) override;
  void set_waking(bool on) override;
  void note_snapshot(const std::string& snapshot, Now now) override;
  void note_history(const HistoryMark& mark) override { transactions_.note_history(mark); }
  void note_catalog(std::string_view catalog, Now now) override;
  void save(Lsn lsn, SaveMode mode, Now now) override;
  Lsn durable() const override;
  std::string_view writer() const override { return writer_; }
  std::string trouble() const override;
  std::optional<MonoTime> deadline() const override;
  const TopicLimits* topic_limits(std::string_view topic) const override;
  std::uint64_t expired_records() const override { return expired_; }
  const SinkStats& stats() const override { return stats_; }
  std::optional<std::int32_t> partition_of(std::string_view topic,
                                           std::uint32_t key_hash) const override;

 private:
  struct Loss {
    Error error;
    MonoTime since;
    bool told = false;
    bool of_topic = false;  ///< Records that were not sent are refused for this reason.
  };

  void renew(Now now);
  void drop_instance();
  void read_settings_again();
  void look_for_new_login();
  bool can_start(const ProducerSettings& fresh);
  void send_batches();
  void pump();
  void take_event(EventHandle event);
  void take_statistics(rd_kafka_event_t* event);
  void count_delivery(const rd_kafka_message_t& message);
  bool take_report(const rd_kafka_message_t& message, SinkReport& report);
  bool take_failure(const rd_kafka_message_t& message, SinkReport& report);
  void take_position_report(const rd_kafka_message_t& message);
  Refused refusal(const rd_kafka_message_t& message);
  bool take_loss(SinkReport& report);
  bool note_fatal_error();
  void lose(Error error);
  void lose_unknown_outcome(const rd_kafka_message_t& message);
  Result<ProduceStatus> try_produce(const KafkaRecord& record, std::uint64_t sequence,
                                    ProduceOptions options, Now now);
  Result<bool> fits(const KafkaRecord& record, const TopicLimits& limits);
  void cap_batches(std::string_view topic, std::int64_t bytes);
  Result<bool> expires(const KafkaRecord& record, const TopicLimits& limits);
  Result<ProduceStatus> enqueue(const KafkaRecord& record, std::uint64_t sequence,
                                rd_kafka_topic_t* topic, const TopicPartitions& partitions);
  Result<ProduceStatus> enqueue_stamped_now(const KafkaRecord& record, std::uint64_t sequence,
                                            rd_kafka_topic_t* topic,
                                            const TopicPartitions& partitions);
  Result<ProduceStatus> not_enqueued(const rd_kafka_error_t* failure, const KafkaRecord& record);

  bool exactly_once() const { return settings_.delivery.guarantee == Delivery::exactly_once; }
  Result<> drive_session();
  Result<> drive_transactions();
  Result<> drive_witness();
  Result<bool> write_position(const ResumePoint& point, Lsn flushed);
  Error position_error(Error error) const;
  void lose_transaction(Error error);
  Error fenced(Error error) const;
  void abort_open_transaction();

  EventLoop& loop_;
  const std::string writer_;  ///< Signs what this process stores.
  ProducerSettings settings_;
  Credentials credentials_;   ///< The client in hand was made with these.
  MonoTime login_look_at_{};  ///< When to look for new ones again.
  const SettingsProvider provider_;
  const LogFunction log_;
  TopicCatalog catalog_;
  LinkWatch link_;
  std::unique_ptr<ClientInstance> instance_;
  std::optional<PartitionQueues> queues_;
  std::optional<MetadataRefresh> refresh_;
  std::optional<DeliveryReports> reports_;  ///< The delivery event whose messages are being taken.
  bool more_ = true;
  Now now_{};
  std::uint64_t open_ = 0;  ///< Records handed over and not reported.
  std::optional<Loss> loss_;
  std::string first_cause_;  ///< The first record that failed by itself since the last start.
  std::optional<Error> start_failure_;
  std::uint64_t expired_ = 0;
  std::int64_t newest_timestamp_ms_ = 0;
  SinkStats stats_;

  Session session_;
  WitnessBook witness_;
  std::string snapshot_;        ///< Written beside each witness.
  std::string source_catalog_;  ///< StoredPosition::catalog.
  Transactions transactions_;
  std::string transactional_id_;  ///< Known with the first session.
  bool client_used_ = false;      ///< A session was begun with this client.
  std::uint64_t positions_open_ = 0;
  std::optional<Error> position_failure_;

  std::int64_t batch_bytes_ = 0;                   ///< In force.
  std::optional<std::int64_t> topic_batch_bytes_;  ///< Smallest limit of the topics seen.
  bool compressed_ = true;
  bool murmur2_ = true;  ///< The partitioner in force is one of these.
};

}  // namespace outrider
