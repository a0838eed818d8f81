#include "postgres/snapshot/snapshot_reader.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "outrider/base/check.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/table_facts_query.h"

namespace outrider {
namespace {

/// Each page and each question about the catalogue; a table that is locked is waited for less long.
constexpr std::chrono::minutes kPatience{5};

/// A row-level policy would hide rows without a word; so it is an error instead.
constexpr char kSession[] = "SET row_security = off";
/// Undone as soon as something is read, and with it the locks: whoever wants to alter a table waits
/// for a page at most. We wait for him as long as a statement may take.
constexpr char kSavepoint[] = "SET LOCAL lock_timeout = 0; SAVEPOINT tables";
constexpr char kUnlock[] = "ROLLBACK TO tables";

constexpr std::string_view kCanceled = "57014";  ///< By statement_timeout.

/// SQLSTATEs that say nothing about the statement itself: it may succeed the next time.
constexpr std::array<std::string_view, 7> kPassing = {"08", "40", "53", "55P03", "57", "58", "XX"};

bool is_passing(std::string_view sqlstate) {
  return std::any_of(kPassing.begin(), kPassing.end(),
                     [sqlstate](std::string_view prefix) { return sqlstate.starts_with(prefix); });
}

Relation relation_of(const PagedTable& table) { return Relation{0, table.name, table.columns}; }

std::string key_text(const PagedTable& table) {
  std::vector<std::string> columns;
  for (const std::size_t column : table.key) {
    columns.push_back(table.columns[column].name + " " +
                      std::to_string(table.columns[column].type_oid));
  }
  return join(columns, ", ");
}

ConnectionOptions reader_options(const SourceConfig& source, const DsnProvider& dsn) {
  ConnectionOptions options;
  options.dsn = dsn;
  options.application_name = "outrider_snapshot";
  options.connect_timeout = std::chrono::milliseconds(source.connect_timeout_ms);
  options.dead_after = std::chrono::milliseconds(2 * source.silence_probe_ms);
  options.lock_timeout = std::chrono::milliseconds(source.lock_timeout_ms);
  return options;
}

tl::unexpected<Error> rows_are_gone(const QualifiedName& table) {
  return fail(ErrorKind::transient,
              "table " + quote_table_name(table) +
                  " was truncated, rewritten, detached or swapped while its rows were being read",
              "nothing to do: what is there is read with a new snapshot");
}

}  // namespace

void SnapshotReader::open() {
  OUTRIDER_CHECK(phase_ == Phase::closed, "a reader is opened when closed");
  phase_ = Phase::opening;
}

void SnapshotReader::take(std::string exported, SnapshotProgress from) {
  OUTRIDER_CHECK(!holds(), "one snapshot at a time");
  if (phase_ == Phase::closed) {
    open();
  }
  wanted_ = true;
  exported_ = std::move(exported);
  resumed_ = !from.tables.empty();
  progress_ = std::move(from);
}

void SnapshotReader::close() {
  sql_.close();
  phase_ = Phase::closed;
  wanted_ = asking_ = unwanted_ = false;
  page_.reset();
}

void SnapshotReader::rest() { holds() ? sql_.connection().rest() : close(); }

void SnapshotReader::wake() {
  if (phase_ != Phase::closed && sql_.connection().hung_up()) {
    close();
  }
  sql_.connection().wake();
}

Result<> SnapshotReader::drive(Now now) {
  if (phase_ == Phase::closed) {
    return {};
  }
  Result<> driven = advance(now);
  if (!driven) {
    close();
  }
  return driven;
}

Result<> SnapshotReader::advance(Now now) {
  OUTRIDER_TRY(sql_.drive(now, [this](Now at) {
    return send(paged_tables_sql(names_), at, std::bind_front(&SnapshotReader::on_looked, this));
  }));
  return phase_ == Phase::looked && wanted_ ? begin_taking(now) : Result<>();
}

Result<> SnapshotReader::send(const std::string& sql, Now now, OnRows then) {
  return sql_.submit(sql, now, kPatience, expect_rows(ready(), std::move(then)));
}

SqlRunner::OnAnswer SnapshotReader::expect_rows(bool conditional, OnRows then) const {
  return [this, conditional, then = std::move(then)](Answer answer, Now now) -> Result<> {
    if (answer.error) {
      return fail(judged(*answer.error, conditional));
    }
    return then(std::move(answer.rows), now);
  };
}

/// With a condition, which a user wrote, an error that would come again is the condition's. What
/// was found at the start and is not there any more was altered since, and an exported snapshot
/// ends with its session: both are looked at again.
Error SnapshotReader::judged(const ServerError& error, bool conditional) const {
  Error out = classify_server_error("cannot read the outbox tables", error);
  const bool gone = error.sqlstate == "42P01" || error.sqlstate == "42703";
  if (phase_ == Phase::taking || (gone && holds())) {
    out.kind = ErrorKind::transient;
  } else if (conditional && !conditions_.empty() && !is_passing(error.sqlstate)) {
    out.kind = ErrorKind::configuration;
    if (error.hint.empty() && error.sqlstate != "42501") {
      out.hint =
          !looked() && error.sqlstate == "42601"
              ? "--where has to be one whole SQL condition, with all its brackets, quotes and "
                "comments closed, such as \"event_type = 'OrderPaid'\""
              : "correct what --where, --ids or --since says";
    }
  }
  return out;
}

Result<> SnapshotReader::on_looked(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(tables_, take_paged_tables(rows, names_));
  conditions_.clear();
  checks_.clear();
  for (PagedTable& table : tables_) {
    const auto first =
        std::find_if(table.columns.begin(), table.columns.end(),
                     [this](const Column& column) { return column.name == order_by_; });
    if (first != table.columns.end()) {
      table.key.insert(table.key.begin(), static_cast<std::size_t>(first - table.columns.begin()));
    }
    if (conditions_of_) {
      OUTRIDER_TRY(conditions_.emplace_back(), conditions_of_(table));
      for (const std::string& condition : conditions_.back()) {
        const std::vector<std::string> checks = check_condition_sql(table, condition);
        checks_.insert(checks_.end(), checks.begin(), checks.end());
      }
    }
  }
  facts_.clear();
  return ask_for_facts(now);
}

Result<> SnapshotReader::ask_for_facts(Now now) {
  if (!with_facts_ || facts_.size() == tables_.size()) {
    return next_check(0, now);
  }
  const Relation relation = relation_of(tables_[facts_.size()]);
  return send(table_facts_sql(relation), now, [this, relation](const QueryResult& rows, Now at) {
    facts_.push_back(std::make_shared<TableFacts>(take_table_facts(relation, rows)));
    return ask_for_facts(at);
  });
}

Result<> SnapshotReader::next_check(std::size_t check, Now now) {
  if (check == checks_.size()) {
    phase_ = Phase::looked;
    return {};
  }
  const auto next = [this, check](const QueryResult&, Now at) { return next_check(check + 1, at); };
  return sql_.submit_single(checks_[check], now, kPatience, expect_rows(true, next));
}

PageRange SnapshotReader::wanted(std::size_t table, PageRange range) const {
  if (table < conditions_.size()) {
    range.conditions = conditions_[table];
  }
  return range;
}

// The export ends with the next command of the connection that made the slot, so this comes first.
Result<> SnapshotReader::begin_taking(Now now) {
  phase_ = Phase::taking;
  std::string sql = std::string(kSession) + "; BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";
  if (!exported_.empty()) {
    sql += "; SET TRANSACTION SNAPSHOT " + quote_literal(exported_);
  }
  return send(sql + "; " + kSavepoint, now, [this](const QueryResult&, Now at) {
    phase_ = Phase::holding;
    return send(
        "SELECT (EXTRACT(EPOCH FROM pg_catalog.now()) * 1000000)::bigint AS at, "
        "pg_catalog.pg_backend_pid() AS pid",
        at, std::bind_front(&SnapshotReader::on_taken, this));
  });
}

Result<> SnapshotReader::on_taken(const QueryResult& rows, Now now) {
  taken_at_ = WallTime(std::chrono::microseconds(rows.number(0, "at").value_or(0)));
  progress_.id = rows.text(0, "at") + "-" + rows.text(0, "pid");
  missing_ = 0;
  replaced_.clear();
  if (!resumed_) {
    progress_.tables.clear();
    for (const QualifiedName& name : names_) {
      progress_.tables.push_back({quote_table_name(name), {}});
    }
    return next_bound(0, now);
  }
  bool same = progress_.tables.size() == names_.size();
  for (std::size_t i = 0; same && i < names_.size(); ++i) {
    same = progress_.tables[i].name == quote_table_name(names_[i]);
  }
  if (!same) {
    return fail(never_retried(
        {ErrorKind::configuration,
         "outbox.tables was changed while their snapshot was not finished",
         "put the old list back until the snapshot is finished, or give the rest of it up "
         "with source.snapshot: never",
         ""}));
  }
  return ask_for_marks(now);
}

/// Of each table the last key.
Result<> SnapshotReader::next_bound(std::size_t table, Now now) {
  if (table == tables_.size()) {
    return ask_for_marks(now);
  }
  return send(last_key_sql(tables_[table]), now, [this, table](const QueryResult& rows, Now at) {
    for (std::size_t i = 0; !rows.rows.empty() && i < rows.columns.size(); ++i) {
      progress_.tables[table].until.push_back(rows.rows[0][i].value_or(""));
    }
    return next_bound(table + 1, at);
  });
}

Result<> SnapshotReader::ask_for_marks(Now now) {
  std::vector<TableMark> known;
  for (const SnapshotTable& table : progress_.tables) {
    known.push_back(table.mark);
  }
  return send(table_marks_sql(names_, known), now,
              std::bind_front(&SnapshotReader::on_marks, this));
}

/// Then of each table the number of rows, for which there is not much time.
Result<> SnapshotReader::on_marks(const QueryResult& rows, Now now) {
  const std::vector<SeenTable> seen = take_table_marks(rows, names_.size());
  for (std::size_t i = progress_.table; i < names_.size(); ++i) {
    OUTRIDER_TRY(compare(i, seen[i]));
  }
  const std::string patience =
      std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(kCountPatience).count());
  return send(std::string(kUnlock) + "; SET LOCAL statement_timeout = " + patience, now,
              [this](const QueryResult&, Now at) { return next_count(progress_.table, 0, at); });
}

/// With what is noted of it, if rows of it are still to come.
Result<> SnapshotReader::compare(std::size_t table, const SeenTable& seen) {
  if (!seen.intact) {
    return rows_are_gone(names_[table]);
  }
  TableMark& mark = progress_.tables[table].mark;
  const std::string key = key_text(tables_[table]);
  const bool noted = !mark.newest.empty() && !progress_.tables[table].until.empty();
  if (noted && mark.key != key) {
    return fail(never_retried(
        {ErrorKind::configuration,
         "the key of table " + quote_table_name(names_[table]) + " was (" + mark.key +
             ") when its snapshot began and is (" + key + ")",
         "put the old key back until the snapshot is finished, or give the rest of it up "
         "with source.snapshot: never and send it with \"outrider republish\"",
         ""}));
  }
  if (noted && mark.files == seen.known) {
    return {};
  }
  if (noted) {
    replaced_.push_back(quote_table_name(names_[table]));
  }
  mark = seen.mark;
  mark.key = key;
  return {};
}

/// Where it takes too long nobody knows how many rows there are.
Result<> SnapshotReader::next_count(std::size_t table, std::uint64_t counted, Now now) {
  while (table < tables_.size() && progress_.tables[table].until.empty()) {
    ++table;
  }
  if (table == tables_.size()) {
    return end_counting(counted, now);
  }
  const PageRange range{table == progress_.table ? progress_.after : SnapshotKey{},
                        progress_.tables[table].until};
  const auto add = [this, table, counted](const Answer& answer, Now at) -> Result<> {
    if (answer.error && answer.error->sqlstate != kCanceled) {
      return fail(judged(*answer.error, true));
    }
    if (answer.error) {
      return end_counting(std::nullopt, at);
    }
    const auto count = static_cast<std::uint64_t>(answer.rows.number(0, "count").value_or(0));
    return next_count(table + 1, counted + count, at);
  };
  return sql_.submit_single(count_sql(tables_[table], wanted(table, range)), now, kPatience, add);
}

Result<> SnapshotReader::end_counting(std::optional<std::uint64_t> left, Now now) {
  return send(kUnlock, now, [this, left](const QueryResult&, Now) {
    if (resumed_ && left && progress_.total) {
      const std::uint64_t expected = *progress_.total - std::min(*progress_.total, progress_.rows);
      missing_ = expected - std::min(expected, *left);
    }
    progress_.total = left ? std::optional(progress_.rows + *left) : std::nullopt;
    phase_ = Phase::ready;
    return Result<>();
  });
}

Result<> SnapshotReader::ask(std::size_t table, const PageRange& range, Now now) {
  OUTRIDER_CHECK(ready() && !asking_, "one page at a time");
  asking_ = true;
  page_.reset();
  const std::string sql = page_sql(tables_[table], wanted(table, range));
  Result<> sent =
      sql_.submit_single(sql, now, kPatience,
                         expect_rows(true, std::bind_front(&SnapshotReader::on_page, this, table)));
  if (!sent) {
    close();
  }
  return sent;
}

/// The page, then whether it was whole, asked while its lock is still there.
Result<> SnapshotReader::on_page(std::size_t table, QueryResult page, Now now) {
  auto check = [this, table, page = std::move(page)](const QueryResult& marks,
                                                     Now) mutable -> Result<> {
    if (!take_table_marks(marks, 1).front().intact) {
      return rows_are_gone(names_[table]);
    }
    asking_ = false;
    if (!std::exchange(unwanted_, false)) {
      page_ = std::move(page);
    }
    return {};
  };
  return send(table_marks_sql({names_[table]}, {}) + "; " + kUnlock, now, std::move(check));
}

std::optional<QueryResult> SnapshotReader::take_page() {
  return std::exchange(page_, std::nullopt);
}

void SnapshotReader::forget_page() {
  unwanted_ = asking_;
  page_.reset();
}

std::optional<MonoTime> SnapshotReader::deadline() const {
  return closed() ? std::nullopt : sql_.deadline();
}

std::unique_ptr<RowReader> make_snapshot_reader(EventLoop& loop, const SourceConfig& source,
                                                const RouteConfig& route, const DsnProvider& dsn,
                                                std::vector<QualifiedName> tables,
                                                ConditionsOf conditions) {
  return std::make_unique<SnapshotReader>(
      libpq_connector(loop, reader_options(source, dsn)), std::move(tables), std::move(conditions),
      route.router == RouterKind::debezium,
      source.snapshot_after_polling ? source.polling.order_by : std::string());
}

}  // namespace outrider
