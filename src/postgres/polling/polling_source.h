// PollingSource: rows that are selected from the outbox table as the relay's ChangeSource.
//
// A batch is one database transaction: it takes lanes of keys, locks the oldest rows of them, gives
// each as a transaction of its own, and marks it when the core has flushed it. Positions are made
// up: they only grow, and mean nothing to the server. A batch that Kafka does not acknowledge
// within source.polling.hold_max_ms is given back: the core first throws away what its producer
// still holds (begins_anew), then the locks go. A NOTIFY on kPollingChannel wakes an idle source.
// Owns its one connection. Outlived by the loop. Thread: loop; nothing blocks. Errors: what keeps
// the table from being polled is `configuration`; all else is `transient`, and the rows come again.
// Limits: one batch in memory (batch_rows_max, batch_bytes_max).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "outrider/ports/source.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"
#include "postgres/polling/poll_schedule.h"
#include "postgres/polling/polled_batch.h"
#include "postgres/polling/polled_table.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {

class PollingSource final : public ChangeSource {
 public:
  /// `config`: its outbox columns are the native ones. Errors: outbox.tables is not one table.
  static Result<std::unique_ptr<PollingSource>> create(
      EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn, NoteSink note,
      const Connector& connector = libpq_connector);

  void open(std::optional<Lsn> resume_from, Now now) override;
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  std::string table_row() const override { return batch_.table_row(); }
  void set_reading(bool on) override { reading_ = on; }
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void finish() override { finishing_ = true; }
  void close() override;
  Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) override;
  SourceTraits traits() const override { return {.begins_anew = anew_}; }
  const SlotIdentity& identity() const override { return identity_; }
  SourceState state() const override;
  bool has_buffered() const override;
  std::optional<MonoTime> deadline() const override;

  /// The row at this position is refused: it stays where it is and is tried again later. `follows`:
  /// an earlier one of its key is refused, so this one only waits.
  void refuse(Lsn commit_lsn, std::string why, bool follows) {
    batch_.refuse(commit_lsn, std::move(why), follows);
  }
  /// Grows with each batch that is over, and with it the locks of its keys.
  std::uint64_t batches() const { return batch_.times_cleared(); }

  /// How the table is asked; null until it was looked at.
  const PollingSql* sql() const { return sql_ ? &*sql_ : nullptr; }
  const ConnectionOptions& options() const { return options_; }
  /// The log is relayed by somebody else: this relay only waits.
  bool stands_by() const { return schedule_.slot_exists(); }
  /// What the last look said of refused rows; nothing before the first.
  const std::optional<PollingLook>& looked() const { return schedule_.last_check(); }
  MonoTime looked_at() const { return schedule_.checked_at(); }
  /// The last moment at which nothing was left to publish.
  MonoTime empty_at() const { return schedule_.empty_at(); }
  /// The last look found nothing to publish.
  bool caught_up() const { return schedule_.caught_up(); }
  /// Rows were given back for want of an acknowledgement, and may still wait in the table.
  bool rows_overdue() const { return overdue_at_ && empty_at() < *overdue_at_ && !stands_by(); }
  std::uint64_t opens() const { return opens_; }
  std::uint64_t answers() const { return answers_; }  ///< Of the server.

 private:
  using OnRows = Result<> (PollingSource::*)(QueryResult&, Now);

  PollingSource(EventLoop& loop, const PipelineConfig& config, QualifiedName table,
                const DsnProvider& dsn, NoteSink note, const Connector& connector);

  Result<> advance(Now now);
  Result<> on_connected(Now now);
  Result<> on_columns(QueryResult& rows, Now now);
  Result<> on_facts(QueryResult& rows, Now now);
  Result<> on_prepared(QueryResult& rows, Now now);
  Result<> on_idle(Now now);
  Result<> on_looked(QueryResult& rows, Now now);
  Result<> on_taken(QueryResult& rows, Now now);
  Result<> on_holding(Now now);
  Result<> take(const std::string& before, Now now);
  Result<> release(Now now);
  Result<> send(const std::string& sql, OnRows on_rows, Now now);
  Error explain(const ServerError& refusal) const;
  bool between_batches() const { return prepared_ && !batch_.held() && runner_.idle(); }
  void forget_batch();
  void note(LogLevel level, std::string message, std::string hint = {}) const;

  const SourceConfig source_;
  const OutboxConfig outbox_;
  const RouteConfig route_;
  const DeadLetterConfig letters_;
  const QualifiedName name_;
  const NoteSink note_;
  const std::chrono::milliseconds hold_max_;
  ConnectionOptions options_;
  SqlRunner runner_;
  std::mt19937_64 random_;
  PollSchedule schedule_;
  PolledBatch batch_;
  SlotIdentity identity_;

  bool prepared_ = false;  ///< This connection has validated the table, and listens if it can.
  std::optional<PollingSql> sql_;
  Relation relation_;
  std::string begin_;  ///< Of each transaction.
  bool open_ = false;
  bool started_ = false;  ///< StreamStart was given since open().
  bool anew_ = false;
  bool give_back_ = false;              ///< The batch is overdue: it ends with the next join().
  bool gave_back_ = false;              ///< It was: the next one can wait a moment.
  std::optional<MonoTime> overdue_at_;  ///< Cleared when a batch ends in time.
  bool reading_ = false;
  bool finishing_ = false;
  bool told_ = false;  ///< The first start was.
  std::uint64_t opens_ = 0;
  std::uint64_t answers_ = 0;
};

}  // namespace outrider
