// SnapshotReader: one database session that holds a snapshot and reads the outbox tables from it.
//
// Connects, looks whether the tables can be read and the conditions are any, takes over an exported
// snapshot (or a new one), notes the last key and the number of rows of each table, then gives
// pages as they are asked for. Tables are locked for the time of a page and no longer: each is read
// within a savepoint that is undone. What an old snapshot cannot see after a TRUNCATE or a
// rewriting ALTER is noticed with each page, and ends the snapshot (`transient`). Owns its
// connection. Outlived by the loop. Thread: loop; nothing blocks. Limits: one page at a time;
// counting gives up after kCountPatience. While it holds a snapshot the server cannot remove rows
// that died since (xmin).
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "postgres/client/connection.h"
#include "postgres/snapshot/row_reader.h"

namespace outrider {

/// Which rows of a table are wanted, in SQL: those for which all of these hold.
using ConditionsOf = std::function<Result<std::vector<std::string>>(const PagedTable&)>;

class SnapshotReader final : public RowReader {
 public:
  static constexpr std::chrono::seconds kCountPatience{10};

  SnapshotReader(EventLoop& loop, ConnectionOptions options, std::vector<QualifiedName> tables,
                 ConditionsOf conditions, bool with_facts, std::string order_by = {})
      : connection_(loop, std::move(options)),
        names_(std::move(tables)),
        conditions_of_(std::move(conditions)),
        with_facts_(with_facts),
        order_by_(std::move(order_by)) {}

  void open() override;
  void take(std::string exported, SnapshotProgress from) override;
  Result<> drive(Now now) override;
  void close() override;
  void rest() override;
  void wake() override;

  bool closed() const override { return step_ == Step::closed; }
  bool looked() const override { return step_ >= Step::looked; }
  bool holds() const override { return step_ > Step::taking; }
  bool ready() const override { return step_ == Step::ready; }

  const std::vector<PagedTable>& tables() const override { return tables_; }
  std::shared_ptr<const TableFacts> facts(std::size_t table) const override {
    return table < facts_.size() ? facts_[table] : nullptr;
  }
  const SnapshotProgress& progress() const override { return progress_; }
  std::uint64_t missing() const override { return missing_; }
  const std::vector<std::string>& replaced() const override { return replaced_; }
  WallTime taken_at() const override { return taken_at_; }

  Result<> ask(std::size_t table, const PageRange& range, Now now) override;
  std::optional<QueryResult> take_page() override;
  bool asking() const override { return asking_; }
  bool has_page() const override { return page_.has_value(); }
  void forget_page() override;

  std::optional<MonoTime> deadline() const override;

 private:
  enum class Step : std::uint8_t {
    closed,
    connecting,
    looking,
    describing,
    judging,
    looked,
    taking,
    naming,
    bounding,
    marking,
    limiting,
    counting,
    unlimiting,
    ready,
  };

  Result<bool> advance(Now now);
  Result<bool> on_answer(Answer answer, Now now);
  Result<bool> on_looked(const QueryResult& rows, Now now);
  Result<bool> ask_for_facts(Now now);
  Result<bool> next_check(Now now);
  Result<bool> begin_taking(Now now);
  Result<bool> on_taken(const QueryResult& rows, Now now);
  void on_last_key(const QueryResult& rows);
  Result<bool> next_bound(Now now);
  Result<bool> ask_for_marks(Now now);
  Result<bool> on_marks(const QueryResult& rows, Now now);
  Result<> compare(std::size_t table, const SeenTable& seen);
  Result<bool> next_count(Now now);
  Result<bool> on_counted(const Answer& answer, Now now);
  Result<bool> end_counting(Now now);
  void finish_counting();
  Result<bool> on_page(QueryResult rows, Now now);
  Error judged(const ServerError& error) const;
  Result<> send(const std::string& sql, Now now);
  PageRange wanted(std::size_t table, PageRange range) const;

  Connection connection_;
  const std::vector<QualifiedName> names_;
  const ConditionsOf conditions_of_;
  const bool with_facts_;
  const std::string order_by_;  ///< Column that goes before those of the key; empty: none.
  std::vector<PagedTable> tables_;
  std::vector<std::vector<std::string>> conditions_;  ///< Of each table.
  std::vector<std::string> checks_;                   ///< Of the conditions.
  std::vector<std::shared_ptr<const TableFacts>> facts_;
  Step step_ = Step::closed;

  bool wanted_ = false;  ///< take() was called.
  std::string exported_;
  SnapshotProgress progress_;
  bool resumed_ = false;
  std::size_t question_ = 0;  ///< The table being asked about, or the check.
  std::optional<std::uint64_t> left_;
  std::uint64_t missing_ = 0;
  std::vector<std::string> replaced_;
  WallTime taken_at_{};

  bool asking_ = false;
  bool unwanted_ = false;     ///< The page under way.
  std::size_t asked_of_ = 0;  ///< Its table.
  std::optional<QueryResult> unchecked_;
  std::optional<QueryResult> page_;
};

/// As the options of a source say.
std::unique_ptr<RowReader> make_snapshot_reader(EventLoop& loop, const SourceConfig& source,
                                                const RouteConfig& route, const DsnProvider& dsn,
                                                std::vector<QualifiedName> tables,
                                                ConditionsOf conditions = {});

}  // namespace outrider
