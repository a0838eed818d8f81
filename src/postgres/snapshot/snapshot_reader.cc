#include "postgres/snapshot/snapshot_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/identifier_limit.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/side_connection.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/table_facts_query.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider {
namespace {

/// Each page and each question about the catalogue; a table that is locked is waited for less long.
constexpr std::chrono::minutes kPatience{5};
/// Sorting reads all the rows that are left.
constexpr std::chrono::hours kListPatience{1};

/// A row-level policy would hide rows without a word; so it is an error instead.
/// Undone as soon as something is read, and with it the locks: whoever wants to alter a table waits
/// for a page at most. We wait for him as long as a statement may take.
constexpr char kSavepoint[] =
    "SET LOCAL row_security = off; SET LOCAL lock_timeout = 0; SAVEPOINT tables";

constexpr std::string_view kCanceled = "57014";  ///< By statement_timeout.
constexpr std::string_view kSyntaxError = "42601";

/// SQLSTATEs that say nothing about the statement itself: it may succeed the next time.
bool is_passing(std::string_view sqlstate) {
  return is_in_class(sqlstate, {"08", "40", "53", "55P03", "57", "58", "XX"});
}

/// Of a table, a column or a schema.
bool is_unknown_name(std::string_view sqlstate) {
  return sqlstate == "42P01" || sqlstate == "42703" || sqlstate == "3F000";
}

Relation relation_of(const PagedTable& table) { return Relation{0, table.name, table.columns}; }

std::string key_text(const PagedTable& table) {
  return join(table.key, ", ", [&table](std::size_t column) {
    return fmt::format("{} {}", table.columns[column].name, table.columns[column].type_oid);
  });
}

// Without an order column, an update moves a row that was sent behind the cursor. An owner that
// may not repeat the ties of a cursor may not repeat that row either.
bool goes_by_key(const Sorting& sorting, const PagedTable& table) {
  if (!sorting.prefers_key) return false;
  const Result<std::optional<std::size_t>> column = sorting.order.column_of(table);
  return sorting.order.follows_key(table) || (column && !*column && !sorting.sorts_commands);
}

ConnectionOptions reader_options(const SourceConfig& source, const DsnProvider& dsn,
                                 NoteSink note, SnapshotKind kind) {
  using Purpose = SideConnection::Purpose;
  ConnectionOptions options = SideConnection::options_for(
      kind == SnapshotKind::first ? Purpose::first_snapshot : Purpose::snapshot, source, dsn);
  options.on_lock_wait = noted_lock_waits("reading the outbox", std::move(note));
  return options;
}

tl::unexpected<Error> rows_are_gone(const QualifiedName& table) {
  return fail(ErrorKind::transient,
              "table " + quote_table_name(table) +
                  " was truncated, rewritten, detached or swapped while its rows were being read",
              "nothing to do: what is there is read with a new snapshot");
}

Result<SnapshotKey> last_key_of(const PagedTable& table, const QueryResult& rows) {
  SnapshotKey key;
  for (const auto& row : rows.rows) {
    key.clear();
    for (const std::optional<std::string>& value : row) {
      if (!value) {
        return fail(never_retried(
            {ErrorKind::configuration,
             fmt::format("a partition or child of {} has rows with NULL in the key by which "
                         "the table is read; nothing was skipped",
                         quote_table_name(table.name)),
             fmt::format("give those rows a value in ({})", join(table.key, ", ",
                                                                 [&table](std::size_t column) {
                                                                   return quote_identifier(
                                                                       table.columns[column].name);
                                                                 })),
             ""}));
      }
      key.push_back(*value);
    }
  }
  return key;
}

}  // namespace

void SnapshotReader::follow(TableRule rule, OnLeftOut on_left_out) {
  rule_ = std::move(rule);
  on_left_out_ = std::move(on_left_out);
}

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
  resumed_ = from.has_begun();
  progress_ = std::move(from);
}

void SnapshotReader::close() {
  sql_.close();
  idle_.reset();
  phase_ = Phase::closed;
  wanted_ = asking_ = unwanted_ = checking_ = false;
  page_.reset();
  sorted_.forget_lists();
}

void SnapshotReader::rest() {
  if (!holds()) close();
}

void SnapshotReader::wake() {
  if (phase_ != Phase::closed && sql_.connection().hung_up()) {
    close();
  }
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
    if (names_.empty()) return on_looked({}, at);
    return send(paged_tables_sql(names_), at, std::bind_front(&SnapshotReader::on_looked, this));
  }));
  if (ready() && !asking_) return idle_.drive(now);
  if (phase_ != Phase::looked || !wanted_) return {};
  phase_ = Phase::taking;
  if (!note_wait_ || !exported_.empty()) return begin_taking(now);
  wait_.emplace(rule_, note_wait_, now.mono);
  return await_writers(now);
}

// These answers are not counted, since the snapshot makes no progress meanwhile.
Result<> SnapshotReader::await_writers(Now now) {
  const auto on_answer = [this](const Answer& answer, Now at) -> Result<> {
    if (answer.error) return fail(judged(*answer.error, false));
    wait_->take(answer.rows, at.mono);
    return wait_->is_over() ? begin_taking(at) : await_writers(at);
  };
  return sql_.submit(wait_->statement(), now, kPatience, on_answer);
}

Result<> SnapshotReader::send(const std::string& sql, Now now, OnRows then) {
  return sql_.submit(sql, now, kPatience, expect_rows(ready(), std::move(then)));
}

SqlRunner::OnAnswer SnapshotReader::expect_rows(bool conditional, OnRows then) {
  return [this, conditional, then = std::move(then)](Answer answer, Now now) -> Result<> {
    ++answers_;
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
  const bool gone = is_unknown_name(error.sqlstate);
  if (phase_ == Phase::taking || (gone && holds() && !checking_)) {
    out.kind = ErrorKind::transient;
  } else if (conditional && !conditions_.empty() && !is_passing(error.sqlstate)) {
    out.kind = ErrorKind::configuration;
    if (error.hint.empty() && error.sqlstate != "42501") {
      out.hint =
          (!looked() || checking_) && error.sqlstate == kSyntaxError
              ? "--where has to be one whole SQL condition, with all its brackets, quotes and "
                "comments closed, such as \"event_type = 'OrderPaid'\""
              : "check the values of --where, --id, --since and --until";
    }
  }
  return out;
}

Result<> SnapshotReader::on_looked(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(tables_, take_paged_tables(rows, names_));
  conditions_.clear();
  checks_.clear();
  left_out_.clear();
  for (std::size_t table = 0; table < tables_.size(); ++table) {
    OUTRIDER_TRY(prepare(table));
  }
  facts_.clear();
  return ask_for_facts(now);
}

/// Notes the table's conditions, and adds their checks to those that are due.
Result<> SnapshotReader::prepare(std::size_t index) {
  PagedTable& table = tables_[index];
  const auto first = std::ranges::find_if(
      table.columns, [this](const Column& column) { return is_stored_as(order_by_, column.name); });
  if (first != table.columns.end()) {
    table.key.insert(table.key.begin(), static_cast<std::size_t>(first - table.columns.begin()));
  }
  if (sorting_ && !goes_by_key(*sorting_, table)) {
    OUTRIDER_TRY(sorting_->order.apply_to(table));
    if (sorting_->label_of) table.label = sorting_->label_of(table);
  }
  if (conditions_of_) {
    conditions_.resize(tables_.size());
    OUTRIDER_TRY(conditions_[index], conditions_of_(table));
    for (const std::string& condition : conditions_[index]) {
      const std::vector<std::string> checks = check_condition_sql(table, condition);
      checks_.insert(checks_.end(), checks.begin(), checks.end());
    }
  }
  return {};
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
  std::string sql = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";
  if (!exported_.empty()) {
    sql += "; SET TRANSACTION SNAPSHOT " + quote_literal(exported_);
  }
  return send(sql + "; " + kSavepoint, now, [this](const QueryResult&, Now at) {
    phase_ = Phase::holding;
    return send(
        "SELECT (EXTRACT(EPOCH FROM pg_catalog.now()) * 1000000)::bigint AS at, "
        "pg_catalog.pg_backend_pid() AS pid, CASE WHEN pg_catalog.pg_is_in_recovery() THEN "
        "pg_catalog.pg_last_wal_replay_lsn() ELSE pg_catalog.pg_current_wal_insert_lsn() END AS "
        "lsn",
        at, std::bind_front(&SnapshotReader::on_taken, this));
  });
}

Result<> SnapshotReader::on_taken(const QueryResult& rows, Now now) {
  taken_at_ = WallTime(std::chrono::microseconds(rows.number(0, "at").value_or(0)));
  sees_until_ = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max());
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
  bool same = progress_.listed() == names_.size();
  for (std::size_t i = 0; same && i < names_.size(); ++i) {
    same = progress_.tables[i].name == quote_table_name(names_[i]);
  }
  if (!same) {
    return fail(never_retried({ErrorKind::configuration,
                               "outbox.tables was changed while their snapshot was not finished",
                               "put the old list back until the snapshot is finished, or abandon "
                               "the rest of it with source.snapshot: never",
                               ""}));
  }
  return ask_for_marks(now);
}

/// Of each table the last key.
Result<> SnapshotReader::next_bound(std::size_t table, Now now) {
  if (table == tables_.size()) {
    return ask_for_marks(now);
  }
  return send(last_key_sql(tables_[table]), now,
              [this, table](const QueryResult& rows, Now at) -> Result<> {
                OUTRIDER_TRY(progress_.tables[table].until, last_key_of(tables_[table], rows));
                return next_bound(table + 1, at);
              });
}

Result<> SnapshotReader::ask_for_marks(Now now) {
  if (names_.empty()) return on_marks({}, now);
  std::vector<TableMark> known;
  for (const SnapshotTable& table : progress_.tables) {
    known.push_back(table.mark);
  }
  return send(table_marks_sql(names_, known), now,
              std::bind_front(&SnapshotReader::on_marks, this));
}

Result<> SnapshotReader::on_marks(const QueryResult& rows, Now now) {
  const std::vector<SeenTable> seen = take_table_marks(rows, names_.size());
  for (std::size_t i = progress_.table; i < names_.size(); ++i) {
    OUTRIDER_TRY(compare(i, seen[i]));
  }
  if (!rule_.has_patterns()) return on_matches({}, now);
  return send(fmt::format("{}; {}", kUnlock, table_matches_sql(rule_)), now,
              std::bind_front(&SnapshotReader::on_matches, this));
}

// ---- the matches of patterns -------------------------------------------------------------------

Result<> SnapshotReader::on_matches(const QueryResult& rows, Now now) {
  std::vector<TableMatch> matches = take_table_matches(rows);
  VanishedMatches vanished = plan_matches(progress_, matches, resumed_);
  if (vanished.unnamed > 0) {
    vanished.names.push_back(
        fmt::format("a table whose name is not stored ({} in all)", vanished.unnamed));
  }
  for (std::string& name : vanished.names) on_left_out_({std::move(name), std::nullopt});
  if (matches.empty()) return begin_counting(now);
  std::vector<QualifiedName> names = names_;
  for (TableMatch& match : matches) names.push_back(std::move(match.name));
  const std::string sql = paged_tables_sql(names);
  return send(sql, now, [this, names = std::move(names)](const QueryResult& columns, Now at) {
    return on_match_columns(columns, names, at);
  });
}

Result<> SnapshotReader::on_match_columns(const QueryResult& rows,
                                          const std::vector<QualifiedName>& names, Now now) {
  auto paged = take_paged_matches(rows, names, names_.size());
  tables_.resize(names.size());
  facts_.resize(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!paged[i] || !*paged[i]) {
      tables_[i].name = names[i];
      if (is_match(i)) leave_out(i, paged[i] ? std::optional(paged[i]->error()) : std::nullopt);
    } else if (is_match(i)) {
      tables_[i] = std::move(**paged[i]);
    } else {
      tables_[i].listed_children = (*paged[i])->listed_children;
    }
  }
  return next_match(names_.size(), now);
}

/// Its last key, unless that is stored, and its marks. One match is locked at a time.
Result<> SnapshotReader::next_match(std::size_t table, Now now) {
  checking_ = false;
  checks_.clear();
  while (left_out_.contains(table)) ++table;
  if (table == tables_.size()) return begin_counting(now);
  // Most tables of a republish may be empty, and those need not have the columns that it names.
  const Result<> prepared = prepare(table);
  const auto on_marks = [this, table, prepared](const QueryResult& rows, Now at) {
    if (prepared || progress_.tables[table].until.empty()) return on_match_marks(table, rows, at);
    leave_out(table, prepared.error());
    return next_match(table + 1, at);
  };
  const auto on_key = [this, table, on_marks](const QueryResult& rows, Now at) {
    SnapshotTable& noted = progress_.tables[table];
    Result<SnapshotKey> last = last_key_of(tables_[table], rows);
    if (!last) return skip_if_lost(table, std::move(last).error(), at, after_match(table));
    if (noted.until.empty()) noted.until = std::move(*last);
    return sql_.submit(
        fmt::format("{}; {}", table_marks_sql({tables_[table].name}, {noted.mark}), kUnlock), at,
        kPatience, expect_rows_of(table, on_marks, after_match(table)));
  };
  return sql_.submit(last_key_sql(tables_[table]), now, kPatience,
                     expect_rows_of(table, on_key, after_match(table)));
}

Result<> SnapshotReader::on_match_marks(std::size_t table, const QueryResult& rows, Now now) {
  if (Result<> same = compare(table, take_table_marks(rows, 1).front()); !same) {
    if (same.error().kind != ErrorKind::transient) same.error().hint.clear();
    return skip_if_lost(table, same.error(), now, after_match(table));
  }
  if (progress_.tables[table].until.empty()) return next_match(table + 1, now);
  if (!with_facts_) return next_match_check(table, 0, now);
  const Relation relation = relation_of(tables_[table]);
  return send(table_facts_sql(relation), now,
              [this, table, relation](const QueryResult& facts, Now at) {
                facts_[table] = std::make_shared<TableFacts>(take_table_facts(relation, facts));
                return next_match_check(table, 0, at);
              });
}

Result<> SnapshotReader::next_match_check(std::size_t table, std::size_t check, Now now) {
  if (check == checks_.size()) return next_match(table + 1, now);
  checking_ = true;
  const auto next = [this, table, check](const QueryResult&, Now at) {
    return next_match_check(table, check + 1, at);
  };
  return sql_.submit_single(checks_[check], now, kPatience,
                            expect_rows_of(table, next, after_match(table)));
}

SqlRunner::OnIdle SnapshotReader::after_match(std::size_t table) {
  return [this, table](Now now) { return next_match(table + 1, now); };
}

/// For a statement that reads one table. After a match is left out, `otherwise` goes on.
SqlRunner::OnAnswer SnapshotReader::expect_rows_of(std::size_t table, OnRows then,
                                                   SqlRunner::OnIdle otherwise) {
  return [this, table, then = std::move(then), otherwise = std::move(otherwise)](
             Answer answer, Now now) -> Result<> {
    ++answers_;
    if (!answer.error) return then(std::move(answer.rows), now);
    Error why = judged(*answer.error, true);
    if (checking_ && answer.error->sqlstate == kSyntaxError) return fail(std::move(why));
    if (is_match(table)) {
      const std::string& sqlstate = answer.error->sqlstate;
      const bool passes = is_passing(sqlstate) || (is_unknown_name(sqlstate) && !checking_);
      why.kind = passes ? ErrorKind::transient : ErrorKind::configuration;
    }
    return skip_if_lost(table, std::move(why), now, otherwise);
  };
}

/// Leaves a match out if it is dropped, or if a new snapshot would fail for the same reason.
Result<> SnapshotReader::skip_if_lost(std::size_t table, Error why, Now now,
                                      SqlRunner::OnIdle go_on) {
  if (!is_match(table)) return fail(std::move(why));
  // Unlike the catalog in this snapshot, the function answers for the present moment.
  const std::string sql = fmt::format(
      "{}; SELECT pg_catalog.has_table_privilege({}::pg_catalog.oid, 'SELECT') IS NULL AS gone",
      kUnlock, progress_.tables[table].oid);
  return send(sql, now,
              [this, table, why = std::move(why), go_on = std::move(go_on)](const QueryResult& rows,
                                                                            Now at) -> Result<> {
                const bool gone = rows.text(0, "gone") == "t";
                if (!gone && why.kind == ErrorKind::transient) return fail(why);
                leave_out(table, gone ? std::nullopt : std::optional(why));
                return go_on(at);
              });
}

void SnapshotReader::leave_out(std::size_t table, std::optional<Error> fault) {
  SnapshotTable& noted = progress_.tables[table];
  const bool was_read = table == progress_.table && !noted.until.empty() &&
                        progress_.first_cursor() == noted.until;
  if (left_out_.insert(table).second && !was_read) on_left_out_({noted.name, std::move(fault)});
  if (ready()) return;
  noted.until.clear();
  if (table != progress_.table) return;
  progress_.after.clear();
  progress_.sorted.reset();
}

// ---- counts and pages --------------------------------------------------------------------------

/// Also ends the locks of the last count, and the failure of a statement.
std::string SnapshotReader::counting_sql() const {
  return fmt::format("{}; SET LOCAL statement_timeout = {}{}", kUnlock,
                     std::chrono::milliseconds(kCountPatience).count(),
                     sorting_ ? "; " + sorting_->settings : "");
}

/// Only a later snapshot has rows beyond the last key.
std::string SnapshotReader::list_sql(std::size_t table, const SnapshotKey& after) {
  const SnapshotKey until = resumed_ ? progress_.tables[table].until : SnapshotKey();
  PageRange range = wanted(table, {after, until});
  if (table == progress_.table && progress_.sorted) {
    range.conditions.push_back(
        sorted_behind_sql(tables_[table], *progress_.sorted, progress_.after));
  }
  return sorted_.list_sql(tables_[table], std::move(range));
}

/// Of each table the number of rows, for which there is not much time.
Result<> SnapshotReader::begin_counting(Now now) {
  return send(counting_sql(), now,
              [this](const QueryResult&, Now at) { return next_count(progress_.table, 0, at); });
}

/// With what is noted of it, if rows of it are still to come.
Result<> SnapshotReader::compare(std::size_t table, const SeenTable& seen) {
  if (!seen.intact) {
    return rows_are_gone(tables_[table].name);
  }
  // The first child may be younger than the look at the table, which came before the slot.
  PagedTable& paged = tables_[table];
  paged.shared_keys = paged.shared_keys || (seen.has_members && !paged.partitioned);
  paged.sorts_commands = sorting_ && sorting_->sorts_commands && !paged.shared_keys &&
                         sorting_->order.ties_transactions(paged);
  if (table == progress_.table) carry_cursor_over(paged);
  TableMark& mark = progress_.tables[table].mark;
  const std::string key = key_text(tables_[table]);
  const bool noted = !mark.newest.empty() && !progress_.tables[table].until.empty();
  if (noted && mark.key != key) {
    return fail(
        never_retried({ErrorKind::configuration,
                       "the key of table " + quote_table_name(tables_[table].name) + " was (" +
                           mark.key + ") when its snapshot began and is (" + key + ")",
                       "put the old key back until the snapshot is finished, or abandon the rest "
                       "of it with source.snapshot: never and send it with \"outrider republish\"",
                       ""}));
  }
  if (noted && mark.files == seen.known) {
    return {};
  }
  if (noted) {
    replaced_.push_back(quote_table_name(tables_[table].name));
  }
  mark = seen.mark;
  mark.key = key;
  return {};
}

// A table that was begun by its key is finished so. In any other order than the cursor's, rows on
// both sides of it may be unsent, so the table is read again.
void SnapshotReader::carry_cursor_over(PagedTable& table) {
  if (progress_.after.empty()) return;
  if (!progress_.sorted) {
    table.sort.clear();
  } else if (progress_.sorted->by != table.sorted_by) {
    progress_.after.clear();
    progress_.sorted.reset();
  }
  progress_.after = cursor_for_new_snapshot(table, progress_.after);
}

/// Where it takes too long nobody knows how many rows there are.
Result<> SnapshotReader::next_count(std::size_t table, std::uint64_t counted, Now now) {
  while (table < tables_.size() && progress_.tables[table].until.empty()) {
    ++table;
  }
  if (table == tables_.size()) {
    return end_counting(counted, now);
  }
  const PageRange range{table == progress_.table ? progress_.first_cursor() : SnapshotKey{},
                        progress_.tables[table].until};
  const auto go_on = [this, table](std::uint64_t sum, Now at) {
    if (!is_match(table)) return next_count(table + 1, sum, at);
    return send(counting_sql(), at, [this, table, sum](const QueryResult&, Now later) {
      return next_count(table + 1, sum, later);
    });
  };
  // The first table with rows is listed by the query that counts it.
  const bool lists = !tables_[table].sort.empty() && !sorted_.has_rows();
  const auto add = [this, go_on, counted, lists, table, range](QueryResult rows, Now at) {
    const auto count = static_cast<std::uint64_t>(rows.number(0, "count").value_or(0));
    if (lists) sorted_.take_list({tables_[table].name, range.after}, std::move(rows));
    return go_on(counted + count, at);
  };
  const auto on_answer = [this,
                          counting = expect_rows_of(table, add, std::bind_front(go_on, counted))](
                             Answer answer, Now at) {
    const bool too_slow = answer.error && answer.error->sqlstate == kCanceled;
    return too_slow ? end_counting(std::nullopt, at) : counting(std::move(answer), at);
  };
  return sql_.submit_single(
      lists ? list_sql(table, range.after) : count_sql(tables_[table], wanted(table, range)), now,
      sorting_ ? kListPatience : kPatience, on_answer);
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
  Result<> sent =
      idle_.resume(now, std::bind_front(&SnapshotReader::read_page, this, table, range));
  if (!sent) {
    close();
  }
  return sent;
}

Result<> SnapshotReader::read_page(std::size_t table, const PageRange& range, Now now) {
  if (!tables_[table].sort.empty()) {
    return ask_sorted(table, {tables_[table].name, range.after}, now);
  }
  return sql_.submit_single(
      page_sql(tables_[table], wanted(table, range)), now, kPatience,
      expect_rows_of(table, std::bind_front(&SnapshotReader::on_page, this, table),
                     give_no_page()));
}

Result<> SnapshotReader::ask_sorted(std::size_t table, const SortedRows::Start& start, Now now) {
  // A match may be dropped as soon as it is drained, so it is not read to find its end.
  if (is_match(table) && sorted_.is_end(start)) return give_no_page()(now);
  if (const std::optional<std::string> sql = sorted_.read_sql(tables_[table], start)) {
    const auto take = [this, table, start](QueryResult page, Now at) {
      sorted_.take_page(tables_[table], start, page);
      return on_page(table, std::move(page), at);
    };
    return sql_.submit("SET LOCAL enable_seqscan = off; " + *sql, now, kPatience,
                       expect_rows_of(table, take, give_no_page()));
  }
  const auto take = [this, table, start](QueryResult rows, Now at) {
    sorted_.take_list(start, std::move(rows));
    return ask_sorted(table, start, at);
  };
  return send(fmt::format("{}; {}", kUnlock, sorting_ ? sorting_->settings : ""), now,
              [this, table, start, take](const QueryResult&, Now at) {
                return sql_.submit_single(list_sql(table, start.after), at, kListPatience,
                                          expect_rows_of(table, take, give_no_page()));
              });
}

/// The page, then whether it was whole, asked while its lock is still there.
Result<> SnapshotReader::on_page(std::size_t table, QueryResult page, Now now) {
  auto check = [this, table, page = std::move(page)](const QueryResult& marks,
                                                     Now at) mutable -> Result<> {
    if (!take_table_marks(marks, 1).front().intact) {
      return skip_if_lost(table, rows_are_gone(tables_[table].name).value(), at, give_no_page());
    }
    asking_ = false;
    if (!std::exchange(unwanted_, false)) {
      page_ = std::move(page);
    }
    return {};
  };
  return sql_.submit(table_marks_sql({tables_[table].name}, {}) + "; " + kUnlock, now, kPatience,
                     expect_rows_of(table, std::move(check), give_no_page()));
}

/// An empty page ends its table.
SqlRunner::OnIdle SnapshotReader::give_no_page() {
  return [this](Now) {
    asking_ = false;
    if (!std::exchange(unwanted_, false)) page_.emplace();
    return Result<>();
  };
}

std::optional<QueryResult> SnapshotReader::take_page() {
  return std::exchange(page_, std::nullopt);
}

void SnapshotReader::forget_page() {
  unwanted_ = asking_;
  page_.reset();
}

std::optional<MonoTime> SnapshotReader::deadline() const {
  return closed() ? std::nullopt : earliest(sql_.deadline(), idle_.deadline());
}

std::unique_ptr<SnapshotReader> make_snapshot_reader(EventLoop& loop, const SourceConfig& source,
                                                     const RouteConfig& route,
                                                     const DsnProvider& dsn, TableRule rule,
                                                     ConditionsOf conditions, NoteSink note,
                                                     OnLeftOut on_left_out, SnapshotKind kind) {
  auto reader = std::make_unique<SnapshotReader>(
      libpq_connector(loop, reader_options(source, dsn, std::move(note), kind)), rule.names(),
      std::move(conditions), route.router == RouterKind::debezium,
      source.left_by_polling.empty() ? std::string() : source.polling.order_by, kind);
  reader->follow(std::move(rule), std::move(on_left_out));
  return reader;
}

}  // namespace outrider
