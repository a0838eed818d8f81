// OutboxCleaner: removes published rows that are older than the retention from the outbox tables.
//
// Each round visits the pages that a DueMap chooses, as fast as cleanup.rows_per_second allows, and
// then rests. What may go is decided by the server within each statement (cleanup_sql.h);
// with source.mode wal a mark is taken first, and nothing goes before the relay has confirmed that
// position. Owns its connection, which works behind a transaction pooler, too. `source` outlives
// it, and so does the loop. Thread: loop; nothing blocks. Errors never end the relay: each is told
// once, and the next round comes a minute later at the latest. An error of a pattern's match only
// leaves that table out of the round. See docs/internals/design/receipts.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/loop/event_loop.h"
#include "config/config.h"
#include "postgres/cleanup/cleanup_obstacles.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"
#include "postgres/replication/wal_source.h"

namespace outrider {

class ReceiptTable;

struct CleanupCounts {
  std::uint64_t removed_rows = 0;
  std::uint64_t ended_partitions = 0;  ///< Dropped or detached.
  std::uint64_t made_partitions = 0;
  MonoTime round_ended{};  ///< The last one that went through all tables.
};

/// What the cleaner needs of a pipeline with a slot.
struct CleanedSlot {
  std::function<std::string_view()> server_run = [] { return std::string_view(); };
  std::function<bool()> writes_receipts = [] { return false; };
  /// Has a position confirmed soon, which an idle pipeline with receipts would put off.
  std::function<void(Lsn)> await_position = [](Lsn) {};
};

class OutboxCleaner {
 public:
  /// `source`: null with source.mode polling. Errors: those of CleanupSql::create().
  static Result<std::unique_ptr<OutboxCleaner>> create(EventLoop& loop,
                                                       const PipelineConfig& config,
                                                       const OtherAddresses& elsewhere,
                                                       const DsnProvider& dsn, NoteSink note,
                                                       WalSource* source, ReceiptTable* receipts);
  OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                const DsnProvider& dsn, NoteSink note, std::optional<CleanedSlot> slot,
                const Connector& connector = libpq_connector);

  /// `confirmed`: what the slot was told; nothing: this relay publishes no rows now, and cleans
  /// none.
  void drive(Now now, std::optional<Lsn> confirmed);
  std::optional<MonoTime> deadline() const;

  /// After a reload of the file, whose other pipelines may now read our tables.
  void follow_file(const PipelineConfig& config, const OtherAddresses& elsewhere);

  const CleanupCounts& counts() const { return counts_; }
  /// Why matches of a pattern are not cleaned up, with the remedies.
  std::vector<Error> table_problems() const;
  /// Why old rows stay, as of the last round; what holds up all tables comes first.
  std::vector<CleanupObstacle> obstacles() const;

 private:
  using Resume = Result<> (OutboxCleaner::*)(Now);
  using OnRows = Result<> (OutboxCleaner::*)(const QueryResult&, Now);

  /// What is remembered of a leaf from round to round.
  struct LeafState {
    std::string version;
    DueMap map;
    /// A partition with a row that has to stay is read again after ever more rounds.
    std::uint64_t retry_round = 0;
    std::uint64_t retry_delay = 1;
    /// How the last attempt to remove rows or the partition went.
    bool locked = false;
    bool swallowed = false;
    bool must_stay = false;
    std::int64_t unselected = 0;  ///< Of a partition that must stay.
  };

  struct TableProblem {
    Error error;
    bool told = false;
  };

  Result<> advance(Now now);
  Result<> on_facts(const QueryResult& rows, Now now);
  Result<> ask_readers(Now now);
  Result<> on_readers(const QueryResult& rows, Now now);
  Result<> begin_round(const QueryResult& slots, Now now);
  Result<> ask_others(Now now);
  Result<> on_others(const QueryResult& rows, Now now);
  Result<> hold(const CleanupObstacle& obstacle, std::chrono::milliseconds patience, Resume again,
                Now now);
  Result<> on_horizon(const QueryResult& rows, Now now);
  Result<> on_wal_end(const QueryResult& rows, Now now);
  Result<> await_mark(Now now);
  Result<> next_leaf(Now now);
  Result<> take_step(Now now);
  Result<> on_found(const QueryResult& rows, Now now);
  Result<> on_removed(const Answer& answer, Now now);
  Result<> on_partition_ended(const Answer& answer, Now now);
  Result<> ask_bounds(Now now, Resume then, Resume otherwise);
  Result<> next_table(Now now);
  Result<> on_days(const QueryResult& rows, Now now);
  Result<> send(const std::string& sql, Now now, SqlRunner::OnAnswer then);
  Result<> query(const std::string& sql, OnRows on_rows, Now now);
  Result<> change(std::size_t table, const std::string& sql, Now now, SqlRunner::OnAnswer then);
  Result<> read(std::size_t table, const std::string& sql, OnRows on_rows, Now now,
                Resume otherwise);
  Result<> refused(std::size_t table, const ServerError& error, Now now, Resume go_on);
  bool may_change(std::size_t table) const;
  void note_problem(const CleanupTable& table, const Error& error, bool certain);
  void forget_problems(bool round_ended);
  Result<> pause(Now now, std::chrono::milliseconds delay, Resume then);
  void note_leftovers();
  void remember_leaves();
  LeafState& state_of(const CleanupLeaf& leaf);
  DueMap::Round round_of(std::size_t leaf) const;
  std::string days_version(std::size_t table) const;
  void rest(Now now);
  void give_up(const Error& error, Now now);
  void tell(LogLevel level, std::string message, std::string hint) const;

  CleanupConfig config_;
  const std::string slot_name_;
  const bool verifiable_;  ///< `outrider verify` can read the sink.
  CleanupSql sql_;
  const NoteSink note_;
  const std::optional<CleanedSlot> slot_;
  OtherSlots others_;
  SideConnection runner_;

  std::optional<Lsn> confirmed_;  ///< As drive() was told.
  /// Where the round goes on at `next_`. Null before its first pause, which with a slot is the wait
  /// for the mark.
  Resume resume_ = nullptr;
  MonoTime next_{};  ///< Of the next statement, or round.
  CleanupFacts facts_;
  DatabaseReaders readers_;
  CleanupMark mark_;
  Lsn mark_lsn_;
  MonoTime marked_at_{};
  /// Which slot holds the clean-up back. The mark then stays for the next round, or a slot that
  /// always lags would never reach one.
  std::optional<CleanupObstacle> held_;
  std::string unheeded_;            ///< The last warning about other readers, told once.
  bool mark_stands_still_ = false;  ///< The round before had the same oldest transaction.
  std::uint64_t round_ = 0;
  std::map<std::string, TableProblem> problems_;  ///< By OID.
  std::map<std::string, LeafState> states_;       ///< By the OIDs of table and leaf.
  /// By a table's OID: its days_version() when no partition was missing.
  std::map<std::string, std::string> days_complete_;
  std::size_t leaf_ = 0;
  bool leaf_begun_ = false;
  DueMap::Step step_;
  std::size_t table_ = 0;
  std::vector<TimeRange> days_;                ///< That have no partition yet.
  std::string trouble_;                        ///< The last one, told once.
  std::optional<CleanupObstacle> standstill_;  ///< Why the present round does not go on.
  std::vector<CleanupObstacle> leftovers_;     ///< Of the last round that ended.
  CleanupCounts counts_;
};

}  // namespace outrider
