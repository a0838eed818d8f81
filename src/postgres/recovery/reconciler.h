// Reconciler finds the rows that the stream has missed, by comparing the tables with their
// receipts.
//
// A round begins the receipts of the tables that lack them, and then sweeps each table. A census
// precedes the sweep of a table that has changed, and yields its next verified point. A round rests
// in proportion to the server's time that it took, and none runs while no transaction writes. The
// sweeps give way to a snapshot, and for a while to a backlog (SweepDeferral). Owns one connection,
// the schedule and the missing rows of the last sweeps. The store and the source outlive it.
// Thread: loop; nothing blocks. Errors never end the relay: they show in problems().
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "postgres/client/side_connection.h"
#include "postgres/receipts/gap_verdicts.h"
#include "postgres/receipts/pending_points.h"
#include "postgres/receipts/receipt_table.h"
#include "postgres/receipts/sweep_deferral.h"
#include "postgres/receipts/table_census.h"
#include "postgres/receipts/table_sweep.h"

namespace outrider {

class WalSource;
class LateRows;

class Reconciler {
 public:
  /// `late_rows` is null if missed rows are only reported.
  Reconciler(EventLoop& loop, const SourceConfig& config, const DsnProvider& dsn, NoteSink note,
             ReceiptTable& store, WalSource& source, LateRows* late_rows);

  /// No round runs meanwhile: the rows that a recovery has yet to send would seem missing.
  void set_suspended(bool on);
  /// Meanwhile a round only begins receipts, unless it was requested or a gap is open.
  void set_snapshot_running(bool on) { is_snapshot_running_ = on; }

  void drive(Now now);
  std::optional<MonoTime> deadline() const;
  bool is_running() const { return store_.state() == ReceiptStore::State::open; }

  /// Asks for a round at once. Returns the value that rounds_ended() has after it.
  std::uint64_t request_round();
  /// The same for a round that audits each table whose last audit began before `since`.
  std::uint64_t request_audit(MonoTime since);
  /// No round up to this one deletes receipts, for which an audit would read its table twice.
  void keep_receipts_until(std::uint64_t round) { keeps_until_ = std::max(keeps_until_, round); }
  std::uint64_t rounds_ended() const { return rounds_ended_; }
  /// Grows with the rows that audits have compared.
  std::int64_t compared_rows() const { return compared_rows_; }
  bool awaits_answer() const { return round_ && !runner_.idle() && !runner_.closed(); }
  struct MissingCondition {
    std::string seconds;  ///< For the table without an alias. An index can answer it.
    std::string rows;     ///< On `o`.
  };
  /// By their quoted names, the conditions for the missing rows of the tables that have any.
  std::map<std::string, MissingCondition> missing_rows_sql() const;
  MissingSeconds missing_seconds() const;
  /// Why tables were not reconciled. Unless `all`, only those that have failed several times.
  std::vector<Error> problems(bool all = false) const;

 private:
  using Duration = MonoTime::duration;
  using Table = TableDirectory::Table;
  enum class Stage : std::uint8_t { begin, prepare, sweep };

  struct Round {
    Stage stage = Stage::begin;
    std::uint64_t number = 0;
    MonoTime began{};
    bool audits = false;
    bool puts_audit_off = false;  ///< The next round follows at once, and audits in its place.
    Lsn wal_end;
    Lsn fence;          ///< The next statement waits until this position is stored.
    std::string table;  ///< The one that is being worked on.
    std::optional<TableCensus> census;
    std::string point;     ///< The table's, as it was stored when the census began.
    std::string activity;  ///< Likewise.
    std::optional<TableSweep> sweep;
    std::int64_t evidence_for = 0;
    Duration busy{};      ///< The time of the statements about the present table.
    Duration rest_min{};  ///< What the tables so far call for.
    Duration rest_wanted{};
  };
  struct TableState {
    MonoTime audit_at{};
    MonoTime audited_at = MonoTime::min();  ///< When the round of its last audit began.
    std::optional<std::uint64_t> audited_activity;
    std::string counted_activity;  ///< The table's, at its last census.
    Second recent = kUndated;
    bool is_small = false;
    MissingCondition missing_sql;
    SecondSpans missing_parts;  ///< Of the last sweep.
    SecondSpans gap_parts;      ///< Of all sweeps since the gap got this number.
    std::int64_t gap_number = 0;
    Trouble trouble;
    int failures = 0;
  };
  using OnRows = std::function<void(const QueryResult&, Now)>;

  bool has_news(MonoTime now) const;
  bool waits() const;
  bool defers_sweeps(MonoTime now) const;
  void end_round_without_sweeps(MonoTime now);
  void begin_round(MonoTime now);
  Result<> advance(Now now);
  const Table* next_table() const;
  Result<> prepare_next(Now now);
  Result<> sweep_next(Now now);
  TableSweep::Order order_for(const Table& table, MonoTime now);
  Result<> begin_table(const Table& table, Now now);
  void take_sweep(MonoTime now);
  void note_gap_parts(TableState& state, const SecondSpans& found);
  void propose_point(const TableCensus& census, bool is_clean);
  Lsn verified_until() const;
  bool has_passed_points() const;
  bool keeps_point(const std::string& name) const;
  Result<> store_points(Now now);
  void abandon_round();
  Result<> end_sweep(Now now);
  void end_round(MonoTime now);
  Result<> send(const std::string& sql, Now now, OnRows on_rows);
  void note_failure(const std::string& table, Error error);
  void on_receipts_lost();

  const std::chrono::milliseconds interval_;
  const NoteSink note_;
  ReceiptTable& store_;
  WalSource& source_;
  LateRows* const late_rows_;
  bool is_suspended_ = false;
  bool is_snapshot_running_ = false;
  SideConnection runner_;
  /// The settings go with a connection's first statement, whose failure closes the connection.
  /// Behind a pooler they go with every statement.
  bool has_settings_ = false;
  GapVerdicts verdicts_;
  PendingPoints points_;
  SweepDeferral deferral_{interval_};

  std::optional<Round> round_;
  /// By their names. The empty name has the failures that concern all tables.
  std::map<std::string, TableState> tables_;
  MonoTime next_round_{};
  std::optional<std::uint64_t> seen_activity_;  ///< Nothing if the last round left work undone.
  std::uint64_t seen_gaps_ = 0;                 ///< The revision of the gaps after the last round.
  bool owes_recheck_ = false;  ///< The last round has met a table whose counters are still awaited.
  std::uint64_t rounds_begun_ = 0;
  std::uint64_t rounds_ended_ = 0;
  std::uint64_t requested_round_ = 0;
  std::uint64_t requested_audit_ = 0;
  MonoTime audit_since_ = MonoTime::min();
  std::uint64_t keeps_until_ = 0;
  std::int64_t compared_rows_ = 0;
};

}  // namespace outrider
