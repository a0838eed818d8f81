// KafkaClient is the librdkafka producer that the sink and the checkpoint store share.
//
// Exactly-once delivery needs records and checkpoints in one transaction, and so on one producer.
// With at-least-once delivery, additional producers may send batches. A producer failure makes all
// of them unusable until replace_producer(). librdkafka's event queue signals only when it becomes
// non-empty, so events count as pending until a poll returns null. Thread: loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sinks/kafka/batches/metadata_refresh.h"
#include "sinks/kafka/batches/partition_queues.h"
#include "sinks/kafka/client/credentials.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/link_watch.h"
#include "sinks/kafka/client/stall_diagnosis.h"
#include "sinks/kafka/delivery_reports.h"
#include "sinks/kafka/producer.h"
#include "sinks/kafka/topic_catalog.h"
#include "sinks/kafka/transactions/transactions.h"

namespace outrider {

class KafkaClient {
 public:
  struct Loss {
    Error error;
    MonoTime since;
    /// The number of records never passed to librdkafka, which get no delivery report.
    std::uint64_t unsent = 0;
    bool of_topic = false;  ///< True if the broker refused to add a topic to the transaction.
    /// The topic that could not be added to the transaction, if librdkafka has logged its name.
    std::string topic = {};
  };

  KafkaClient(EventLoop& loop, ProducerSettings settings, SettingsProvider provider,
              LogFunction log);
  ~KafkaClient() { stop(); }

  Result<> start();
  /// Creates a new producer from reloaded settings. Callers must release their topic handles first.
  void replace_producer();
  /// Returns the error if the last attempt to replace the producer failed.
  const std::optional<Error>& start_failure() const { return start_failure_; }
  bool usable() const { return producer_ != nullptr && !producer_->loss; }
  /// Returns why and when the producer failed, or null if it has not failed.
  const Loss* loss() const { return producer_ && producer_->loss ? &*producer_->loss : nullptr; }

  /// Returns the time last passed to set_time(), without reading the clock.
  Now now() const { return now_; }
  void set_time(Now now) { now_ = now; }
  const ProducerSettings& settings() const { return settings_; }
  bool exactly_once() const { return settings_.delivery.guarantee == Delivery::exactly_once; }
  const std::string& transactional_id() const { return transactional_id_; }
  /// Sets the transactional.id for the next producer that is created.
  void set_transactional_id(const std::string& id) { transactional_id_ = id; }

  LinkWatch& link() { return link_; }
  const LinkWatch& link() const { return link_; }
  TopicCatalog& topics() { return topics_; }
  const TopicCatalog& topics() const { return topics_; }
  Transactions& transactions() { return transactions_; }
  SinkStats& stats() { return stats_; }
  const SinkStats& stats() const { return stats_; }

  /// Returns true if work is pending, so that the event loop must not sleep.
  bool has_work() const;
  std::optional<MonoTime> deadline(bool records_in_flight) const;
  /// Describes the current failure of the producer, its connection or a topic. The result is empty
  /// only if nothing has failed and a broker has answered.
  Trouble trouble() const;
  Trouble stall_reason() const;

  // The methods below may be called only while a producer exists.

  ClientInstance& instance() { return *producer_->instance; }
  rd_kafka_t* handle() const { return producer_->instance->client(); }
  PartitionQueues& queues() { return producer_->queues; }
  const PartitionQueues& queues() const { return producer_->queues; }
  const ProducerPool& pool() const { return *producer_->pool; }
  /// Whether the open Kafka transaction, or a new one, can take a record now.
  bool transaction_takes_records() const;
  /// Releases an acknowledged record from its partition queue, and counts the connection as
  /// healthy.
  void acknowledged(const rd_kafka_message_t& message);
  /// Records whether a checkpoint is in flight. Checkpoints bypass the partition queues, so stall
  /// detection would otherwise miss them.
  void set_checkpoint_in_flight(bool on) {
    producer_->checkpoint_sent_at = on ? std::optional(now_.mono) : std::nullopt;
  }
  bool checkpoint_in_flight() const { return producer_ && producer_->checkpoint_sent_at; }
  bool compresses() const { return producer_->compresses; }
  bool partitions_by_murmur2() const { return producer_->murmur2; }

  Result<ProducerPool::Recipe> pool_recipe() const;

  /// Maintains the producer pool, the connection, the credentials and the topic metadata.
  Result<> drive();
  void send_batches();

  void take_wake() { producer_->events_pending |= producer_->instance->take_wake(); }
  /// Returns true if librdkafka should be polled: it may have more events, and all delivery reports
  /// of the previous event have been read.
  bool has_events() const { return producer_->events_pending && !producer_->reports; }
  /// Handles one librdkafka event. A response about the position topic is returned to the caller.
  EventHandle serve_event();
  /// Returns the delivery reports that are being consumed, or null if there are none.
  DeliveryReports* reports() { return producer_->reports ? &*producer_->reports : nullptr; }
  void release_reports();

  /// Marks the producer as failed until it is replaced. Only the first error is kept.
  void lose(Error error);
  /// If librdkafka has a fatal error, marks the producer as failed and returns true.
  bool note_fatal_error();
  /// Returns a clause that names the producer's codec, or "" if `code` is no refusal of a codec.
  std::string codec_detail(rd_kafka_resp_err_t code) const;
  /// Marks the producer as failed, with librdkafka's fatal error if there is one, else with
  /// `error`.
  void lose_unless_fatal(Error error);
  void lose_transaction(Error error);
  /// Marks the producer as failed if its transaction must be aborted. Returns true if the producer
  /// has failed for any reason. librdkafka purges all records of such a transaction, so their own
  /// errors hide the real cause.
  bool note_aborted_transaction();
  void lose_unknown_outcome(const rd_kafka_message_t& message);

 private:
  /// The main librdkafka producer and all state that is discarded when it is replaced.
  struct Producer {
    std::unique_ptr<ClientInstance> instance;
    std::unique_ptr<ProducerPool> pool;
    PartitionQueues queues;
    MetadataRefresh refresh;
    StallDiagnosis stall;
    bool compresses;
    bool murmur2;
    bool events_pending = true;
    std::optional<DeliveryReports> reports = {};
    std::optional<Loss> loss = {};
    std::optional<MonoTime> checkpoint_sent_at = {};
    /// The first topic that the broker refused to add to a transaction for lack of authorisation.
    std::string forbidden_topic = {};
  };

  void stop();
  void abort_open_transaction();
  void reload_settings();
  void use_settings(ProducerSettings fresh);
  void poll_credentials();
  bool can_start(const ProducerSettings& fresh);
  Result<ConfHandle> make_conf(const ProducerSettings& settings) const;
  void drive_pool();
  void warn_of_pool(const Error& error);
  void watch_stall();
  void take_log_line(rd_kafka_event_t* event, std::size_t producer);
  void shrink_if_timing_out();
  void name_forbidden_topic();
  BatchPace::Settings pace_settings() const;
  template <typename Visit>
  void for_each_producer(Visit visit) const;
  void take_error(rd_kafka_event_t* event, std::size_t producer);
  std::optional<BatchInFlight> oldest_in_flight() const;
  void take_statistics(rd_kafka_event_t* event, std::size_t producer);
  Error explain_fencing(Error error) const;

  EventLoop& loop_;
  ProducerSettings settings_;
  Credentials credentials_{settings_};
  const SettingsProvider provider_;
  const LogFunction log_;
  Now now_{};
  MonoTime poll_credentials_at_{};
  MonoTime one_producer_until_{};
  /// The producer's transactional.id, which is empty until the relay holds the replication slot.
  std::string transactional_id_;
  BatchPace last_pace_;  ///< The batching measurements carried over from the previous producer.
  LinkWatch link_;
  TopicCatalog topics_;
  Transactions transactions_;
  SinkStats stats_;
  std::unique_ptr<Producer> producer_;
  std::optional<Error> start_failure_;
};

}  // namespace outrider
