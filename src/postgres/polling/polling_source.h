// PollingSource: rows that are selected from outbox tables as the relay's ChangeSource.
//
// A batch is one database transaction: it takes lanes of keys, locks the oldest rows of them, gives
// each as a transaction of its own, and marks it when the core has flushed it. Positions are made
// up: they only grow, and mean nothing to the server. A batch that Kafka does not acknowledge
// within source.polling.hold_max_ms is given back: the core first throws away what its producer
// still holds (begins_anew), then the locks go. So is one that is in the way (BatchHold).
// A NOTIFY wakes an idle source.
// A large batch comes in two parts, so that the server reads or marks one while the sink has the
// other.
// A batch is of one table, and TableRotation says of which. Owns its one connection. Outlived by
// the loop. Thread: loop; nothing blocks. Errors: what keeps a single listed table from being
// polled is `configuration`, and with several tables one of table_problems(); all else is
// `transient`, and the rows come again. Limits: one batch in memory (batch_rows_max,
// batch_bytes_max).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/ports/source.h"
#include "postgres/catalog/idle_patterns.h"
#include "postgres/catalog/near_matches.h"
#include "postgres/client/notes.h"
#include "postgres/client/connection_share.h"
#include "postgres/client/shutdown_watch.h"
#include "postgres/client/side_connection.h"
#include "postgres/polling/batch_hold.h"
#include "postgres/polling/batch_limit.h"
#include "postgres/polling/old_snapshot.h"
#include "postgres/polling/polled_batch.h"
#include "postgres/polling/polled_table.h"
#include "postgres/polling/polling_claim.h"
#include "postgres/polling/polling_slot.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/polling/skipped_rows.h"
#include "postgres/polling/table_ownership.h"
#include "postgres/polling/table_rotation.h"

namespace outrider {

class PollingSource final : public ChangeSource {
 public:
  /// `config`: its outbox columns are the native ones. Errors: those of TableRule::create().
  static Result<std::unique_ptr<PollingSource>> create(
      EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn, NoteSink note,
      const Connector& connector = libpq_connector);

  void open(std::optional<Lsn> resume_from, Now now) override;
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  std::string table_row() const override { return batch_.table_row(); }
  bool row_is_late() const override { return batch_.row_is_late(); }
  void set_reading(bool on) override { reading_ = on; }
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void finish() override { finishing_ = true; }
  void close() override;
  Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) override;
  SourceTraits traits() const override { return {.begins_anew = anew_}; }
  const SlotIdentity& identity() const override { return identity_; }
  SourceState state() const override;
  bool has_buffered() const override;
  bool awaits_acknowledgement() const override { return batch_.held() && !batch_.has_next(); }
  std::optional<MonoTime> deadline() const override;

  /// The row at this position is refused: it stays where it is and is tried again later. `follows`:
  /// an earlier one of its key is refused, so this one only waits.
  void refuse(Lsn commit_lsn, std::string why, bool follows) {
    batch_.refuse(commit_lsn, std::move(why), follows);
  }
  /// Keeps a refused row from coming again by itself, which would hold up its batch anew.
  void use_up_attempts(Lsn commit_lsn) { batch_.raise_attempt(commit_lsn, letters_.max_attempts); }
  std::int64_t attempt_at(Lsn commit_lsn) const { return batch_.attempt_at(commit_lsn); }
  /// Tells which rows to mark when a batch ends before all of it is flushed.
  void learn_settled_from(PolledBatch::IsSettled is_settled) {
    is_settled_ = std::move(is_settled);
  }
  /// Tells a batch that was too large for a slow path from one that the broker refuses.
  void learn_broker_fault_from(std::function<bool()> at_fault) {
    broker_at_fault_ = std::move(at_fault);
  }
  /// The pipeline has stopped, and no longer stands in the way of another that polls its tables.
  void retire(bool failed);
  /// Grows with each batch that is over, and with it the locks of its keys.
  std::uint64_t batches() const { return batch_.times_cleared(); }

  void set_other_pipelines(const OtherPipelines& others) {
    near_matches_.set_other_pipelines(others);
  }
  /// The aspects in which this relay differs from another that polls its tables.
  const std::vector<std::string>& differences() const { return ownership_.differences(); }
  const TableRotation& tables() const { return tables_; }
  /// The tables have been examined, at least once.
  bool knows_tables() const { return knows_tables_; }
  std::vector<Error> table_problems() const {
    return near_matches_.added_to(
        idle_patterns_.added_to(skipped_rows_.added_to(tables_.problems())));
  }
  const ConnectionOptions& options() const { return options_; }
  /// A slot says that the log is relayed instead: this relay only waits.
  bool stands_by() const { return slot_ != PollingSlot::none && slot_ != PollingSlot::foreign; }
  /// Why rows may not arrive although it stands by.
  std::optional<Error> slot_trouble() const { return polling_slot_trouble(slot_, source_); }
  /// It is polling, so its last looks at the tables are recent.
  bool is_reading() const { return open_ && started_ && reading_; }
  /// No row waits, as far as polling knows without counting.
  bool knows_none_waits() const;
  void note_rows_left(const QualifiedName& table) { tables_.note_rows_left(table); }
  /// When the refused rows were last counted.
  MonoTime looked_at() const { return tables_.checked_at(); }
  /// The last moment at which nothing was left to publish.
  MonoTime empty_at() const { return tables_.empty_at(); }
  /// The last look found nothing to publish.
  bool caught_up() const { return tables_.caught_up(); }
  const ConnectionShare& connection_share() const { return share_; }
  /// Rows were given back for want of an acknowledgement, and may still wait in the table.
  bool rows_overdue() const { return overdue_at_ && empty_at() < *overdue_at_ && !stands_by(); }
  std::uint64_t opens() const { return opens_; }
  std::uint64_t answers() const { return answers_; }  ///< Of the server.
  /// Grows with each poll that took rows, or left none to take. One of several tables cannot hold
  /// up the others, so there every answer counts.
  std::uint64_t finished_polls() const { return tables_.several() ? answers_ : finished_polls_; }
  /// Why no poll finishes, if no statement is known to wait for a lock.
  Error hold_up() const;

 private:
  using OnRows = Result<> (PollingSource::*)(QueryResult&, Now);
  using OnRefusal = Result<> (PollingSource::*)(const ServerError&, Now);

  PollingSource(EventLoop& loop, const PipelineConfig& config, const TableRule& rule,
                const DsnProvider& dsn, NoteSink note, const Connector& connector);

  Result<> advance(Now now);
  Result<> on_connected(Now now);
  Result<> list(Now now);
  Result<> on_listed(QueryResult& rows, Now now);
  Result<> inspect(Now now);
  Result<> on_columns(QueryResult& rows, Now now);
  Result<> on_facts(QueryResult& rows, Now now);
  Result<> read_owners(Now now);
  Result<> on_owners(QueryResult& rows, Now now);
  Result<> on_claimed(QueryResult& rows, Now now);
  Result<> accept_table(Now now);
  Result<> listen(int backend_pid, Now now);
  Result<> prepare(Now now);
  Result<> on_idle(Now now);
  Result<> on_surveyed(QueryResult& rows, Now now);
  Result<> on_looked(QueryResult& rows, Now now);
  Result<> on_part(QueryResult& rows, Now now);
  void load(QueryResult& rows, Now now);
  Result<> on_taken(QueryResult& rows, Now now);
  Result<> on_marked(QueryResult& rows, Now now);
  Result<> on_located(QueryResult& rows, Now now);
  Result<> examine_slot(Now now);
  Result<> on_slot(QueryResult& rows, Now now);
  Result<> on_holding(Now now);
  Error give_back(Now now);
  Result<> watch_shutdown(Now now);
  Result<> watch_old_snapshot(Now now);
  Result<> watch_skipped_rows(Now now);
  Result<> take(const std::string& before, Now now);
  Result<> mark_part(Now now);
  std::string marks_of_flushed(Now now);
  Result<> release(Now now);
  /// `on_refusal` gets an error of the server that may concern only some of several tables.
  Result<> send(const std::string& sql, OnRows on_rows, Now now, OnRefusal on_refusal = nullptr);
  Result<> on_survey_refused(const ServerError& refusal, Now now);
  Result<> on_table_refused(const ServerError& refusal, Now now);
  Result<> on_take_refused(const ServerError& refusal, Now now);
  Result<> on_marks_refused(const ServerError& refusal, Now now);
  Result<> on_unfit(Error error, Now now);
  Result<> on_answer(Answer& answer, OnRows on_rows, OnRefusal on_refusal, Now now);
  bool sees_slot(bool exists, Now now);
  void note_slot(PollingSlot slot);
  Error explain(const ServerError& refusal) const;
  Error explain_marks(const ServerError& refusal) const;
  bool between_batches() const { return prepared_ && !batch_.held() && runner_.idle(); }
  void forget_batch();
  void note(LogLevel level, std::string message, std::string hint = {}) const;

  const PipelineConfig config_;
  const SourceConfig& source_ = config_.source;
  const OutboxConfig& outbox_ = config_.outbox;
  const RouteConfig& route_ = config_.route;
  const DeadLetterConfig& letters_ = config_.dead_letters;
  const std::string listing_;   ///< The statement that finds the tables.
  const std::string slot_sql_;  ///< The statement that tells whose the slot is.
  const NoteSink note_;
  const std::chrono::milliseconds hold_max_;
  BatchLimit limit_{source_.polling.batch_rows_max, hold_max_};
  std::function<bool()> broker_at_fault_;
  ConnectionOptions options_;
  SideConnection runner_;
  BatchHold hold_{runner_};
  ShutdownWatch shutdown_;
  ConnectionShare share_{note_};
  std::mt19937_64 random_;
  TableRotation tables_;
  NearMatchWatch near_matches_;
  IdlePatterns idle_patterns_;
  OldSnapshotWatch old_snapshot_;
  SkippedRowWatch skipped_rows_{config_, tables_};
  PolledBatch batch_;
  PolledBatch::IsSettled is_settled_;
  PollingClaim claim_;
  TableOwnership ownership_{config_};
  SlotIdentity identity_;

  bool prepared_ = false;  ///< This connection has validated the tables, and listens if it can.
  bool knows_tables_ = false;
  bool pooled_ = false;
  PollingSlot slot_ = PollingSlot::none;
  bool slot_is_due_ = false;  ///< The next statement examines the slot.
  MonoTime slot_examined_at_{};
  std::optional<std::string> located_;  ///< The name that the batch's table was found under.
  bool marking_ = false;                ///< The statement in flight begins with marks.
  bool marks_members_ = false;          ///< Some of them are in a partition or child.
  bool marks_failed_ = false;           ///< The last marks were refused.
  bool in_parts_ = false;               ///< The present batch comes from a cursor.
  std::string eviction_;                ///< Is sent once it is due, since others held rows.
  MonoTime evict_at_{};
  std::optional<MonoTime> clients_due_;   ///< Of the next look for other clients of the server.
  std::optional<PolledTable> inspected_;  ///< Between the two statements that examine a table.
  PollingFacts facts_;                    ///< Of that table.
  MonoTime inspect_at_{};                 ///< When a table that is polled is examined again.
  std::string brief_;                     ///< What precedes a statement outside a batch.
  std::string begin_;                     ///< Of each transaction.
  bool open_ = false;
  bool started_ = false;  ///< StreamStart was given since open().
  bool anew_ = false;
  bool give_back_ = false;              ///< The batch is overdue: it ends with the next join().
  bool gave_back_ = false;              ///< It was: the next one can wait a moment.
  std::optional<MonoTime> overdue_at_;  ///< Cleared when a batch ends in time.
  bool reading_ = false;
  bool finishing_ = false;
  bool told_ = false;  ///< The first start was.
  bool told_of_messages_ = false;
  std::uint64_t opens_ = 0;
  std::uint64_t answers_ = 0;
  std::uint64_t finished_polls_ = 0;
  bool rows_locked_ = false;  ///< The last poll found only rows that another session has locked.
};

}  // namespace outrider
