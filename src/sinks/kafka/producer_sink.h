// ProducerSink: the mechanics of KafkaProducerSink (see producer.h for its contract).
//
// It validates records against their topics, queues them at the client, and turns librdkafka's
// delivery reports into the port's. It drives the client and the checkpoint store.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "sinks/kafka/batches/report_pace.h"
#include "sinks/kafka/checkpoints/kafka_checkpoint_store.h"
#include "sinks/kafka/kafka_client.h"
#include "sinks/kafka/producer.h"
#include "sinks/kafka/timestamp_windows.h"
#include "sinks/kafka/waiting/probe_producer.h"
#include "sinks/kafka/waiting/waiting_topics.h"

namespace outrider {

class ProducerSink final : public KafkaProducerSink {
 public:
  ProducerSink(EventLoop& loop, ProducerSettings settings, SettingsProvider provider,
               LogFunction log);

  Result<> start() { return client_.start(); }

  Result<> drive(Now now) override;
  ProduceResult produce(const KafkaRecord& record, std::uint64_t sequence, ProduceOptions options,
                        Now now) override;
  bool next_report(SinkReport& report) override;
  void restart(Now now) override;
  Transactional* transactional() override { return client_.exactly_once() ? &store_ : nullptr; }
  CheckpointStore& checkpoints() override { return store_; }
  void set_waking(bool on) override;
  void set_next_tick(std::optional<MonoTime> at) override;
  void expect_more(bool on) override;
  void forget_faults() override;
  std::uint64_t waiting_beside(std::string_view topic) const override {
    return waiting_.records_beside(topic);
  }
  SinkPath path() const override;
  std::size_t producers() const override;
  Trouble trouble() const override;
  Trouble stall_reason() const override;
  std::optional<MonoTime> checkpoint_pending_since() const override {
    return store_.pending_since();
  }
  /// Aborting a transaction and joining librdkafka's threads may take seconds, so the destructor
  /// may run on any thread afterwards. It calls neither the log nor the settings provider.
  bool leave_loop() override;
  std::optional<MonoTime> deadline() const override;
  const TopicLimits* topic_limits(std::string_view topic) const override;
  Trouble topic_trouble(std::string_view topic) const override { return waiting_.error_of(topic); }
  std::uint64_t expired_records() const override { return expired_; }
  const SinkStats& stats() const override { return client_.stats(); }
  std::optional<std::int32_t> partition_of(std::string_view topic,
                                           std::uint32_t key_hash) const override;

 private:
  /// What the core has yet to be told; restart() replaces it.
  struct Reporting {
    std::uint64_t open = 0;   ///< Records accepted and not reported.
    std::string first_cause;  ///< Of the first record that failed by itself.
    /// These two make the core replace the producer at once, so they are kept until it may.
    std::optional<Refused> unknown_outcome;
    std::optional<Error> failure;
    std::optional<Error> late;  ///< A refusal of timestamps for which no row is to blame.
    MonoTime purge_at{};
    MonoTime check_age_at{};
    bool has_suspect = false;  ///< For a forbidden topic.
    bool loss_told = false;
    bool drive_failed = false;
  };

  /// The timestamp with which a record is sent.
  enum class Stamp : std::uint8_t { own, own_expired, present_for_retention, present_for_limit };

  /// Which producer gets a record: that of the batches, or that of the probes.
  enum class Way : std::uint8_t { batch, probe };

  Result<ProduceStatus> try_produce(const KafkaRecord& record, std::uint64_t sequence,
                                    ProduceOptions options, Now now);
  Result<ProduceStatus> send(const KafkaRecord& record, std::uint64_t sequence,
                             ProduceOptions options, Way way);
  Result<> check_size(const KafkaRecord& record, const TopicLimits& limits) const;
  Result<Stamp> stamp_for(const KafkaRecord& record, const TopicLimits& limits,
                          ProduceOptions options);
  void note_late(const KafkaRecord& record, const TopicLimits& limits, Stamp stamp);
  Result<ProduceStatus> enqueue(const KafkaRecord& record, std::uint64_t sequence,
                                rd_kafka_topic_t* topic, const TopicLimits& limits, Way way);
  Result<ProduceStatus> enqueue_stamped_now(const KafkaRecord& record, std::uint64_t sequence,
                                            rd_kafka_topic_t* topic, const TopicLimits& limits,
                                            Way way);
  Result<ProduceStatus> not_enqueued(const rd_kafka_error_t* failure, const KafkaRecord& record);
  Result<> drive_parts();
  void give_up_aged_records();
  void pump();
  bool reports_due() const;
  bool answers_due() const;
  bool awaits_answers() const;
  bool take_report(const rd_kafka_message_t& message, SinkReport& report);
  bool take_failure(const rd_kafka_message_t& message, SinkReport& report);
  bool take_late(const rd_kafka_message_t& message);
  bool take_forbidden(const rd_kafka_message_t& message, SinkReport& report);
  std::string refusal_detail(const rd_kafka_message_t& message) const;
  void note_refusing_topic(const rd_kafka_message_t& message, const Error& error);
  Refused refusal(const rd_kafka_message_t& message);
  bool take_loss(SinkReport& report);

  // In producer_sink_waiting.cc.
  Result<ProduceStatus> send_or_keep(const KafkaRecord& record, std::uint64_t sequence,
                                     ProduceOptions options);
  Result<bool> admit_retry(WaitingTopics::Topic& topic);
  Trouble topic_error(const Result<ProduceStatus>& status, std::string_view topic) const;
  Result<ProduceStatus> keep(WaitingTopics::Topic& topic, const KafkaRecord& record,
                             std::uint64_t sequence, ProduceOptions options);
  void serve_waiting_topics();
  bool try_waiting_topic(WaitingTopics::Topic& topic);
  std::list<WaitingTopics::Waiter>::iterator record_to_probe(WaitingTopics::Topic& topic);
  Result<ProduceStatus> send_probe(const KafkaRecord& record, const TopicLimits& limits);
  bool take_probe_answer(SinkReport& report);
  void note_stored_probe(const Record& record, double latency_s);
  void give_back(const std::string& topic, const Error& why);

  const LogFunction log_;
  KafkaClient client_;
  KafkaCheckpointStore store_;  ///< Holds a topic handle of the client, so it is destroyed first.
  Reporting reporting_;
  WaitingTopics waiting_;
  ProbeProducer probes_;
  ReportPace report_pace_;
  TimestampWindows windows_;
  std::uint64_t expired_ = 0;
};

}  // namespace outrider
