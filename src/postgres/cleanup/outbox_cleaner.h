// OutboxCleaner: removes published rows that are older than the retention from the outbox tables.
//
// It goes through the tables some pages at a time, as fast as cleanup.rows_per_second allows, and
// then rests. What may go is decided by the server within each statement (cleanup_sql.h);
// with source.mode wal a mark is taken first, and nothing goes before the relay has confirmed that
// position. Owns its connection, which works behind a transaction pooler, too. `source` outlives
// it, and so does the loop. Thread: loop; nothing blocks. Errors never end the relay: each is told
// once, and the next round comes a minute later at the latest. See docs/adr/0026.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "outrider/base/clock.h"
#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "postgres/catalog/catalog_watch.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"
#include "postgres/replication/wal_source.h"

namespace outrider {

struct CleanupCounts {
  std::uint64_t removed_rows = 0;
  std::uint64_t ended_partitions = 0;  ///< Dropped or detached.
  std::uint64_t made_partitions = 0;
  MonoTime round_ended{};  ///< The last one that went through all tables.
};

/// What the cleaner needs of WalSource, under the same names.
struct SlotCoverage {
  std::function<const Coverage&()> coverage;
  std::function<Lsn()> covered_until;
  std::function<void(std::string)> note_rows_after;
};

class OutboxCleaner {
 public:
  /// `source`: null with source.mode polling. Errors: a name in outbox.tables that is none.
  static Result<std::unique_ptr<OutboxCleaner>> create(EventLoop& loop,
                                                       const PipelineConfig& config,
                                                       const DsnProvider& dsn, NoteSink note,
                                                       WalSource* source);
  OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                const DsnProvider& dsn, NoteSink note, std::optional<SlotCoverage> slot,
                const Connector& connector = libpq_connector);

  /// `confirmed`: what the slot was told; nothing: this relay publishes no rows now, and cleans
  /// none.
  void drive(Now now, std::optional<Lsn> confirmed);
  std::optional<MonoTime> deadline() const;

  const CleanupCounts& counts() const { return counts_; }

 private:
  using Resume = Result<> (OutboxCleaner::*)(Now);
  using OnRows = Result<> (OutboxCleaner::*)(const QueryResult&, Now);

  Result<> advance(Now now);
  Result<> on_facts(const QueryResult& rows, Now now);
  Result<> take_mark(Now now);
  Result<> on_xid(const QueryResult& rows, Now now);
  Result<> on_latest(const QueryResult& rows, Now now);
  Result<> on_horizon(const QueryResult& rows, Now now);
  Result<> on_wal_end(const QueryResult& rows, Now now);
  Result<> await_mark(Now now);
  Result<> next_leaf(Now now);
  Result<> on_removed(const Answer& answer, Now now);
  Result<> next_table(Now now);
  Result<> on_days(const QueryResult& rows, Now now);
  Result<> send(const std::string& sql, Now now, SqlRunner::OnAnswer then);
  Result<> query(const std::string& sql, OnRows on_rows, Now now);
  Result<> change(const std::string& sql, Now now, SqlRunner::OnAnswer then);
  Result<> pause(Now now, std::chrono::milliseconds delay, Resume then);
  void rest(Now now);
  void give_up(const Error& error, Now now);
  void tell(LogLevel level, std::string message, std::string hint) const;

  const CleanupConfig config_;
  const bool verifiable_;  ///< `outrider verify` can read the sink.
  const CleanupSql sql_;
  const NoteSink note_;
  const std::optional<SlotCoverage> slot_;
  ConnectionOptions options_;
  SqlRunner runner_;

  std::optional<Lsn> confirmed_;  ///< As drive() was told.
  /// Where the round goes on at `next_`. Null before its first pause, which with a slot is the wait
  /// for the mark.
  Resume resume_ = nullptr;
  MonoTime next_{};  ///< Of the next statement, or round.
  CleanupFacts facts_;
  CleanupMark mark_;
  Lsn mark_lsn_;
  Lsn covered_since_;      ///< When the mark was taken.
  std::string first_xid_;  ///< Of transactions that began after that; empty: not asked for yet.
  std::size_t leaf_ = 0;
  std::int64_t page_ = 0;
  std::size_t table_ = 0;
  std::vector<std::string> days_;  ///< That have no partition yet.
  std::string trouble_;            ///< The last one, told once.
  CleanupCounts counts_;
};

}  // namespace outrider
