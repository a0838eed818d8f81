// KafkaCheckpointStore keeps a slot's checkpoints in the position topic
// (docs/internals/design/checkpoints.md and kafka.md).
//
// With at-least-once delivery, a checkpoint is written separately from the events, before the slot
// may advance to its LSN. With exactly-once delivery, the checkpoint is the last record of each
// Kafka transaction, so the store also commits the transactions. Thread: loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/checkpoint/witness.h"
#include "core/ports/checkpoint_store.h"
#include "sinks/kafka/checkpoints/session.h"
#include "sinks/kafka/kafka_client.h"

namespace outrider {

/// The librdkafka opaque that identifies a checkpoint in a delivery report. Other records use their
/// sequence number as the opaque, which never reaches this value.
constexpr std::uintptr_t kCheckpointOpaque = ~std::uintptr_t{0};

class KafkaCheckpointStore final : public CheckpointStore, public Transactional {
 public:
  KafkaCheckpointStore(EventLoop& loop, KafkaClient& client, LogFunction log);
  /// Deletes the record that marks the checkpoint as in use, waiting half a second at most. May run
  /// on any thread after leave_loop().
  ~KafkaCheckpointStore() override;

  void open(const SlotIdentity& identity, Now now) override;
  void withdraw() override;
  bool is_open() const override { return session_.open() && client_.usable(); }
  std::optional<StoredPosition> loaded() const override { return session_.stored(); }
  void note_snapshot(const std::string& snapshot, Now now) override;
  void note_catalog(std::string_view catalog, Now now) override;
  bool persist_catalog() override;
  void note_receipts_from(Lsn lsn) override { receipts_from_ = lsn; }
  void save(Lsn lsn, SaveMode mode, Now now) override;
  Lsn durable() const override;
  bool settled_at(Lsn lsn) const override;
  std::string_view writer() const override { return writer_; }
  std::uint64_t tenure() const override { return session_.tenures().own(); }
  std::uint64_t superseded_tenure() const override { return session_.tenures().superseded(); }
  void mark(const ResumePoint& point, bool whole, Now now) override;
  void note_history(const HistoryMark& mark) override { client_.transactions().note_history(mark); }

  /// Closes the checkpoint store and replaces the Kafka producer that it shares with the sink.
  void replace_producer();

  Result<> drive(bool records_in_flight);
  void take_answer(rd_kafka_event_t* event);
  void take_report(const rd_kafka_message_t& message);
  void leave_loop();
  /// Stops the store's own Kafka clients from waking the event loop until the producer is replaced.
  void suspend() { session_.leave_loop(); }
  std::optional<MonoTime> pending_since() const { return pending_since_; }
  Trouble trouble() const;
  std::optional<MonoTime> deadline(bool records_in_flight) const;

 private:
  /// The checkpoint store's per-producer state, which is reset when the Kafka producer is replaced.
  struct ProducerUse {
    bool opened = false;
    std::uint64_t writes_in_flight = 0;
  };

  Result<> write_witness();
  Result<> drive_transactions(bool records_in_flight);
  Result<bool> write(const ResumePoint& point);
  Result<bool> produce(std::string_view key, std::optional<std::string_view> value);
  void begin_unmarking();
  const DeliveryConfig& config() const { return client_.settings().delivery; }

  KafkaClient& client_;
  const std::string writer_;
  Session session_;
  WitnessBook schedule_;  ///< Schedules checkpoint writes under at-least-once delivery.
  std::string snapshot_;
  std::string catalog_;
  Lsn receipts_from_ = Lsn::max();
  ProducerUse use_;
  /// A configuration error that drive() returns until the producer is replaced.
  std::optional<Error> failure_;
  std::optional<MonoTime> pending_since_;
  std::unique_ptr<PositionWriter> unmarking_;
  MonoTime unmark_until_{};
};

}  // namespace outrider
