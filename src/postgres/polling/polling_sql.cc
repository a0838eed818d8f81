#include "postgres/polling/polling_sql.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr char kDead[] = "r.retry_after = 'infinity'";
/// Up to so many due rows are sorted for a batch. More are read in order, past those not yet due.
constexpr int kDueRowsSortedMax = 10'000;

std::string polling_lock_class(const QualifiedName& table) {
  return "pg_catalog.hashtext(" + quote_literal("outrider polling " + quote_table_name(table)) +
         ")";
}

/// Lock number within the class, shared by every batch; who changes over to the log takes it alone.
std::string everybody() { return std::to_string(kLanes); }

std::string polled_slot_exists(const std::string& slot) {
  return "EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
         quote_literal(slot) + " AND database = pg_catalog.current_database())";
}

std::string has_changed(const PolledTable& table) {
  return fmt::format("{} <> {}", table_shape_sql(table.oid_sql()), quote_literal(table.shape));
}

/// About the stored bytes of the row `o`, and never 0. Only values that may be long are measured.
std::string stored_size_sql(const std::vector<Column>& columns) {
  static constexpr std::array kShortTypes = {kBoolOid, kInt2Oid,      kInt4Oid,       kInt8Oid,
                                             kUuidOid, kTimestampOid, kTimestamptzOid};
  std::string sql = fmt::format("{}::bigint", 4 * columns.size());
  for (const Column& column : columns) {
    if (std::ranges::count(kShortTypes, column.type_oid) > 0) continue;
    sql +=
        fmt::format(" + coalesce(pg_catalog.pg_column_size(o.{}), 0)", quote_always(column.name));
  }
  return sql;
}

/// Ends a WHERE clause on `o` so that only the index of due times can serve it without a sort,
/// whatever the statistics say.
std::string earliest_due_first(const DueTime& due) {
  return fmt::format(" AND {} ORDER BY {}", due.has_come("o."), due.value("o."));
}

/// Stands for the table in a FROM clause, and reads no row that is not yet due.
std::string due_part_of(const PolledTable& table) {
  std::string name = quote_table_name(table.table.name);
  if (!table.due) return name;
  return fmt::format(
      "(SELECT o.*, o.tableoid, o.ctid, o.xmin, o.cmin FROM {} o WHERE {}{} OFFSET 0)", name,
      table.book.waits("o."), earliest_due_first(*table.due));
}

/// Since when the row `o` could have been sent: kPolledSince.
std::string waits_since_sql(const PolledTable& table) {
  std::string created = fmt::format(
      "CASE WHEN pg_catalog.isfinite({0}) THEN (pg_catalog.date_part('epoch', {0}) * "
      "1000000)::bigint END",
      table.time_sql());
  if (!table.due) return created;
  const std::string due = table.due->instant("o.");
  return fmt::format(
      "greatest({}, CASE WHEN {} THEN (pg_catalog.date_part('epoch', {}) * 1000000)::bigint END)",
      created, is_real_time_sql(due), due);
}

/// kPolledScheduled. The margin is for an application that writes "now" by its own clock.
std::string scheduled_sql(const PolledTable& table, const DueTime& due) {
  return fmt::format(
      "pg_catalog.date_part('epoch', {}) > coalesce(pg_catalog.date_part('epoch', {}), 0) + 1",
      due.instant("o."), table.time_sql());
}

}  // namespace

PollingSql::PollingSql(const PolledTable& table, const SourceConfig& source,
                       std::int64_t max_attempts)
    : table_(table),
      polling_(source.polling),
      slot_(source.slot),
      attempts_max_(max_attempts),
      name_(quote_table_name(table.table.name)),
      from_(" FROM " + name_) {
  const bool one_order = table.hides_key() && polling_.ordering == PollingOrder::per_key;
  key_ = one_order ? "'*'::text" : key_of("o");
  id_ = quote_always(table.table.columns[table.id].name);
  lock_class_ = polling_lock_class(table.table.name);
}

std::string PollingSql::text_of(const std::string& row, const std::optional<std::size_t>& column,
                                const std::vector<std::string>& members) const {
  if (!column || (!members.empty() && table_.table.columns[*column].type_oid != kJsonbOid)) {
    return "''::text";
  }
  const std::string value = row + "." + quote_always(table_.table.columns[*column].name);
  return members.empty() ? value + "::text"
                         : "pg_catalog.jsonb_extract_path_text(" + value + ", " +
                               join(members, ", ", quote_literal) + ")";
}

std::string PollingSql::key_of(const std::string& row) const {
  return "coalesce(" + text_of(row, table_.key, table_.key_members) + ", '')";
}

std::string PollingSql::plan_settings() {
  return "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; "
         "SET LOCAL enable_sort = off; SET LOCAL row_security = off";
}

std::string PollingSql::id_of(const std::string& row) const {
  return fmt::format("coalesce({}.{}::text, '')", row, id_);
}

std::string PollingSql::due(const std::string& row) const {
  return fmt::format("(coalesce({0}.attempts, 0) = 0 OR coalesce({0}.retry_after <= {1}, true))",
                     row, table_.book.as_retry_time("pg_catalog.now()"));
}

// A note in the side table goes by the row's place and id, so a row that was changed since begins
// anew. The cast hides the conditions from the planner, which would otherwise begin with all rows
// that wait, or with the whole index of ids: see key_is_free().
std::string PollingSql::refused_rows(const std::string& name) const {
  if (table_.book.notes_refusals()) {
    return fmt::format("{0} {1} WHERE {2} AND {1}.attempts > 0", from_, name,
                       table_.waits(name + "."));
  }
  std::string columns;
  for (const Column& column : table_.table.columns) {
    if (column.name != "attempts" && column.name != "retry_after" && column.name != "last_error") {
      columns += fmt::format("q.{}, ", quote_always(column.name));
    }
  }
  return fmt::format(
      " FROM (SELECT {}x.attempts, x.retry_after, x.last_error, x.relation AS refused_in, x.tid AS "
      "refused_at FROM outrider.polling_refusals x JOIN {} q ON q.tableoid = x.relation AND q.ctid "
      "= x.tid WHERE x.attempts > 0 AND ({} = x.event_id AND {})::integer = 1) {} WHERE true",
      columns, name_, id_of("q"), table_.waits("q."), name);
}

std::string PollingSql::refusal_aside() const {
  return " FROM outrider.polling_refusals x WHERE x.relation = o.tableoid AND x.tid = o.ctid AND "
         "x.event_id = " +
         id_of("o");
}

// This stays true when the row is updated, moved or given new attempts.
std::string PollingSql::was_refused() const {
  const Bookkeeping& book = table_.book;
  if (book.notes_refusals()) {
    return fmt::format("(o.attempts > 0 OR o.retry_after = '-infinity' OR {} <> '') IS TRUE",
                       book.error_text("o."));
  }
  return fmt::format(
      "((o.tableoid, {}) IN (SELECT relation, event_id FROM outrider.polling_refusals)) IS TRUE",
      id_of("o"));
}

// Where no column orders equal rows, the tuple's header does: the transaction, then its statement,
// then the place. VACUUM FULL and CLUSTER keep the first two, but an UPDATE replaces all three. A
// row is refused only as the first of its key, so it stays first whatever has updated it since.
// Equal times with microseconds are of one transaction, whose savepoints have later ids of their
// own and would be put last. Numbers that come in blocks order only the rows of one transaction.
std::string PollingSql::order() const {
  std::string column = "o." + quote_always(table_.order.name);
  if (table_.exact_order()) return column;
  const std::string serial = table_.serial ? ", o." + quote_always(table_.serial->name) : "";
  if (!table_.has_ties()) return column + serial;
  const std::string may_span_transactions =
      table_.order.is_time()
          ? fmt::format("pg_catalog.date_part('microseconds', {})::integer % 1000 = 0", column)
          : "true";
  return fmt::format(
      "{}, {} DESC, CASE WHEN {} THEN pg_catalog.age(o.xmin) END DESC{}, o.cmin::text::bigint, "
      "o.ctid",
      column, was_refused(), may_span_transactions, serial);
}

/// With `with_key`: and no row of its key was refused and waits. A row without a key waits alone.
std::string PollingSql::open(bool with_key) const {
  const bool in_row = table_.book.notes_refusals();
  std::string sql =
      in_row ? due("o")
             : "NOT EXISTS (SELECT" + refusal_aside() + " AND x.retry_after > pg_catalog.now())";
  if (with_key && table_.key && polling_.ordering == PollingOrder::per_key) {
    sql += " AND (" + key_ + " = '' OR " + key_is_free() + ")";
  }
  return table_.waits("o.") + " AND " +
         (in_row ? sql : fmt::format("(NOT {} OR {})", kHasNotesSql, sql));
}

// Statistics of quiet times say that no row waits, so the planner would as soon look for refused
// rows among all that do: the whole backlog for each batch. An order that only the index of the
// refused ones has leaves it no choice; with "=" it would drop that order.
std::string PollingSql::key_is_free() const {
  const std::string first = quote_always(table_.refused_index_column());
  std::string waiting = refused_rows("r") + " AND NOT " + due("r");
  if (table_.key_is_column()) {
    waiting += " AND r." + first +
               (refused_by_key_ ? " BETWEEN o." + first + " AND o." : std::string(" = o.")) + first;
  } else if (!table_.hides_key()) {
    waiting += " AND " + key_of("r") + " = " + key_;
  }
  if (!refused_by_key_) return fmt::format("NOT EXISTS (SELECT{})", waiting);
  // The first test runs once a statement. Usually no row is refused, and no key is looked up.
  return fmt::format(
      "(SELECT 1{0} ORDER BY r.{2} LIMIT 1) IS NULL OR (SELECT 1{1} ORDER BY r.{2} LIMIT 1) IS "
      "NULL",
      refused_rows("r"), waiting, first);
}

std::string PollingSql::lane() const {
  return "(pg_catalog.hashtext(" + key_ + ") & " + std::to_string(kLanes - 1) + ")";
}

std::string PollingSql::queue() const {
  return "pg_catalog.hashtext(coalesce(nullif(" + key_ + ", ''), o.ctid::text))";
}

// With row_security off, a policy that would hide rows is an error instead of an empty table. A
// changed column may hide rows too, so it counts as work, and the gate then reports it.
std::string PollingSql::look_query() const {
  const std::string rows = due_part_of(table_);
  const std::string many_due =
      table_.due ? fmt::format(", EXISTS (SELECT FROM {} o OFFSET {}) AS many_due", rows,
                               kDueRowsSortedMax)
                 : "";
  return fmt::format(
      "SELECT EXISTS (SELECT FROM {0} o WHERE {1}) OR {6} AS work, {2} AS by_log{7}, "
      "pg_catalog.count(*) FILTER (WHERE {3}) AS dead, (EXTRACT(EPOCH FROM pg_catalog.min("
      "r.retry_after) FILTER (WHERE pg_catalog.isfinite(r.retry_after)) - {4}) * 1000)::bigint AS "
      "next_retry_ms{5}",
      rows, open(false), polled_slot_exists(slot_), kDead,
      table_.book.as_retry_time("pg_catalog.now()"), refused_rows("r"), has_changed(table_),
      many_due);
}

std::string PollingSql::look() const { return plan_settings() + "; " + look_query(); }

std::vector<std::string> PollingSql::reading_statements() const {
  return {look_query(), gate({}, open(true)), read_batch({}, open(true))};
}

// The dead rows are subtracted, so that the index alone can count the others.
std::string PollingSql::count_waiting(std::uint64_t cap) const {
  return fmt::format(
      "SELECT (SELECT pg_catalog.count(*) FROM (SELECT{} o WHERE {} LIMIT {} + d.dead) w) - d.dead "
      "AS waiting FROM (SELECT pg_catalog.count(*) AS dead{} AND {}) d",
      " FROM " + due_part_of(table_), table_.waits("o."), cap, refused_rows("r"), kDead);
}

// The lanes are chosen among those of the oldest rows, each once, and only then locked. CASE sees
// to it that the slot is looked for after the shared lock is held: whoever makes the slot holds
// that lock alone meanwhile.
std::string PollingSql::gate(const Turn& turn, const std::string& wanted) const {
  const std::string oldest_first = table_.due ? earliest_due_first(*table_.due)
                                              : " ORDER BY o." + quote_always(table_.order.name);
  // A sweep looks for no lanes, so it has to count the rows to learn whether it leaves any behind.
  const std::string seen =
      turn.sweeps && turn.counts_rows
          ? fmt::format("(SELECT pg_catalog.count(*) FROM (SELECT{} o WHERE {}{} LIMIT {}) f)",
                        from_, wanted, oldest_first, turn.rows_max + 1)
          : "0";
  std::string lanes = "'*/0/' || " + seen;
  if (polling_.ordering == PollingOrder::per_key) {
    const std::string candidates =
        turn.sweeps
            ? fmt::format("SELECT lane, {} AS seen FROM pg_catalog.generate_series(0, {}) lane",
                          seen, kLanes - 1)
            : fmt::format(
                  "SELECT f.lane, pg_catalog.sum(pg_catalog.count(*)) OVER () AS seen FROM (SELECT "
                  "{} AS lane{} o WHERE {}{} LIMIT {}) f GROUP BY f.lane ORDER BY "
                  "(f.lane + {}) % {} LIMIT {}",
                  lane(), from_, wanted, oldest_first,
                  4 * std::max(turn.rows_max, BatchLimit::kUsualRows), turn.first_lane, kLanes,
                  turn.lanes_max);
    lanes = fmt::format(
        "(SELECT coalesce(pg_catalog.string_agg(t.lane::text, ',') FILTER (WHERE t.mine), '') "
        "|| '/' || pg_catalog.count(*) FILTER (WHERE NOT t.mine) || '/' || "
        "coalesce(pg_catalog.max(t.seen), 0) FROM (SELECT w.*, "
        "pg_catalog.pg_try_advisory_xact_lock({}, w.lane) AS mine FROM ({}) w OFFSET 0) t)",
        lock_class_, candidates);
  }
  return fmt::format(
      "SELECT pg_catalog.set_config('outrider.lanes', CASE WHEN NOT "
      "pg_catalog.pg_try_advisory_xact_lock_shared({}, {}) THEN 'paused' WHEN {} THEN 'log' WHEN "
      "{} THEN 'changed' ELSE {} END, true)",
      lock_class_, everybody(), turn.heeds_slot ? polled_slot_exists(slot_) : "false",
      has_changed(table_), lanes);
}

// A mark changes no key, so rows that refer to this one may come meanwhile.
std::string PollingSql::row_lock() const {
  return polling_.on_success == OnPublished::mark ? " FOR NO KEY UPDATE SKIP LOCKED"
                                                  : " FOR UPDATE SKIP LOCKED";
}

// The oldest rows of the lanes that gate() has taken, each with the stored bytes `before` it.
std::string PollingSql::choose_rows(const Turn& turn, const std::string& wanted) const {
  const bool in_lanes = polling_.ordering == PollingOrder::per_key;
  const std::string mine =
      "pg_catalog.split_part(pg_catalog.current_setting('outrider.lanes'), '/', 1)";
  const std::string in_mine = fmt::format(
      " AND ((SELECT pg_catalog.cardinality({0}) = {1}) OR {2} = ANY ((SELECT "
      "{0}::integer[])::integer[]))",
      fmt::format("pg_catalog.string_to_array({}, ',')", mine), kLanes, lane());
  const std::string from = in_lanes && !turn.many_due ? " FROM " + due_part_of(table_) : from_;
  const std::string in_order =
      table_.due && !in_lanes ? earliest_due_first(*table_.due) : " ORDER BY " + order();
  const std::string rows_max = turn.in_parts
                                   ? "pg_catalog.current_setting('outrider.rows_max')::bigint"
                                   : std::to_string(turn.rows_max);
  // The sum of integers is far cheaper than that of bigints, which is a numeric.
  return fmt::format(
      "SELECT s.*, pg_catalog.sum(s.size) OVER (ROWS UNBOUNDED PRECEDING) - s.size AS before FROM "
      "(SELECT o.tableoid AS relation, o.ctid AS tid, {} AS queue, least({}, "
      "{})::integer AS size{} o WHERE (SELECT {} NOT IN ('', 'paused', 'log', 'changed')) AND {}{}"
      "{} LIMIT {}{}) s",
      queue(), stored_size_sql(table_.table.columns), polling_.batch_bytes_max, from, mine, wanted,
      in_lanes ? in_mine : "", in_order, rows_max, in_lanes ? "" : row_lock());
}

// A row may be updated between its choice and its lock. The server then locks the new version, and
// may not repeat a comparison of tids that it has scanned by.
std::string PollingSql::still_waits() const { return table_.waits("o.") + " AND o.ctid = c.tid"; }

// Rows are chosen first and locked second, so that one that somebody else has locked is seen to be
// missing, and later ones of its key can be left out. A statement of its own has a snapshot of its
// own: it sees what the lanes' holder before has committed.
std::string PollingSql::read_batch(const Turn& turn, const std::string& wanted) const {
  const std::vector<Column>& columns = table_.table.columns;
  std::string values;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    values += fmt::format("o.{} AS c{}, ", quote_always(columns[i].name), i);
  }
  if (table_.due) {
    values += fmt::format("{} AS {}, ", scheduled_sql(table_, *table_.due), kPolledScheduled);
  }
  const std::string attempts = table_.book.notes_refusals()
                                   ? "o.attempts"
                                   : fmt::format("CASE WHEN {} THEN (SELECT x.attempts{}) END",
                                                 kHasNotesSql, refusal_aside());
  const std::string root = quote_literal(name_) + "::pg_catalog.regclass";
  // As in refused_rows(), the cast keeps the planner from searching the index of all that wait.
  // Both joins can only be nested loops, which keep the order of the chosen rows without a sort.
  return fmt::format(
      "SELECT t.*, {first} pg_catalog.current_setting('outrider.lanes') END AS state, "
      "{first} {root}::text END AS root, {first} {root}::oid END AS root_oid, {first} "
      "pg_catalog.concat_ws(' ', pg_catalog.current_database(), {server}) END AS server FROM "
      "(SELECT) one LEFT JOIN (SELECT l.*, c.before AS found, c.tid, c.queue, {member} AS "
      "relation_oid, {member}::pg_catalog.regclass AS relation FROM "
      "({chosen}) c LEFT JOIN LATERAL (SELECT {values}o.xmin AS version, "
      "nullif(greatest({attempts}, 0)::bigint, 0) AS attempts_so_far, {since} AS since{from} o "
      "WHERE o.tableoid = c.relation AND o.ctid = c.tid AND ({waits})::integer = 1{lock}) l ON "
      "true WHERE c.before < {bytes}) t ON true",
      fmt::arg("first", "CASE WHEN coalesce(t.found, 0) = 0 THEN"), fmt::arg("root", root),
      fmt::arg("member", "nullif(c.relation, " + root + "::oid)"), fmt::arg("server", server_),
      fmt::arg("chosen", choose_rows(turn, wanted)), fmt::arg("values", values),
      fmt::arg("attempts", attempts), fmt::arg("since", waits_since_sql(table_)),
      fmt::arg("from", from_), fmt::arg("waits", still_waits()), fmt::arg("lock", row_lock()),
      fmt::arg("bytes", polling_.batch_bytes_max));
}

std::string PollingSql::take(const Turn& turn, const std::vector<std::string>& held_up) const {
  const auto all_but = [&](const std::string& queues) {
    if (held_up.empty()) return open(true);
    return fmt::format("{} AND {} <> ALL ({}::integer[])", open(true), queue(), queues);
  };
  const std::string queues = array_literal(held_up);
  const std::string wanted = all_but(queues);
  if (!turn.in_parts) return gate(turn, wanted) + "; " + read_batch(turn, wanted);
  return fmt::format(
      R"({gate}, {set_rows_max}, {set_held_up};
DECLARE outrider_batch NO SCROLL CURSOR FOR {rows};
{first_part})",
      fmt::arg("gate", gate(turn, wanted)),
      fmt::arg("set_rows_max",
               set_for_transaction_sql("outrider.rows_max", std::to_string(turn.rows_max))),
      fmt::arg("set_held_up", set_for_transaction_sql("outrider.held_up", queues)),
      fmt::arg("rows",
               read_batch(turn, all_but("(SELECT pg_catalog.current_setting('outrider.held_up')"
                                        "::integer[])"))),
      fmt::arg("first_part", next_part_sql()));
}

std::string next_part_sql() { return fmt::format("FETCH {} FROM outrider_batch", kPartRows); }

// PostgreSQL's timeouts do not apply while a backend waits to write. Over TCP the kernel ends such
// a session (tcp_user_timeout), but over a Unix socket only another session can.
std::string PollingSql::end_frozen_sessions(std::chrono::milliseconds limit) const {
  return fmt::format(
      "SELECT pg_catalog.pg_terminate_backend(a.pid) FROM pg_catalog.pg_stat_activity a WHERE CASE "
      "WHEN a.usename = session_user AND a.datname = pg_catalog.current_database() AND "
      "a.wait_event "
      "= 'ClientWrite' AND a.client_addr IS NULL AND a.xact_start < pg_catalog.now() - {} * "
      "interval '1 millisecond' THEN a.pid IN (SELECT pid FROM pg_catalog.pg_locks WHERE locktype "
      "= "
      "'advisory' AND classid = {}::oid AND objid = {}) END",
      limit.count(), lock_class_, everybody());
}

std::string pause_polling_sql(const QualifiedName& table) {
  return "SELECT pg_catalog.pg_advisory_xact_lock(" + polling_lock_class(table) + ", " +
         everybody() + ")";
}

PollingLook take_look(const QueryResult& rows) {
  PollingLook look;
  look.work = rows.text(0, "work") == "t";
  look.by_log = rows.text(0, "by_log") == "t";
  look.many_due =
      std::ranges::count(rows.columns, "many_due") > 0 && rows.text(0, "many_due") == "t";
  look.dead = static_cast<std::uint64_t>(rows.number(0, "dead").value_or(0));
  if (const std::optional<std::int64_t> next = rows.number(0, "next_retry_ms")) {
    look.next_retry = std::chrono::milliseconds(*next);
  }
  return look;
}

// Each table has a statement of its own, or pg_stat_statements would get an entry for each set of
// tables that were ever quiet together.
std::string survey_sql(const std::vector<const PolledTable*>& tables, const std::string& slot) {
  constexpr char kSoFar[] = "pg_catalog.current_setting('outrider.pending')";
  const auto note = [](const std::string& letters) {
    return "SELECT " + set_for_transaction_sql("outrider.pending", letters) + "; ";
  };
  std::string sql = note("''");
  for (const PolledTable* table : tables) {
    sql += note(fmt::format(
        "{} || CASE WHEN EXISTS (SELECT FROM {}{} WHERE {}) OR {} THEN 't' ELSE 'f' END", kSoFar,
        due_part_of(*table), table->due ? " o" : "", table->waits(), has_changed(*table)));
  }
  return sql + fmt::format("SELECT {} AS pending, {} AS by_log", kSoFar, polled_slot_exists(slot));
}

PollingSurvey take_survey(const QueryResult& rows) {
  PollingSurvey survey;
  for (const char letter : rows.text(0, "pending")) {
    survey.pending.push_back(letter == 't');
  }
  survey.by_log = rows.text(0, "by_log") == "t";
  return survey;
}

PollingGate take_gate(const std::string& state) {
  PollingGate gate;
  gate.paused = state == "paused";
  gate.by_log = state == "log";
  gate.changed = state == "changed";
  if (const std::size_t slash = state.find('/'); slash != std::string::npos) {
    char* end = nullptr;
    gate.missed = std::strtoull(state.c_str() + slash + 1, &end, 10);
    gate.seen = *end == '/' ? std::strtoull(end + 1, nullptr, 10) : 0;
  }
  return gate;
}

}  // namespace outrider
