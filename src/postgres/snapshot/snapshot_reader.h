// SnapshotReader: one database session that holds a snapshot and reads the outbox tables from it.
//
// Connects, looks whether the tables can be read and the conditions are any, takes over an exported
// snapshot (or a new one), notes the last key and the number of rows of each table, then gives
// pages as they are asked for. Tables are locked for the time of a page and no longer: each is read
// within a savepoint that is undone. What an old snapshot cannot see after a TRUNCATE or a
// rewriting ALTER is noticed with each page, and ends the snapshot (`transient`). Owns its
// connection. Outlived by the loop. Thread: loop; nothing blocks. Limits: one page at a time;
// counting gives up after kCountPatience. While it holds a snapshot the server cannot remove rows
// that died since (xmin). A pattern's matches are looked for within the snapshot. One that is
// dropped or cannot be read is left out and reported, and the snapshot goes on.
#pragma once

#include <chrono>
#include <functional>
#include <set>
#include <utility>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "postgres/client/sql_runner.h"
#include "postgres/snapshot/idle_snapshot.h"
#include "postgres/snapshot/open_writers.h"
#include "postgres/snapshot/row_order.h"
#include "postgres/snapshot/row_reader.h"
#include "postgres/snapshot/snapshot_matches.h"
#include "postgres/snapshot/sorted_rows.h"

namespace outrider {

/// Which rows of a table are wanted, in SQL: those for which all of these hold.
using ConditionsOf = std::function<Result<std::vector<std::string>>(const PagedTable&)>;

/// A match of which rows may remain unread.
struct LeftOutTable {
  std::string name;            ///< In SQL syntax; without `fault` it may be a description.
  std::optional<Error> fault;  ///< Nothing: the table is gone.
};
using OnLeftOut = std::function<void(const LeftOutTable&)>;

/// How rows are read in the order in which they were written, and not in that of the key.
struct Sorting {
  RowOrder order;
  /// SET LOCAL statements for the queries that evaluate the conditions.
  std::string settings = {};
  std::function<std::string(const PagedTable&)> label_of = {};
  /// Allows PagedTable::sorts_commands. A cursor that is carried into another snapshot then gives
  /// the rows with its sort value again.
  bool sorts_commands = false;
  /// A table whose key has the order is read by the key's index, and gets no labels.
  bool prefers_key = false;
};

class SnapshotReader final : public RowReader {
 public:
  static constexpr std::chrono::seconds kCountPatience{10};

  SnapshotReader(std::unique_ptr<SqlConnection> connection, std::vector<QualifiedName> tables,
                 ConditionsOf conditions, bool with_facts, std::string order_by = {},
                 SnapshotKind kind = SnapshotKind::replaceable)
      : sql_(std::move(connection)),
        idle_(sql_, kind),
        names_(std::move(tables)),
        conditions_of_(std::move(conditions)),
        with_facts_(with_facts),
        order_by_(std::move(order_by)) {}

  /// Also read the matches of this rule, whose names are the listed tables. Before open().
  void follow(TableRule rule, OnLeftOut on_left_out);

  /// Before open().
  void sort(Sorting sorting) { sorting_ = std::move(sorting); }

  /// A new snapshot stands in for a slot's own, and so follows a StandbyWait. Before open().
  void await_standbys(NoteSink note) { note_wait_ = std::move(note); }

  void open() override;
  void take(std::string exported, SnapshotProgress from) override;
  Result<> drive(Now now) override;
  void close() override;
  void rest() override;
  void wake() override;

  bool closed() const override { return phase_ == Phase::closed; }
  bool looked() const override { return phase_ >= Phase::looked; }
  bool holds() const override { return phase_ > Phase::taking; }
  bool ready() const override { return phase_ == Phase::ready; }

  const std::vector<PagedTable>& tables() const override { return tables_; }
  std::shared_ptr<const TableFacts> facts(std::size_t table) const override {
    return table < facts_.size() ? facts_[table] : nullptr;
  }
  const SnapshotProgress& progress() const override { return progress_; }
  std::uint64_t missing() const override { return missing_; }
  const std::vector<std::string>& replaced() const override { return replaced_; }
  WallTime taken_at() const override { return taken_at_; }
  Lsn sees_until() const override { return sees_until_; }

  Result<> ask(std::size_t table, const PageRange& range, Now now) override;
  std::optional<QueryResult> take_page() override;
  bool asking() const override { return asking_; }
  std::uint64_t answers() const override { return answers_; }
  bool has_page() const override { return page_.has_value(); }
  void forget_page() override;
  void forget_before(const QualifiedName& table, const SnapshotKey& cursor) override {
    sorted_.forget_before({table, cursor});
  }

  std::optional<MonoTime> deadline() const override;
  bool is_in_the_way() const override { return idle_.is_in_the_way(); }

 private:
  /// What RowReader tells apart.
  enum class Phase : std::uint8_t { closed, opening, looked, taking, holding, ready };
  using OnRows = std::function<Result<>(QueryResult, Now)>;

  Result<> advance(Now now);
  Result<> on_looked(const QueryResult& rows, Now now);
  Result<> prepare(std::size_t table);
  Result<> ask_for_facts(Now now);
  Result<> next_check(std::size_t check, Now now);
  Result<> await_writers(Now now);
  Result<> begin_taking(Now now);
  Result<> on_taken(const QueryResult& rows, Now now);
  Result<> next_bound(std::size_t table, Now now);
  Result<> ask_for_marks(Now now);
  Result<> on_marks(const QueryResult& rows, Now now);
  Result<> compare(std::size_t table, const SeenTable& seen);
  void carry_cursor_over(PagedTable& table);
  Result<> on_matches(const QueryResult& rows, Now now);
  Result<> on_match_columns(const QueryResult& rows, const std::vector<QualifiedName>& names,
                            Now now);
  Result<> next_match(std::size_t table, Now now);
  Result<> on_match_marks(std::size_t table, const QueryResult& rows, Now now);
  Result<> next_match_check(std::size_t table, std::size_t check, Now now);
  Result<> skip_if_lost(std::size_t table, Error why, Now now, SqlRunner::OnIdle go_on);
  SqlRunner::OnAnswer expect_rows_of(std::size_t table, OnRows then, SqlRunner::OnIdle otherwise);
  SqlRunner::OnIdle after_match(std::size_t table);
  SqlRunner::OnIdle give_no_page();
  void leave_out(std::size_t table, std::optional<Error> fault);
  bool is_match(std::size_t table) const { return table >= names_.size(); }
  Result<> begin_counting(Now now);
  Result<> next_count(std::size_t table, std::uint64_t counted, Now now);
  Result<> end_counting(std::optional<std::uint64_t> left, Now now);
  std::string counting_sql() const;
  std::string list_sql(std::size_t table, const SnapshotKey& after);
  Result<> read_page(std::size_t table, const PageRange& range, Now now);
  Result<> ask_sorted(std::size_t table, const SortedRows::Start& start, Now now);
  Result<> on_page(std::size_t table, QueryResult page, Now now);
  Error judged(const ServerError& error, bool conditional) const;
  SqlRunner::OnAnswer expect_rows(bool conditional, OnRows then);
  Result<> send(const std::string& sql, Now now, OnRows then);
  PageRange wanted(std::size_t table, PageRange range) const;

  SqlRunner sql_;
  IdleSnapshot idle_;
  const std::vector<QualifiedName> names_;  ///< The listed tables.
  const ConditionsOf conditions_of_;
  const bool with_facts_;
  const std::string order_by_;  ///< Column that goes before those of the key; empty: none.
  TableRule rule_;
  std::optional<Sorting> sorting_;
  SortedRows sorted_;
  OnLeftOut on_left_out_;
  NoteSink note_wait_;
  std::optional<StandbyWait> wait_;
  std::vector<PagedTable> tables_;
  std::set<std::size_t> left_out_;
  bool checking_ = false;  ///< The conditions of a match are being checked.
  std::vector<std::vector<std::string>> conditions_;  ///< Of each table.
  std::vector<std::string> checks_;                   ///< Of the conditions.
  std::vector<std::shared_ptr<const TableFacts>> facts_;
  Phase phase_ = Phase::closed;

  bool wanted_ = false;  ///< take() was called.
  std::string exported_;
  SnapshotProgress progress_;
  bool resumed_ = false;
  std::uint64_t missing_ = 0;
  std::vector<std::string> replaced_;
  WallTime taken_at_{};
  Lsn sees_until_;

  std::uint64_t answers_ = 0;
  bool asking_ = false;
  bool unwanted_ = false;  ///< The page under way.
  std::optional<QueryResult> page_;
};

/// As the options of a source say.
std::unique_ptr<SnapshotReader> make_snapshot_reader(EventLoop& loop, const SourceConfig& source,
                                                     const RouteConfig& route,
                                                     const DsnProvider& dsn, TableRule rule,
                                                     ConditionsOf conditions, NoteSink note,
                                                     OnLeftOut on_left_out,
                                                     SnapshotKind kind = SnapshotKind::replaceable);

}  // namespace outrider
