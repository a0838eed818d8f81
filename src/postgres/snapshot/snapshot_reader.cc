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
  OUTRIDER_CHECK(step_ == Step::closed, "a reader is opened when closed");
  step_ = Step::connecting;
}

void SnapshotReader::take(std::string exported, SnapshotProgress from) {
  OUTRIDER_CHECK(!holds(), "one snapshot at a time");
  if (step_ == Step::closed) {
    open();
  }
  wanted_ = true;
  exported_ = std::move(exported);
  resumed_ = !from.tables.empty();
  progress_ = std::move(from);
}

void SnapshotReader::close() {
  connection_.close();
  step_ = Step::closed;
  wanted_ = asking_ = unwanted_ = false;
  unchecked_.reset();
  page_.reset();
}

void SnapshotReader::rest() { holds() ? connection_.rest() : close(); }

void SnapshotReader::wake() {
  if (step_ != Step::closed && connection_.hung_up()) {
    close();
  }
  connection_.wake();
}

Result<> SnapshotReader::drive(Now now) {
  if (step_ == Step::closed) {
    return {};
  }
  Result<> driven;
  if (connection_.state() == Connection::State::closed) {
    driven = connection_.open(now);
  }
  if (driven) {
    driven = connection_.drive(now);
  }
  while (driven) {
    Result<bool> moved = advance(now);
    if (!moved) {
      driven = fail(std::move(moved).error());
    } else if (!*moved) {
      return {};
    }
  }
  close();
  return driven;
}

Result<bool> SnapshotReader::advance(Now now) {
  if (connection_.state() != Connection::State::idle) {
    return false;
  }
  if (step_ == Step::connecting) {
    step_ = Step::looking;
    OUTRIDER_TRY(send(paged_tables_sql(names_), now));
    return true;
  }
  if (step_ == Step::looked && wanted_) {
    return begin_taking(now);
  }
  std::optional<Answer> answer = connection_.take_answer();
  return answer ? on_answer(std::move(*answer), now) : Result<bool>(false);
}

Result<bool> SnapshotReader::on_answer(Answer answer, Now now) {
  if (step_ == Step::counting) {
    return on_counted(answer, now);
  }
  if (answer.error) {
    return fail(judged(*answer.error));
  }
  switch (step_) {
    case Step::looking:
      return on_looked(answer.rows, now);
    case Step::describing:
      facts_.push_back(std::make_shared<TableFacts>(
          take_table_facts(relation_of(tables_[facts_.size()]), answer.rows)));
      return ask_for_facts(now);
    case Step::judging:
      return next_check(now);
    case Step::taking:
      step_ = Step::naming;
      OUTRIDER_TRY(
          send("SELECT (EXTRACT(EPOCH FROM pg_catalog.now()) * 1000000)::bigint AS at, "
               "pg_catalog.pg_backend_pid() AS pid",
               now));
      return true;
    case Step::naming:
      return on_taken(answer.rows, now);
    case Step::bounding:
      on_last_key(answer.rows);
      return next_bound(now);
    case Step::marking:
      return on_marks(answer.rows, now);
    case Step::limiting:
      step_ = Step::counting;
      return next_count(now);
    case Step::unlimiting:
      finish_counting();
      return true;
    case Step::ready:
      return on_page(std::move(answer.rows), now);
    default:
      return false;
  }
}

/// With a condition, which a user wrote, an error that would come again is the condition's. What
/// was found at the start and is not there any more was altered since, and an exported snapshot
/// ends with its session: both are looked at again.
Error SnapshotReader::judged(const ServerError& error) const {
  Error out = classify_server_error("cannot read the outbox tables", error);
  const bool conditional =
      step_ == Step::judging || step_ == Step::counting || step_ == Step::ready;
  const bool gone = error.sqlstate == "42P01" || error.sqlstate == "42703";
  if (step_ == Step::taking || (gone && step_ > Step::taking)) {
    out.kind = ErrorKind::transient;
  } else if (conditional && !conditions_.empty() && !is_passing(error.sqlstate)) {
    out.kind = ErrorKind::configuration;
    if (error.hint.empty() && error.sqlstate != "42501") {
      out.hint =
          step_ == Step::judging && error.sqlstate == "42601"
              ? "--where has to be one whole SQL condition, with all its brackets, quotes and "
                "comments closed, such as \"event_type = 'OrderPaid'\""
              : "correct what --where, --ids or --since says";
    }
  }
  return out;
}

Result<bool> SnapshotReader::on_looked(const QueryResult& rows, Now now) {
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
  step_ = Step::describing;
  return ask_for_facts(now);
}

Result<bool> SnapshotReader::ask_for_facts(Now now) {
  if (with_facts_ && facts_.size() < tables_.size()) {
    OUTRIDER_TRY(send(table_facts_sql(relation_of(tables_[facts_.size()])), now));
    return true;
  }
  step_ = Step::judging;
  question_ = 0;
  return next_check(now);
}

Result<bool> SnapshotReader::next_check(Now now) {
  if (question_ < checks_.size()) {
    OUTRIDER_TRY(connection_.send_single(checks_[question_++], now, kPatience));
  } else {
    step_ = Step::looked;
  }
  return true;
}

PageRange SnapshotReader::wanted(std::size_t table, PageRange range) const {
  if (table < conditions_.size()) {
    range.conditions = conditions_[table];
  }
  return range;
}

// The export ends with the next command of the connection that made the slot, so this comes first.
Result<bool> SnapshotReader::begin_taking(Now now) {
  step_ = Step::taking;
  std::string sql = std::string(kSession) + "; BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";
  if (!exported_.empty()) {
    sql += "; SET TRANSACTION SNAPSHOT " + quote_literal(exported_);
  }
  OUTRIDER_TRY(send(sql + "; " + kSavepoint, now));
  return true;
}

Result<bool> SnapshotReader::on_taken(const QueryResult& rows, Now now) {
  taken_at_ = WallTime(std::chrono::microseconds(rows.number(0, "at").value_or(0)));
  progress_.id = rows.text(0, "at") + "-" + rows.text(0, "pid");
  left_ = 0;
  missing_ = 0;
  replaced_.clear();
  question_ = 0;
  if (!resumed_) {
    progress_.tables.clear();
    for (const QualifiedName& name : names_) {
      progress_.tables.push_back({quote_table_name(name), {}});
    }
    step_ = Step::bounding;
    return next_bound(now);
  }
  bool same = progress_.tables.size() == names_.size();
  for (std::size_t i = 0; same && i < names_.size(); ++i) {
    same = progress_.tables[i].name == quote_table_name(names_[i]);
  }
  if (!same) {
    return fail(ErrorKind::configuration,
                "outbox.tables was changed while their snapshot was not finished",
                "put the old list back until the snapshot is finished, or give the rest of it up "
                "with source.snapshot: never");
  }
  return ask_for_marks(now);
}

/// Of each table the last key.
Result<bool> SnapshotReader::next_bound(Now now) {
  if (question_ < tables_.size()) {
    OUTRIDER_TRY(send(last_key_sql(tables_[question_]), now));
    return true;
  }
  return ask_for_marks(now);
}

void SnapshotReader::on_last_key(const QueryResult& rows) {
  SnapshotKey& until = progress_.tables[question_++].until;
  for (std::size_t i = 0; !rows.rows.empty() && i < rows.columns.size(); ++i) {
    until.push_back(rows.rows[0][i].value_or(""));
  }
}

Result<bool> SnapshotReader::ask_for_marks(Now now) {
  step_ = Step::marking;
  std::vector<TableMark> known;
  for (const SnapshotTable& table : progress_.tables) {
    known.push_back(table.mark);
  }
  OUTRIDER_TRY(send(table_marks_sql(names_, known), now));
  return true;
}

/// Then of each table the number of rows, for which there is not much time.
Result<bool> SnapshotReader::on_marks(const QueryResult& rows, Now now) {
  const std::vector<SeenTable> seen = take_table_marks(rows, names_.size());
  for (std::size_t i = progress_.table; i < names_.size(); ++i) {
    OUTRIDER_TRY(compare(i, seen[i]));
  }
  question_ = progress_.table;
  step_ = Step::limiting;
  const std::string patience =
      std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(kCountPatience).count());
  OUTRIDER_TRY(send(std::string(kUnlock) + "; SET LOCAL statement_timeout = " + patience, now));
  return true;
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
    return fail(ErrorKind::configuration,
                "the key of table " + quote_table_name(names_[table]) + " was (" + mark.key +
                    ") when its snapshot began and is (" + key + ")",
                "put the old key back until the snapshot is finished, or give the rest of it up "
                "with source.snapshot: never and send it with \"outrider republish\"");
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

Result<bool> SnapshotReader::next_count(Now now) {
  while (question_ < tables_.size() && progress_.tables[question_].until.empty()) {
    ++question_;
  }
  if (question_ == tables_.size()) {
    return end_counting(now);
  }
  const SnapshotTable& table = progress_.tables[question_];
  const PageRange range{question_ == progress_.table ? progress_.after : SnapshotKey{},
                        table.until};
  OUTRIDER_TRY(connection_.send_single(count_sql(tables_[question_], wanted(question_, range)), now,
                                       kPatience));
  return true;
}

/// Where it takes too long nobody knows how many rows there are.
Result<bool> SnapshotReader::on_counted(const Answer& answer, Now now) {
  if (answer.error && answer.error->sqlstate != kCanceled) {
    return fail(judged(*answer.error));
  }
  if (answer.error) {
    left_.reset();
    return end_counting(now);
  }
  *left_ += static_cast<std::uint64_t>(answer.rows.number(0, "count").value_or(0));
  ++question_;
  return next_count(now);
}

Result<bool> SnapshotReader::end_counting(Now now) {
  step_ = Step::unlimiting;
  OUTRIDER_TRY(send(kUnlock, now));
  return true;
}

void SnapshotReader::finish_counting() {
  if (resumed_ && left_ && progress_.total) {
    const std::uint64_t expected = *progress_.total - std::min(*progress_.total, progress_.rows);
    missing_ = expected - std::min(expected, *left_);
  }
  progress_.total = left_ ? std::optional(progress_.rows + *left_) : std::nullopt;
  step_ = Step::ready;
}

Result<> SnapshotReader::send(const std::string& sql, Now now) {
  return connection_.send(sql, now, kPatience);
}

Result<> SnapshotReader::ask(std::size_t table, const PageRange& range, Now now) {
  OUTRIDER_CHECK(ready() && !asking_, "one page at a time");
  asking_ = true;
  asked_of_ = table;
  page_.reset();
  const std::string sql = page_sql(tables_[table], wanted(table, range));
  if (Result<> sent = connection_.send_single(sql, now, kPatience); !sent) {
    close();
    return sent;
  }
  return {};
}

/// The page, then whether it was whole, asked while its lock is still there.
Result<bool> SnapshotReader::on_page(QueryResult rows, Now now) {
  if (!unchecked_) {
    unchecked_ = std::move(rows);
    OUTRIDER_TRY(send(table_marks_sql({names_[asked_of_]}, {}) + "; " + kUnlock, now));
    return true;
  }
  if (!take_table_marks(rows, 1).front().intact) {
    return rows_are_gone(names_[asked_of_]);
  }
  asking_ = false;
  std::optional<QueryResult> page = std::exchange(unchecked_, std::nullopt);
  if (!std::exchange(unwanted_, false)) {
    page_ = std::move(page);
  }
  return false;
}

std::optional<QueryResult> SnapshotReader::take_page() {
  return std::exchange(page_, std::nullopt);
}

void SnapshotReader::forget_page() {
  unwanted_ = asking_;
  page_.reset();
}

std::optional<MonoTime> SnapshotReader::deadline() const {
  if (step_ == Step::closed) {
    return std::nullopt;
  }
  return connection_.state() == Connection::State::closed ? std::optional(MonoTime{})
                                                          : connection_.deadline();
}

std::unique_ptr<RowReader> make_snapshot_reader(EventLoop& loop, const SourceConfig& source,
                                                const RouteConfig& route, const DsnProvider& dsn,
                                                std::vector<QualifiedName> tables,
                                                ConditionsOf conditions) {
  return std::make_unique<SnapshotReader>(
      loop, reader_options(source, dsn), std::move(tables), std::move(conditions),
      route.router == RouterKind::debezium,
      source.snapshot_after_polling ? source.polling.order_by : std::string());
}

}  // namespace outrider
