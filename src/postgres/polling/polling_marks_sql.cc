// The statements of PollingSql that record the outcome of a batch's rows.
//
// Rows are updated through the parent outbox table, so partitions and children need no grants. Rows
// are addressed by table OID and ctid, so a new table with the same name is never affected.
#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "base/utf8.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {
namespace {

/// Replaces characters that PostgreSQL rejects in a text value with "?". An error message can
/// contain them, since it may quote a row's raw bytes.
std::string storable_text(std::string_view text, bool only_ascii) {
  std::string stored;
  while (!text.empty()) {
    const Utf8Character next = front_character(text);
    stored += next.code == 0 || (only_ascii && next.code > 0x7F) ? "?" : next.bytes;
    text.remove_prefix(next.size);
  }
  return stored;
}

/// Returns SQL that tries the statements in order until one violates no CHECK constraint. The
/// column's name tells marks_progress() that the marks have not been committed yet.
std::string first_that_passes(const std::vector<std::string>& statements) {
  return fmt::format(
      R"(SELECT {set_tries} IS NULL AS marked;
DO $outrider$
DECLARE
  tries text[] := pg_catalog.current_setting('outrider.tries')::text[];
  final integer := pg_catalog.cardinality(tries);
BEGIN
  FOR try IN 1..final - 1 LOOP
    BEGIN
      EXECUTE tries[try];
      RETURN;
    EXCEPTION WHEN check_violation THEN NULL;
    END;
  END LOOP;
  EXECUTE tries[final];
END $outrider$)",
      fmt::arg("set_tries", set_for_transaction_sql("outrider.tries", array_literal(statements))));
}

/// The current schema and name of the table `c`. A cast to regclass would not do: within a
/// transaction it can give a schema's former name. A join would take longer to plan for each batch.
constexpr char kSchemaAndName[] =
    "(SELECT n.nspname FROM pg_catalog.pg_namespace n WHERE n.oid = c.relnamespace), c.relname";

std::string from_class(const std::string& oid) {
  return fmt::format("FROM pg_catalog.pg_class c WHERE c.oid = '{}'", oid);
}

bool has_check(const std::optional<ColumnTraits>& column) { return column && column->is_checked; }

}  // namespace

// Takes the table lock that updating or deleting the published rows will need. EXPLAIN does so
// without firing a trigger and, unlike LOCK TABLE, works with only column privileges.
std::string PollingSql::reserve_marks() const {
  return polling_.on_success == OnPublished::mark
             ? fmt::format("EXPLAIN UPDATE {} SET {} WHERE false", name_, table_.book.mark())
             : fmt::format("EXPLAIN DELETE FROM {} WHERE false", name_);
}

// Marks published rows as processed, or deletes them. Their entries in outrider.polling_refusals
// are found by event id, since an outbox row's ctid may have changed.
std::string PollingSql::finish_rows(std::string_view step, const std::string& target,
                                    const std::string& rows, std::string_view returning) const {
  const std::string change = polling_.on_success == OnPublished::mark
                                 ? fmt::format("UPDATE {} o SET {}", target, table_.book.mark())
                                 : fmt::format("DELETE FROM {} o", target);
  if (table_.book.notes_refusals()) {
    return fmt::format("WITH {} AS ({} WHERE {} RETURNING {})", step, change, rows, returning);
  }
  return fmt::format(
      R"(WITH {step} AS (
  {change}
  WHERE {rows}
  RETURNING o.tableoid AS relation, {event_id} AS event_id, {returning}),
noted AS (
  DELETE FROM outrider.polling_refusals
  WHERE ((relation, event_id) IN (SELECT relation, event_id FROM {step})) IS TRUE))",
      fmt::arg("step", step), fmt::arg("change", change), fmt::arg("rows", rows),
      fmt::arg("returning", returning),
      fmt::arg("event_id", fmt::format("CASE WHEN {} THEN {} END", kHasNotesSql, id_of("o"))));
}

std::string PollingSql::publish(const std::string& target, const PolledOutcomes& outcomes) const {
  std::vector<std::string> tids;
  std::vector<std::string> relations;
  for (const auto& [relation, places] : outcomes.published) {
    tids.insert(tids.end(), places.begin(), places.end());
    relations.resize(tids.size(), relation);
  }
  const std::string in_members = outcomes.published.size() == 1
                                     ? fmt::format("o.tableoid = '{}'", relations.front())
                                     : fmt::format(R"(((o.tableoid, o.ctid) IN (
  SELECT pg_catalog.unnest({relations}::oid[]), pg_catalog.unnest({tids}::tid[]))) IS TRUE)",
                                                   fmt::arg("relations", array_literal(relations)),
                                                   fmt::arg("tids", array_literal(tids)));
  // If the number of changed rows is wrong, fail the statement with a division by zero. A row that
  // silently stayed unprocessed would be republished forever.
  return fmt::format("{} SELECT 1 / (pg_catalog.count(*) = {})::integer AS marked FROM marked",
                     finish_rows("marked", target,
                                 fmt::format("o.ctid = ANY ({}::tid[]) AND ({})",
                                             array_literal(tids), in_members)),
                     tids.size());
}

// Returns SQL that records a row's failed delivery. If a CHECK constraint rejects the update, the
// SQL tries again with fewer columns. A row whose attempt count cannot be increased is not resent.
std::string PollingSql::refuse(const std::string& target,
                               const PolledOutcomes::Refusal& refusal) const {
  const Bookkeeping& book = table_.book;
  const std::int64_t limit = book.attempts_limit();
  const std::int64_t attempts =
      std::min(refusal.attempts, book.notes_refusals() ? limit : attempts_max_);
  const bool is_dead = attempts >= attempts_max_ || (book.notes_refusals() && attempts == limit);
  const std::string next =
      is_dead
          ? "'infinity'"
          : book.as_retry_time(fmt::format("pg_catalog.clock_timestamp() + {} * interval '1 ms'",
                                           refusal.retry_after.count()));
  const std::string why = storable_text(refusal.why, only_ascii_);
  const std::string error = book.last_error ? "last_error = " + book.error_value(why) : "";
  const std::string row =
      fmt::format("WHERE o.tableoid = '{}' AND o.ctid = '{}'", refusal.relation, refusal.tid);
  const auto update = [&](std::vector<std::string> assignments) {
    std::erase(assignments, "");
    return fmt::format("UPDATE {} o SET {} {}", target, join(assignments, ", "), row);
  };
  const bool is_checked = has_check(book.attempts) || has_check(book.last_error);
  if (book.notes_refusals()) {
    const std::string count = fmt::format("attempts = {}, retry_after = {}", attempts, next);
    const std::string end = "attempts = greatest(attempts, 1), retry_after = 'infinity'";
    return is_checked ? first_that_passes({update({count, error}), update({count}),
                                           update({end, error}), update({end})})
                      : update({count, error});
  }
  const auto note = [&](const std::string& rows) {
    return fmt::format(
        R"(WITH refused AS ({rows})
INSERT INTO outrider.polling_refusals (
  relation, tid, event_id, attempts, retry_after, last_error)
SELECT refused.*, {attempts}, {next}, {error}
FROM refused
ON CONFLICT (relation, tid) DO UPDATE
SET event_id = excluded.event_id,
  attempts = excluded.attempts,
  retry_after = excluded.retry_after,
  last_error = excluded.last_error)",
        fmt::arg("rows", rows), fmt::arg("attempts", attempts), fmt::arg("next", next),
        fmt::arg("error", quote_literal(why)));
  };
  const std::string identity = "o.tableoid, o.ctid, " + id_of("o");
  std::string alone = note(fmt::format("SELECT {} FROM {} o {}", identity, target, row));
  if (!book.attempts && !book.last_error) return alone;
  // Also update the outbox row's `attempts` and `last_error`. This changes its ctid, so its entry
  // in outrider.polling_refusals is replaced.
  const std::string count =
      book.attempts ? fmt::format("attempts = least(greatest(attempts, 0)::bigint + 1, {})", limit)
                    : "";
  const std::string both = note(fmt::format("{} RETURNING {}", update({count, error}), identity));
  return fmt::format(
      "DELETE FROM outrider.polling_refusals WHERE relation = '{}' AND tid = '{}'; {}",
      refusal.relation, refusal.tid, is_checked ? first_that_passes({both, alone}) : both);
}

// The SQL restores the default search_path, since the table's triggers may use unqualified names.
std::string PollingSql::marks(const PolledOutcomes& outcomes) const {
  const std::string& target = outcomes.name.empty() ? name_ : outcomes.name;
  std::string sql = fmt::format(
      R"(SELECT EXISTS (
  SELECT {from_class}
    AND ARRAY[{schema_and_name}]::text[] = pg_catalog.parse_ident({target})) AS in_place;
SET LOCAL search_path TO DEFAULT; )",
      fmt::arg("from_class", from_class(outcomes.root)),
      fmt::arg("schema_and_name", kSchemaAndName), fmt::arg("target", quote_literal(target)));
  if (!outcomes.published.empty()) sql += publish(target, outcomes) + "; ";
  for (const PolledOutcomes::Refusal& refusal : outcomes.refused) {
    sql += refuse(target, refusal) + "; ";
  }
  return sql;
}

std::string locate_table_sql(const std::string& oid) {
  return fmt::format("SELECT pg_catalog.format('%I.%I', {}) AS name {}", kSchemaAndName,
                     from_class(oid));
}

MarksProgress marks_progress(const QueryResult& rows) {
  if (rows.columns.empty() || rows.columns.front() == "marked") return MarksProgress::failed;
  if (rows.columns.front() != "in_place") return MarksProgress::committed;
  return rows.is_true(0, "in_place") ? MarksProgress::failed : MarksProgress::renamed;
}

}  // namespace outrider
