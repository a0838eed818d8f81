#include "postgres/polling/polling_sql.h"

#include <cstdlib>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// Not refused, or its pause is over; that of a dead row never is.
std::string due(const std::string& row) {
  return "(coalesce(" + row + ".attempts, 0) = 0 OR coalesce(" + row +
         ".retry_after <= pg_catalog.now(), true))";
}

constexpr char kDead[] = "r.retry_after = 'infinity'";

std::string polling_lock_class(const QualifiedName& table) {
  return "pg_catalog.hashtext(" + quote_literal("outrider polling " + quote_table_name(table)) +
         ")";
}

/// Lock number within the class, shared by every batch; who changes over to the log takes it alone.
std::string everybody() { return std::to_string(kLanes); }

}  // namespace

PollingSql::PollingSql(const PolledTable& table, const SourceConfig& source,
                       std::int64_t max_attempts)
    : table_(table),
      polling_(source.polling),
      slot_(source.slot),
      attempts_max_(std::to_string(max_attempts)) {
  const std::string name = quote_table_name(table.table.name);
  from_ = " FROM " + name;
  const bool one_order = table.hides_key() && polling_.ordering == PollingOrder::per_key;
  key_ = one_order ? "'*'::text" : key_of("o");
  id_ = quote_always(table.table.columns[table.id].name);
  order_ = "o." + quote_always(polling_.order_by) + (table.exact_order ? "" : ", o.ctid");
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
  return "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off; "
         "SET LOCAL enable_sort = off; SET LOCAL row_security = off";
}

// By its place and its id: one that was changed since begins anew. IS NULL would let the
// planner begin with all rows that wait: see key_is_free().
std::string PollingSql::refused_rows(const std::string& name) const {
  if (table_.notes_refusals) {
    return from_ + " " + name + " WHERE " + name + ".processed_at IS NULL AND " + name +
           ".attempts > 0";
  }
  return " FROM (SELECT q.*, x.attempts, x.retry_after, x.last_error, x.relation AS refused_in, "
         "x.tid AS refused_at FROM outrider.polling_refusals x JOIN" +
         from_.substr(5) + " q ON q.tableoid = x.relation AND q.ctid = x.tid AND q." + id_ +
         "::text = x.event_id WHERE pg_catalog.num_nulls(q.processed_at) = 1) " + name +
         " WHERE true";
}

std::string PollingSql::refusal_aside() const {
  return " FROM outrider.polling_refusals x WHERE x.relation = o.tableoid AND x.tid = o.ctid AND "
         "x.event_id = o." +
         id_ + "::text";
}

/// With `with_key`: and no row of its key was refused and waits. A row without a key waits alone.
std::string PollingSql::open(bool with_key) const {
  std::string sql = "o.processed_at IS NULL AND ";
  sql += table_.notes_refusals
             ? due("o")
             : "NOT EXISTS (SELECT" + refusal_aside() + " AND x.retry_after > pg_catalog.now())";
  if (with_key && table_.key && polling_.ordering == PollingOrder::per_key) {
    sql += " AND (" + key_ + " = '' OR " + key_is_free() + ")";
  }
  return sql;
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
  return refused_by_key_ ? "(SELECT 1" + waiting + " ORDER BY r." + first + " LIMIT 1) IS NULL"
                         : "NOT EXISTS (SELECT" + waiting + ")";
}

std::string PollingSql::lane() const {
  return "(pg_catalog.hashtext(" + key_ + ") & " + std::to_string(kLanes - 1) + ")";
}

std::string PollingSql::queue() const {
  return "pg_catalog.hashtext(coalesce(nullif(" + key_ + ", ''), o.ctid::text))";
}

std::string PollingSql::look() const {
  return "SELECT EXISTS (SELECT" + from_ + " o WHERE " + open(false) +
         ") AS work, EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
         quote_literal(slot_) +
         " AND database = pg_catalog.current_database()) AS by_log, "
         "pg_catalog.count(*) FILTER (WHERE " +
         kDead + ") AS dead, (EXTRACT(EPOCH FROM pg_catalog.min(r.retry_after) FILTER (WHERE NOT " +
         kDead + ") - pg_catalog.now()) * 1000)::bigint AS next_retry_ms" + refused_rows("r");
}

// The lanes are chosen among those of the oldest rows, each once, and only then locked. CASE sees
// to it that the slot is looked for after the shared lock is held: whoever makes the slot holds
// that lock alone meanwhile.
std::string PollingSql::gate(std::uint32_t turn, std::uint32_t lanes_max,
                             const std::string& wanted) const {
  std::string lanes = "'*/0'";
  if (polling_.ordering == PollingOrder::per_key) {
    const std::string window = std::to_string(4 * polling_.batch_rows_max);
    lanes =
        "(SELECT coalesce(pg_catalog.string_agg(t.lane::text, ',') FILTER (WHERE t.mine), '') "
        "|| '/' || pg_catalog.count(*) FILTER (WHERE NOT t.mine) FROM (SELECT w.lane, "
        "pg_catalog.pg_try_advisory_xact_lock(" +
        lock_class_ + ", w.lane) AS mine FROM (SELECT f.lane FROM (SELECT " + lane() + " AS lane" +
        from_ + " o WHERE " + wanted + " ORDER BY " + order_ + " LIMIT " + window +
        ") f GROUP BY f.lane ORDER BY (f.lane + " + std::to_string(turn) + ") % " +
        std::to_string(kLanes) + " LIMIT " + std::to_string(lanes_max) + ") w OFFSET 0) t)";
  }
  return "SELECT pg_catalog.set_config('outrider.lanes', CASE WHEN NOT "
         "pg_catalog.pg_try_advisory_xact_lock_shared(" +
         lock_class_ + ", " + everybody() +
         ") THEN 'paused' WHEN EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name "
         "= " +
         quote_literal(slot_) + " AND database = pg_catalog.current_database()) THEN 'log' ELSE " +
         lanes + " END, true)";
}

// Rows are chosen first and locked second, so that one that somebody else has locked is seen to be
// missing, and later ones of its key can be left out. A statement of its own has a snapshot of its
// own: it sees what the lanes' holder before has committed.
std::string PollingSql::take(std::uint32_t turn, std::uint32_t lanes_max,
                             const std::vector<std::string>& held_up) const {
  const std::string wanted =
      open(true) + (held_up.empty() ? std::string()
                                    : " AND " + queue() + " NOT IN (" + join(held_up, ",") + ")");
  const std::vector<Column>& columns = table_.table.columns;
  std::vector<std::string> sizes;
  std::vector<std::string> inner;
  std::vector<std::string> outer;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const std::string name = "o." + quote_always(columns[i].name);
    const std::string alias = "c" + std::to_string(i);
    sizes.push_back("coalesce(pg_catalog.pg_column_size(" + name + "), 0)::bigint");
    inner.push_back(name + " AS " + alias);
    outer.push_back("l." + alias);
  }
  const bool in_lanes = polling_.ordering == PollingOrder::per_key;
  const std::string mine =
      "pg_catalog.split_part(pg_catalog.current_setting('outrider.lanes'), '/', 1)";
  const std::string since =
      table_.has_created_at
          ? "CASE WHEN pg_catalog.isfinite(o.created_at) THEN (EXTRACT(EPOCH FROM o.created_at) * "
            "1000000)::bigint END"
          : "NULL::bigint";
  // A mark changes no key, so rows that refer to this one may come meanwhile.
  const std::string lock =
      polling_.on_success == OnPublished::mark ? " FOR NO KEY UPDATE" : " FOR UPDATE";
  return gate(turn, lanes_max, wanted) +
         "; WITH chosen AS MATERIALIZED (SELECT p.place, p.relation, p.tid, p.queue FROM (SELECT "
         "q.*, "
         "pg_catalog.sum(q.size) OVER (ORDER BY q.place ROWS BETWEEN UNBOUNDED PRECEDING AND 1 "
         "PRECEDING) AS before FROM (SELECT pg_catalog.row_number() OVER () AS place, s.* FROM "
         "(SELECT o.tableoid AS relation, o.ctid AS tid, " +
         queue() + " AS queue, " + join(sizes, " + ") + " AS size" + from_ + " o WHERE (SELECT " +
         mine + " NOT IN ('', 'paused', 'log')) AND " + wanted +
         (in_lanes ? " AND " + lane() + " = ANY ((SELECT pg_catalog.string_to_array(" + mine +
                         ", ','))::integer[])"
                   : std::string()) +
         " ORDER BY " + order_ + " LIMIT " + std::to_string(polling_.batch_rows_max) +
         (in_lanes ? std::string() : lock + " SKIP LOCKED") +
         ") s) q) p WHERE coalesce(p.before, 0) < " + std::to_string(polling_.batch_bytes_max) +
         ") SELECT " + join(outer, ", ") +
         ", g.state, c.place AS found, l.locked, c.relation::pg_catalog.regclass::text AS "
         "relation, l.tid, l.version, c.queue, l.attempts_so_far, l.since FROM (SELECT "
         "pg_catalog.current_setting('outrider.lanes') AS state) g LEFT JOIN chosen c ON true LEFT "
         "JOIN LATERAL (SELECT true AS locked, o.ctid::text AS tid, "
         "pg_catalog.concat_ws(' ', o.xmin, pg_catalog.current_database(), " +
         server_ + ") AS version, coalesce(" +
         (table_.notes_refusals ? "o.attempts" : "(SELECT x.attempts" + refusal_aside() + ")") +
         ", 0)" + " AS attempts_so_far, " + since + " AS since, " + join(inner, ", ") + from_ +
         " o WHERE o.tableoid = c.relation AND o.ctid = c.tid AND o.processed_at IS NULL" + lock +
         " SKIP LOCKED) l ON true ORDER BY c.place";
}

// An inheritance child is reached through its parent, whose grants then suffice.
std::pair<std::string, std::string> PollingSql::reach(const std::string& relation) const {
  const std::string root = quote_table_name(table_.table.name);
  if (table_.table.partitioned || relation == root) {
    return {"ONLY " + relation, ""};
  }
  return {root, " AND tableoid = " + quote_literal(relation) + "::pg_catalog.regclass"};
}

std::string PollingSql::publish(const std::string& relation,
                                const std::vector<std::string>& tids) const {
  const std::string places = " = ANY ('{\"" + join(tids, "\",\"") + "\"}'::tid[])";
  const auto [target, only_there] = reach(relation);
  const std::string rows = " WHERE ctid" + places + only_there;
  // One that stays as it was would be published again and again: then the division fails.
  return "WITH marked AS (" +
         (polling_.on_success == OnPublished::mark
              ? "UPDATE " + target + " SET processed_at = pg_catalog.clock_timestamp()" + rows
              : "DELETE FROM " + target + rows) +
         " RETURNING 1) SELECT 1 / (pg_catalog.count(*) = " + std::to_string(tids.size()) +
         ")::integer FROM marked" +
         (table_.notes_refusals
              ? std::string()
              : "; DELETE FROM outrider.polling_refusals WHERE relation = " +
                    quote_literal(relation) + "::pg_catalog.regclass AND tid" + places);
}

std::string PollingSql::refuse(const std::string& relation, const std::string& tid,
                               std::chrono::milliseconds retry_after,
                               const std::string& why) const {
  const auto next = [&](const std::string& attempts) {
    return "CASE WHEN " + attempts + " >= " + attempts_max_ +
           " THEN 'infinity' ELSE pg_catalog.clock_timestamp() + " +
           std::to_string(retry_after.count()) + " * interval '1 millisecond' END";
  };
  const auto [target, only_there] = reach(relation);
  const std::string row = " WHERE ctid = '" + tid + "'::tid" + only_there;
  if (table_.notes_refusals) {
    return "UPDATE " + target + " SET attempts = coalesce(attempts, 0) + 1, retry_after = " +
           next("coalesce(attempts, 0) + 1") +
           (table_.has_last_error ? ", last_error = " + quote_literal(why) : std::string()) + row;
  }
  // A place may have been another row's before.
  const std::string attempts =
      "CASE WHEN x.event_id = excluded.event_id THEN x.attempts + 1 ELSE 1 END";
  return "INSERT INTO outrider.polling_refusals AS x (relation, tid, event_id, attempts, "
         "retry_after, last_error) SELECT tableoid, ctid, " +
         id_ + "::text, 1, " + next("1") + ", " + quote_literal(why) + " FROM " + target + row +
         " ON CONFLICT (relation, tid) DO UPDATE SET event_id = excluded.event_id, attempts = " +
         attempts + ", retry_after = " + next(attempts) + ", last_error = excluded.last_error";
}

std::string pause_polling_sql(const QualifiedName& table) {
  return "SELECT pg_catalog.pg_advisory_xact_lock(" + polling_lock_class(table) + ", " +
         everybody() + ")";
}

PollingLook take_look(const QueryResult& rows) {
  PollingLook look;
  look.work = rows.text(0, "work") == "t";
  look.by_log = rows.text(0, "by_log") == "t";
  look.dead = static_cast<std::uint64_t>(rows.number(0, "dead").value_or(0));
  if (const std::optional<std::int64_t> next = rows.number(0, "next_retry_ms")) {
    look.next_retry = std::chrono::milliseconds(*next);
  }
  return look;
}

PollingGate take_gate(const std::string& state) {
  PollingGate gate;
  gate.paused = state == "paused";
  gate.by_log = state == "log";
  if (const std::size_t slash = state.find('/'); slash != std::string::npos) {
    gate.missed = std::strtoull(state.c_str() + slash + 1, nullptr, 10);
  }
  return gate;
}

}  // namespace outrider
