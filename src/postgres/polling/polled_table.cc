#include "postgres/polling/polled_table.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/polling/installed_emit.h"
#include "postgres/polling/polled_order.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/table/usable_index.h"

namespace outrider {
namespace {

Advice add_mark_column(const std::string& table) {
  return Advice::run(fmt::format("ALTER TABLE {} ADD COLUMN processed_at timestamptz", table));
}

/// Returns what is wrong with a value for the status column, or nothing.
std::string status_value_fault(const ColumnTraits& column, const std::string& value) {
  if (!column.labels.empty() && std::ranges::count(column.labels, value) == 0) {
    return "its values are " + join(column.labels, ", ");
  }
  const bool is_plain_number = std::to_string(parse_number(value).value_or(0)) == value;
  if (column.is_integer() && !is_plain_number) return "it holds whole numbers";
  const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
  if (const int length = column.typmod - 4;
      column.is_text() && length > 0 && std::ranges::count_if(value, begins_character) > length) {
    return fmt::format("it holds {} characters", length);
  }
  // A char(n) ignores a final blank, so the value for sent could equal one for waiting.
  return value.ends_with(' ') ? "a status does not end in a blank" : "";
}

Result<> check_named_marks(const PolledTable& polled) {
  const Bookkeeping& book = polled.book;
  const MarkConfig& marks = book.marks;
  const auto unfit = [&](const std::string& why, const std::string& hint) {
    return fail(naming_table({ErrorKind::configuration, why, hint, {}}, polled.table.name));
  };
  const auto missing = [&](const std::string& column, const char* option) {
    return unfit(fmt::format("it has no column \"{}\" (source.polling.{})", column, option),
                 "name one of " + join(polled.table.columns, ", ", &Column::name));
  };
  if (!marks.sent_column.empty() && !book.processed) {
    return missing(marks.sent_column, "sent_column");
  }
  if (!marks.sent_column.empty() && marks.status_column.empty() && book.processed->is_text()) {
    return unfit(fmt::format("its column \"{}\" is text, and any value would count as sent",
                             marks.sent_column),
                 "name it as source.polling.status_column, with waiting_values and sent_value");
  }
  if (!marks.sent_time_column.empty() && !book.sent_time) {
    return missing(marks.sent_time_column, "sent_time_column");
  }
  if (book.sent_time && !book.sent_time->is_time_or_date()) {
    return unfit(fmt::format("its column \"{}\" is not a time", marks.sent_time_column),
                 "name the flag as source.polling.sent_column, and its time as sent_time_column");
  }
  if (marks.status_column.empty()) return {};
  if (!book.status) return missing(marks.status_column, "status_column");
  const ColumnTraits& status = *book.status;
  if (!status.can_hold_status()) {
    return unfit(fmt::format("its column \"{}\" is not text, an enum or an integer", status.name),
                 "name a time or a flag as source.polling.sent_column instead");
  }
  std::vector<std::string> values = marks.waiting_values;
  values.push_back(marks.sent_value);
  for (const std::string& value : values) {
    if (const std::string fault = status_value_fault(status, value); !fault.empty()) {
      return unfit(fmt::format(R"(its column "{}" cannot be "{}": {})", status.name, value, fault),
                   "correct source.polling.waiting_values or sent_value");
    }
  }
  if (status.constant_default() == marks.sent_value || status.default_value == "GENERATED") {
    return unfit(fmt::format("its column \"{}\" is generated or has the value for sent as its "
                             "default, so new rows may look sent although they never were",
                             status.name),
                 "correct source.polling.sent_value, or make a waiting value the default");
  }
  return {};
}

Result<> check_mark_column(const PolledTable& polled, const PollingConfig& polling) {
  OUTRIDER_TRY(check_named_marks(polled));
  const std::string name = quote_table_name(polled.table.name);
  const std::optional<ColumnTraits>& column = polled.book.processed;
  const bool marks = polling.on_success == OnPublished::mark;
  if (!polled.book.decider() && marks) {
    return fail(
        ErrorKind::configuration,
        fmt::format("outbox table {} cannot be polled: it has no column processed_at", name),
        "if a column marks its sent rows, name it as source.polling.sent_column or status_column, "
        "which outrider init proposes; else " +
            add_mark_column(name) +
            ", or have published rows deleted with source.polling.on_success: delete; mind that "
            "either sends every row that is in the table now");
  }
  if (column && !polled.book.can_mark() && (marks || column->not_null)) {
    return fail(ErrorKind::configuration,
                fmt::format("outbox table {} cannot be polled: its column {} cannot tell new rows "
                            "from published ones",
                            name, column->name),
                "make it a timestamptz that is NULL in new rows, or a boolean");
  }
  if (column && !polled.book.new_rows_wait()) {
    return fail(
        ErrorKind::configuration,
        fmt::format("outbox table {} cannot be polled: its column {} has a default or is "
                    "generated, so new rows look published; such rows were never sent",
                    name, column->name),
        Advice::run(fmt::format("ALTER TABLE {} ALTER COLUMN {} SET DEFAULT {}", name,
                                quote_identifier(column->name), polled.book.waiting_value())) +
            fmt::format("; mind that rows which got the default are sent only if you first "
                        "set their {} to {}, and that the clean-up deletes them otherwise",
                        column->name, polled.book.waiting_value()));
  }
  return {};
}

Result<> choose_due_time(PolledTable& polled, const std::vector<ColumnTraits>& columns,
                         const PollingConfig& polling) {
  const std::string& name = polling.due_column;
  if (name.empty()) return {};
  const auto unfit = [&](const char* why) {
    return fail(
        naming_table({ErrorKind::configuration,
                      fmt::format("its column \"{}\" (source.polling.due_column) {}", name, why),
                      "name a timestamptz or timestamp column that only the application sets",
                      {}},
                     polled.table.name));
  };
  const ColumnTraits* column = find_traits(columns, name);
  if (column == nullptr) return unfit("is missing");
  if (!column->is_time()) return unfit("is not a timestamp");
  if (polled.book.writes(name)) return unfit("is written by the relay");
  polled.due = DueTime{*column, polling.due_zone};
  if (polled.due->lacks_zone() && polling.due_zone.empty()) {
    return fail(naming_table(
        {ErrorKind::configuration,
         fmt::format("its due column \"{}\" has no time zone, so events could be sent hours early "
                     "or late; they wait in the table",
                     name),
         kDueZoneHint,
         {}},
        polled.table.name));
  }
  return {};
}

Error refusals_have_no_place(const PolledTable& table) {
  const std::string name = quote_table_name(table.table.name);
  const std::string side_table =
      "outrider init --only polling_refusals --dsn 'an administrator' --role ROLE --apply";
  std::vector<std::string> additions;
  bool can_add = true;
  const auto need = [&](bool fits, const char* column, const char* definition) {
    if (fits) return;
    can_add = can_add && !find_column(table.table.columns, column);
    additions.push_back(fmt::format("ADD COLUMN {} {}", column, definition));
  };
  need(table.book.attempts.has_value(), "attempts", "integer NOT NULL DEFAULT 0");
  need(table.book.retry_after.has_value(), "retry_after", "timestamptz");
  const Advice advice =
      can_add ? Advice::run(fmt::format("ALTER TABLE {} {}", name, join(additions, ", ")))
              : Advice::words("run " + side_table);
  return advice.error(
      ErrorKind::configuration,
      fmt::format("outbox table {} lacks a column for refused rows (a number attempts, a time "
                  "retry_after), and "
                  "the relay's role has no table outrider.polling_refusals to note them in; to "
                  "leave the table as it is, run {}",
                  name, side_table));
}

}  // namespace

std::string table_shape_sql(const std::string& oid) {
  return fmt::format(
      "(SELECT pg_catalog.sum(pg_catalog.hashtext(pg_catalog.concat_ws(' ', attname, atttypid, "
      "atttypmod, attnotnull, xmin))) + coalesce((SELECT pg_catalog.sum(indexrelid::integer) FROM "
      "pg_catalog.pg_index WHERE indrelid = {0} AND indisvalid), 0) FROM pg_catalog.pg_attribute "
      "WHERE attrelid = {0} AND attnum > 0 AND NOT attisdropped)",
      oid);
}

// A domain may be over another domain, and each may add a constraint or a default.
std::string polled_table_sql(const QualifiedName& name) {
  return fmt::format(
      R"(SELECT p.*, t.*, {} AS shape, {} AS default_value,
  a.attidentity <> '' OR (SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(%'
    FROM pg_catalog.pg_attrdef d WHERE d.adrelid = a.attrelid AND d.adnum = a.attnum) AS is_serial,
  EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indrelid = a.attrelid AND i.indisunique
    AND i.indnkeyatts = 1 AND i.indkey[0] = a.attnum) AS is_unique,
  (t.base_type <> a.atttypid OR EXISTS (SELECT FROM pg_catalog.pg_constraint k
    WHERE k.conrelid = a.attrelid AND k.contype = 'c' AND a.attnum = ANY (k.conkey)))
  AND EXISTS (SELECT FROM pg_catalog.pg_language l WHERE l.lanname = 'plpgsql'
    AND pg_catalog.has_language_privilege(l.oid, 'USAGE')) AS is_checked,
  (SELECT pg_catalog.string_agg(enumlabel, E'\n' ORDER BY enumsortorder) FROM pg_catalog.pg_enum
    WHERE enumtypid = t.base_type) AS labels
FROM ({}) p JOIN pg_catalog.pg_attribute a ON a.attname = p.attname AND a.attrelid = (
  SELECT c.oid FROM pg_catalog.pg_class c WHERE c.relname = {} AND c.relnamespace = (
    SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = {})), LATERAL (
  WITH RECURSIVE down(depth, base_type, base_typmod, not_null, has_default) AS (
    SELECT 0, a.atttypid, a.atttypmod, a.attnotnull, a.atthasdef UNION ALL
    SELECT depth + 1, y.typbasetype, y.typtypmod, not_null OR y.typnotnull,
      has_default OR y.typdefault IS NOT NULL
    FROM down, LATERAL (SELECT * FROM pg_catalog.pg_type WHERE oid = base_type OFFSET 0) y
    WHERE y.typtype = 'd')
  SELECT * FROM down ORDER BY depth DESC LIMIT 1) t
ORDER BY a.attnum)",
      table_shape_sql("a.attrelid"), column_default_sql("a"), paged_tables_sql({name}),
      quote_literal(name.table), quote_literal(name.schema));
}

std::vector<ColumnTraits> take_column_traits(const QueryResult& rows) {
  std::vector<ColumnTraits> columns;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto is = [&](const char* trait) { return rows.text(row, trait) == "t"; };
    columns.push_back({rows.text(row, "attname"),
                       static_cast<std::uint32_t>(rows.number(row, "base_type").value_or(0)),
                       static_cast<std::int32_t>(rows.number(row, "base_typmod").value_or(-1)),
                       is("not_null"), is("has_default"), is("is_serial"), is("is_unique"),
                       is("is_checked"), rows.text(row, "default_value")});
    columns.back().sequence_cache = rows.number(row, "cache").value_or(0);
    if (const std::optional<std::string>& labels = rows.value(row, "labels")) {
      for (const auto label : split_at(*labels, '\n')) columns.back().labels.emplace_back(label);
    }
  }
  return columns;
}

Result<PolledTable> take_polled_table(const QueryResult& rows, const QualifiedName& name,
                                      const PipelineConfig& pipeline) {
  const SourceConfig& source = pipeline.source;
  const OutboxConfig& outbox = pipeline.outbox;
  OUTRIDER_TRY(const std::vector<PagedTable> tables, take_paged_tables(rows, {name}));
  const std::vector<ColumnTraits> columns = take_column_traits(rows);
  PolledTable polled;
  polled.table = tables.front();
  polled.table.description = {columns};
  polled.shape = rows.text(0, "shape");
  polled.book = Bookkeeping::of(columns, source.polling);
  OUTRIDER_TRY(check_mark_column(polled, source.polling));
  OUTRIDER_TRY(choose_polled_order(polled, pipeline));
  OUTRIDER_TRY(choose_due_time(polled, columns, source.polling));
  const Result<OutboxLayout> found =
      find_outbox_layout(polled.table.columns, outbox, pipeline.route);
  if (!found) return fail(naming_table(found.error(), name));
  const OutboxLayout& layout = *found;
  polled.id = layout.id;
  if (layout.aggregate_id) {
    polled.key = layout.column_of(*layout.aggregate_id);
    polled.key_members = layout.members_to(*layout.aggregate_id);
  }
  if (layout.event_type) {
    polled.event_type = layout.column_of(*layout.event_type);
    polled.event_type_members = layout.members_to(*layout.event_type);
  }
  if (outbox.filter.empty()) return polled;
  const std::optional<TypePlace> place = find_type_place(polled.table.columns, outbox);
  if (!place) {
    return fail(ErrorKind::configuration,
                fmt::format("polling cannot apply the filter to {}: SQL cannot read the event "
                            "type there, so rows would be marked that were not sent",
                            quote_table_name(name)),
                "keep the type in a column of its own or inside a jsonb column, or remove the "
                "filter");
  }
  polled.filter = outbox.filter;
  polled.type_place = *place;
  return polled;
}

std::string PolledTable::waits(std::string_view row) const {
  std::string sql = book.waits(row);
  if (!filter.empty()) sql += " AND " + filter_sql(filter, type_place, row);
  // The cast keeps the planner from the index of due times, unless a statement asks for that.
  if (due) sql += fmt::format(" AND ({})::integer = 1", due->has_come(row));
  return sql;
}

// Unless its default names a zone, a time is taken to be in the zone of the due time beside it.
std::string PolledTable::instant_sql(const ColumnTraits& column, std::string_view row) const {
  std::string value = fmt::format("{}{}", row, quote_identifier(column.name));
  if (column.type != kTimestampOid || !due || due->zone.empty()) return value;
  const std::string own_zone = column.zone_of_default();
  return fmt::format("({} AT TIME ZONE {})", value,
                     quote_literal(own_zone.empty() ? due->zone : own_zone));
}

std::string PolledTable::time_sql() const {
  return time ? instant_sql(*time, "o.") : "NULL::timestamptz";
}

std::string PolledTable::oid_sql() const {
  return quote_literal(quote_table_name(table.name)) + "::pg_catalog.regclass::pg_catalog.oid";
}

Result<> check_polled_cleanup(const PolledTable& table, const CleanupConfig& cleanup) {
  if (cleanup.retention_ms == 0 || table.book.marks_with_time()) return {};
  if (table.book.marks.is_named()) {
    // A column of another type stops the clean-up, which says so, but not the delivery.
    if (table.table.description.find(cleanup.time_column) != nullptr) return {};
    return fail(prefixed("cleanup.retention_ms has no time of sending to count from, and ",
                         no_time_column(quote_table_name(table.table.name), cleanup.time_column)));
  }
  return fail(ErrorKind::configuration,
              fmt::format("outbox table {} has no time in a column processed_at, from which "
                          "cleanup.retention_ms would count",
                          quote_table_name(table.table.name)),
              "name its flag as source.polling.sent_column, to count from cleanup.time_column, or "
              "remove cleanup.retention_ms; source.polling.on_success: delete needs no clean-up");
}

Result<> check_has_marks(const PolledTable& table, std::string_view command) {
  if (table.book.decider()) return {};
  const std::string name = quote_table_name(table.table.name);
  return fail(ErrorKind::configuration,
              fmt::format("{} needs a column processed_at, or another that marks a published row, "
                          "and outbox table {} has none; nothing was changed",
                          command, name),
              add_mark_column(name));
}

std::string polling_facts_sql(const PolledTable& table, const SourceConfig& source) {
  const std::optional<ColumnTraits>& mark = table.book.decider();
  // The clock is read only so that an unknown zone fails here, before the first poll.
  const std::string has_due =
      table.due ? fmt::format(" EXISTS ({}) AS has_due, {} AS local_clock,",
                              polling_index_present_sql(table, PollingIndex::due),
                              table.due->local_clock())
                : "";
  return fmt::format(
      R"(SELECT f.*, n.nspname AS relative_schema, r.relname AS relative_table
FROM (SELECT c.oid, pg_catalog.pg_backend_pid() AS pid, pg_catalog.pg_is_in_recovery() AS recovery,
  pg_catalog.has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE') AS may_identify,
  pg_catalog.has_any_column_privilege(c.oid, 'UPDATE') AND {may_mark} AS may_mark,
  EXISTS ({index}) AS has_index, EXISTS ({refused}) AS has_refused,{due}
  pg_catalog.row_security_active(c.oid) AS hides_rows, current_user AS role,
  EXISTS (SELECT FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace n ON n.oid = r.relnamespace
    WHERE n.nspname = 'outrider' AND r.relname = 'polling_refusals'
    AND pg_catalog.has_schema_privilege(n.oid, 'USAGE')
    AND pg_catalog.has_table_privilege(r.oid, 'SELECT')
    AND pg_catalog.has_table_privilege(r.oid, 'INSERT')
    AND pg_catalog.has_table_privilege(r.oid, 'UPDATE')
    AND pg_catalog.has_table_privilege(r.oid, 'DELETE')) AS may_note, {owners} AS keeps_owners,
  {discards} AS keeps_discards, EXISTS ({emit_deletes}) AS emit_deletes,
  EXISTS ({messages}) AS has_emit_message, pg_catalog.getdatabaseencoding() AS encoding,
  pg_catalog.concat_ws(' ', pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()),
    pg_catalog.current_database()) AS database
  FROM pg_catalog.pg_class c WHERE c.oid = {name}::pg_catalog.regclass OFFSET 0) f,
  pg_catalog.unnest({tree} || ARRAY(WITH RECURSIVE up(oid) AS (
    SELECT inhparent FROM pg_catalog.pg_inherits WHERE inhrelid = f.oid UNION
    SELECT i.inhparent FROM up, pg_catalog.pg_inherits i WHERE i.inhrelid = up.oid)
    SELECT oid FROM up)) m(oid),
  LATERAL (SELECT * FROM pg_catalog.pg_class WHERE oid = m.oid OFFSET 0) r,
  LATERAL (SELECT * FROM pg_catalog.pg_namespace WHERE oid = r.relnamespace OFFSET 0) n)",
      fmt::arg("name", quote_literal(quote_table_name(table.table.name))),
      fmt::arg("may_mark", source.polling.on_success == OnPublished::mark && mark
                               ? fmt::format("pg_catalog.has_column_privilege(c.oid, {}, 'UPDATE')",
                                             quote_literal(mark->name))
                               : "pg_catalog.has_table_privilege(c.oid, 'DELETE')"),
      fmt::arg("index", polling_index_present_sql(table, PollingIndex::pending)),
      fmt::arg("refused", polling_index_present_sql(table, PollingIndex::refused)),
      fmt::arg("owners", owners_kept_sql(source)), fmt::arg("discards", relay_tables_usable_sql()),
      fmt::arg("emit_deletes", emit_deletes_from_sql(table.table.name)),
      fmt::arg("due", has_due), fmt::arg("messages", message_functions_present_sql()),
      fmt::arg("tree", table_tree_sql("f.oid")));
}

PollingFacts take_polling_facts(const QueryResult& rows) {
  PollingFacts facts;
  facts.backend_pid = static_cast<int>(rows.number(0, "pid").value_or(0));
  facts.in_recovery = rows.text(0, "recovery") == "t";
  facts.may_identify = rows.text(0, "may_identify") == "t";
  facts.may_mark = rows.text(0, "may_mark") == "t";
  if (!facts.may_mark || rows.text(0, "hides_rows") == "t") facts.role = rows.text(0, "role");
  facts.has_index = rows.text(0, "has_index") == "t";
  facts.has_refused = rows.text(0, "has_refused") == "t";
  facts.has_due = std::ranges::count(rows.columns, "has_due") > 0 && rows.text(0, "has_due") == "t";
  facts.hides_rows = rows.text(0, "hides_rows") == "t";
  facts.may_note = rows.text(0, "may_note") == "t";
  facts.keeps_owners = rows.is_true(0, "keeps_owners");
  facts.keeps_discards = rows.is_true(0, "keeps_discards");
  facts.has_emit_message = rows.text(0, "has_emit_message") == "t";
  facts.emit_deletes = rows.is_true(0, "emit_deletes");
  facts.is_utf8 = rows.text(0, "encoding") == "UTF8";
  facts.database = rows.text(0, "database");
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    facts.relatives.push_back(
        {rows.text(row, "relative_schema"), rows.text(row, "relative_table")});
  }
  return facts;
}

Error standby_error() {
  return {ErrorKind::transient,
          "the server is a standby, where no row can be marked as published",
          "point source.dsn at the primary (several hosts may be named)",
          {}};
}

Error naming_table(Error error, const QualifiedName& table) {
  return prefixed(fmt::format("outbox table {} cannot be polled: ", quote_table_name(table)),
                  std::move(error));
}

Result<> judge_polling(const PolledTable& table, const PollingFacts& facts,
                       const SourceConfig& source) {
  const std::string name = quote_table_name(table.table.name);
  if (facts.in_recovery) {
    return fail(standby_error());
  }
  if (!facts.may_mark) {
    const bool mark = source.polling.on_success == OnPublished::mark;
    return fail(
        ErrorKind::configuration,
        "the relay's role may not " + std::string(mark ? "mark" : "delete") + " rows of " + name,
        grant_hint(mark ? "SELECT, UPDATE" : "SELECT, UPDATE, DELETE", table.table.name,
                   facts.role));
  }
  if (facts.hides_rows) {
    return fail(ErrorKind::configuration,
                "row security of " + name + " may hide rows from the relay's role",
                Advice::run("ALTER ROLE " + quote_identifier(facts.role) + " BYPASSRLS"));
  }
  if (facts.emit_deletes) {
    return fail(naming_table(polling_misses_emitted_rows(), table.table.name));
  }
  if (!table.book.notes_refusals() && !facts.may_note) {
    return fail(refusals_have_no_place(table));
  }
  return check_polled_order(table, source.polling);
}

std::vector<Error> polling_warnings(const PolledTable& table, const PollingFacts& facts,
                                    const SourceConfig& source) {
  const std::string name = quote_table_name(table.table.name);
  std::vector<Error> warnings;
  const auto warn = [&](std::string message, const Advice& advice) {
    warnings.push_back(advice.error(ErrorKind::transient, std::move(message)));
  };
  if (table.hides_key() && source.polling.ordering == PollingOrder::per_key) {
    warn("the key is inside column \"" + table.table.columns[*table.key].name +
             "\", which is not jsonb, so all rows of " + name +
             " keep one order: a refused row holds back every other",
         Advice::words("make the column jsonb, or set source.polling.ordering: none"));
  }
  const std::optional<ColumnTraits>& status = table.book.status;
  if (const auto first = status ? status->constant_default() : std::nullopt;
      first && std::ranges::count(source.polling.waiting_values, *first) == 0) {
    warn(fmt::format(R"(new rows of {} get the {} "{}", and are not sent while they have it)", name,
                     source.polling.status_column, *first),
         Advice::words("if they are meant to be, add it to source.polling.waiting_values"));
  }
  const auto lacks = [&](PollingIndex index, const std::string& rows, const char* read) {
    const std::string sql = advised_index_sql(table.table.name, table.table.partitioned,
                                              polling_index_definition(table, index));
    const Advice advice = "repeat outrider init --apply for all indexes, or " + Advice::run(sql);
    warnings.push_back(advice.error(
        ErrorKind::transient,
        fmt::format("no index finds the {}: events are safe, but each poll may read {}", rows,
                    read),
        kNoIndex));
  };
  if (!facts.has_index) {
    lacks(PollingIndex::pending, "rows of " + name + " that are not processed", "the whole table");
  }
  if (table.book.notes_refusals() && !facts.has_refused) {
    lacks(PollingIndex::refused, "refused rows of " + name, "all waiting rows");
  }
  if (table.due && !facts.has_due) {
    lacks(PollingIndex::due, "due rows of " + name, "all that are not yet due");
  }
  if (const auto disorder = polled_order_warning(table, source.polling)) {
    warnings.push_back(*disorder);
  }
  return warnings;
}

}  // namespace outrider
