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
#include <memory>
#include <optional>
#include <string>

#include "outrider/base/clock.h"
#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/client/connection.h"
#include "postgres/client/notes.h"
#include "postgres/replication/wal_source.h"

namespace outrider {

struct CleanupCounts {
  std::uint64_t removed_rows = 0;
  std::uint64_t ended_partitions = 0;  ///< Dropped or detached.
  std::uint64_t made_partitions = 0;
  MonoTime round_ended{};  ///< The last one that went through all tables.
};

class OutboxCleaner {
 public:
  /// `source`: null with source.mode polling. Errors: a name in outbox.tables that is none.
  static Result<std::unique_ptr<OutboxCleaner>> create(EventLoop& loop,
                                                       const PipelineConfig& config,
                                                       const DsnProvider& dsn, NoteSink note,
                                                       WalSource* source);

  /// `confirmed`: what the slot was told; nothing: this relay publishes no rows now, and cleans
  /// none.
  void drive(Now now, std::optional<Lsn> confirmed);
  std::optional<MonoTime> deadline() const;

  const CleanupCounts& counts() const { return counts_; }

 private:
  enum class Step : std::uint8_t {
    resting,
    connecting,
    reading_facts,
    reading_xid,
    reading_latest,
    reading_horizon,
    marking,
    waiting,  ///< For the relay to confirm the mark.
    removing,
    ending_partition,
    reading_days,
    making_partition,
  };

  OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                const DsnProvider& dsn, NoteSink note, WalSource* source);

  Result<bool> advance(Now now);
  Result<> on_answer(const Answer& answer, Now now);
  Result<> on_facts(const QueryResult& rows, Now now);
  Result<> on_latest(const QueryResult& rows, Now now);
  Result<> next_leaf(Now now);
  Result<> next_table(Now now);
  Result<> take_mark(Now now);
  Result<> send(const std::string& sql, Step step, Now now);
  Result<> change(const std::string& sql, Step step, Now now);
  void rest(Now now);
  void give_up(const Error& error, Now now);
  void tell(LogLevel level, std::string message, std::string hint) const;

  const CleanupConfig config_;
  const CleanupSql sql_;
  const NoteSink note_;
  WalSource* const source_;
  ConnectionOptions options_;
  Connection connection_;

  bool active_ = false;  ///< This relay publishes rows, as drive() was told.
  Step step_ = Step::resting;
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
