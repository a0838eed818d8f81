#include "postgres/polling/polled_table.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "outrider/base/parse_number.h"
#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_access.h"

namespace outrider {
namespace {

std::string add_serial_sql(const std::string& table, const std::string& column) {
  return fmt::format("ALTER TABLE {} ADD COLUMN {} bigint GENERATED ALWAYS AS IDENTITY (CACHE 1)",
                     table, quote_identifier(column));
}

Advice add_mark_column(const std::string& table) {
  return Advice::run(fmt::format("ALTER TABLE {} ADD COLUMN processed_at timestamptz", table));
}

/// Only an identity's sequence can be altered through its column.
Advice stop_caching(const std::string& table, const ColumnTraits& column) {
  constexpr std::string_view kCall = "nextval('";
  const std::string& value = column.default_value;
  if (!value.starts_with(kCall)) {
    return Advice::run(fmt::format("ALTER TABLE {} ALTER COLUMN {} SET CACHE 1", table,
                                   quote_identifier(column.name)));
  }
  const std::string sequence = value.substr(kCall.size(), value.rfind('\'') - kCall.size());
  return Advice::run(fmt::format("ALTER SEQUENCE {} CACHE 1", replace_all(sequence, "''", "'")));
}

/// Whether writers may take the numbers that order the rows in blocks, as Hibernate does. Nothing
/// is known of a default's sequence that the column does not own.
bool may_number_in_blocks(const PolledTable& table, const PollingFacts& facts) {
  const ColumnTraits& order = table.order;
  return table.exact_order() && !order.counts && (!order.is_serial || facts.sequence_cache);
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

Result<> choose_order(PolledTable& polled, const std::vector<ColumnTraits>& columns,
                      const PollingConfig& polling) {
  const auto serial = std::ranges::find_if(
      columns, [](const ColumnTraits& column) { return column.is_serial && column.is_integer(); });
  if (serial != columns.end()) polled.serial = serial->name;
  const ColumnTraits* order = find_traits(columns, polling.order_by);
  if (order == nullptr && polling.order_by == PollingConfig{}.order_by) {
    order = find_traits(columns, polled.serial.empty() ? "created_at" : polled.serial);
  }
  if (order == nullptr) {
    const std::string name = quote_table_name(polled.table.name);
    return fail(ErrorKind::configuration,
                fmt::format("outbox table {} cannot be polled in order: it has no column \"{}\" "
                            "(source.polling.order_by)",
                            name, polling.order_by),
                Advice::run(add_serial_sql(name, polling.order_by)) +
                    ", or name another column that tells the order of insertion");
  }
  polled.order = *order;
  return {};
}

Result<> choose_due_time(PolledTable& polled, const std::vector<ColumnTraits>& columns,
                         const std::string& name) {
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
  const Bookkeeping& book = polled.book;
  if ((book.processed && book.processed->name == name) || book.marks.sent_time_column == name ||
      (book.notes_refusals() && book.retry_after->name == name)) {
    return unfit("is written by the relay");
  }
  polled.due = DueTime{*column};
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
      "atttypmod, attnotnull, xmin))) FROM pg_catalog.pg_attribute WHERE attrelid = {} AND attnum "
      "> 0 "
      "AND NOT attisdropped)",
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
    columns.back().counts = is("counts");
    if (const std::optional<std::string>& labels = rows.value(row, "labels")) {
      for (const auto label : split_at(*labels, '\n')) columns.back().labels.emplace_back(label);
    }
  }
  return columns;
}

Result<PolledTable> take_polled_table(const QueryResult& rows, const QualifiedName& name,
                                      const SourceConfig& source, const OutboxConfig& outbox,
                                      const RouteConfig& route) {
  OUTRIDER_TRY(const std::vector<PagedTable> tables, take_paged_tables(rows, {name}));
  const std::vector<ColumnTraits> columns = take_column_traits(rows);
  PolledTable polled;
  polled.table = tables.front();
  polled.shape = rows.text(0, "shape");
  polled.book = Bookkeeping::of(columns, source.polling);
  OUTRIDER_TRY(check_mark_column(polled, source.polling));
  OUTRIDER_TRY(choose_order(polled, columns, source.polling));
  OUTRIDER_TRY(choose_due_time(polled, columns, source.polling.due_column));
  const Result<OutboxLayout> found = find_outbox_layout(polled.table.columns, outbox, route);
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
  if (const ColumnTraits* time = find_traits(columns, "created_at");
      time != nullptr && time->is_time()) {
    polled.created_at = *time;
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

Result<> check_polled_cleanup(const PolledTable& table, const CleanupConfig& cleanup) {
  if (cleanup.retention_ms == 0 || table.book.marks_with_time()) return {};
  if (table.book.marks.is_named()) {
    if (find_column(table.table.columns, cleanup.time_column)) return {};
    return fail(ErrorKind::configuration,
                fmt::format("outbox table {} has no time of sending and no column \"{}\", from "
                            "which cleanup.retention_ms would count",
                            quote_table_name(table.table.name), cleanup.time_column),
                "set cleanup.time_column to the column with the time of the event");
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

// Describing an index locks its table, so OFFSET 0 keeps that from happening to other tables.
std::string polling_index_present_sql(const PolledTable& table, PollingIndex index) {
  const bool of_refused = index == PollingIndex::refused;
  const std::optional<ColumnTraits>& processed = table.book.decider();
  const std::string begins_with =
      index == PollingIndex::due
          ? table.due->begins_index()
          : fmt::format(
                "pg_catalog.pg_get_indexdef(i.indexrelid, 1, true) = pg_catalog.quote_ident({})",
                quote_literal(of_refused ? table.refused_index_column() : table.order.name));
  std::string wanted = "p IS NULL AND " + begins_with;
  if (of_refused) {
    wanted = "p ~ 'attempts.* > ' AND " + begins_with;
  } else if (processed) {
    wanted = "p NOT LIKE '%attempts%' AND " + begins_with;
  }
  if (processed) {
    wanted += fmt::format(
        " AND pg_catalog.strpos(p, {0}) > 0 AND pg_catalog.strpos(p, {0} || ' IS NOT NULL') = 0",
        fmt::format("pg_catalog.quote_ident({})", quote_literal(processed->name)));
  }
  // An index from before the option was set has only the rows with NULL.
  if (table.book.marks.zero_waits && processed && processed->is_integer()) {
    wanted += " AND p LIKE '%= 0%'";
  }
  for (const std::string& value : table.book.marks.waiting_values) {
    wanted += fmt::format(" AND pg_catalog.strpos(p, {}) > 0",
                          quote_literal(replace_all(value, "'", "''")));
  }
  return fmt::format(
      "SELECT 1 FROM (SELECT * FROM pg_catalog.pg_index WHERE indrelid = "
      "pg_catalog.to_regclass({}) AND indisvalid OFFSET 0) i, pg_catalog.pg_get_expr(i.indpred, "
      "i.indrelid) p WHERE {}",
      quote_literal(quote_table_name(table.table.name)), wanted);
}

std::string polling_index_definition(const PolledTable& table, PollingIndex index) {
  const bool of_refused = index == PollingIndex::refused;
  const std::string column = of_refused ? table.refused_index_column() : table.order.name;
  std::vector<std::string> conditions;
  if (table.book.decider()) conditions.push_back(table.book.waits());
  if (of_refused) conditions.emplace_back("attempts > 0");
  return fmt::format("({}){}{}",
                     index == PollingIndex::due ? table.due->value() : quote_identifier(column),
                     conditions.empty() ? "" : " WHERE ", join(conditions, " AND "));
}

std::string polling_facts_sql(const PolledTable& table, const SourceConfig& source) {
  const std::optional<ColumnTraits>& mark = table.book.decider();
  const std::string has_due = table.due
                                  ? fmt::format(" EXISTS ({}) AS has_due,",
                                                polling_index_present_sql(table, PollingIndex::due))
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
    AND pg_catalog.has_table_privilege(r.oid, 'DELETE')) AS may_note,
  (SELECT s.seqcache FROM pg_catalog.pg_sequence s WHERE s.seqrelid =
    pg_catalog.pg_get_serial_sequence({name}, {order})::pg_catalog.regclass) AS cache,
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
      fmt::arg("order", quote_literal(table.order.name)),
      fmt::arg("may_mark", source.polling.on_success == OnPublished::mark && mark
                               ? fmt::format("pg_catalog.has_column_privilege(c.oid, {}, 'UPDATE')",
                                             quote_literal(mark->name))
                               : "pg_catalog.has_table_privilege(c.oid, 'DELETE')"),
      fmt::arg("index", polling_index_present_sql(table, PollingIndex::pending)),
      fmt::arg("refused", polling_index_present_sql(table, PollingIndex::refused)),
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
  facts.sequence_cache = rows.number(0, "cache");
  facts.has_emit_message = rows.text(0, "has_emit_message") == "t";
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
  if (!table.book.notes_refusals() && !facts.may_note) {
    return fail(refusals_have_no_place(table));
  }
  if (facts.sequence_cache.value_or(1) > 1 && source.polling.ordering == PollingOrder::per_key) {
    const std::string column = quote_identifier(table.order.name);
    return fail(ErrorKind::configuration,
                "column " + column + " of " + name +
                    " does not tell the order of insertion: each session takes " +
                    std::to_string(*facts.sequence_cache) + " numbers ahead",
                stop_caching(name, table.order));
  }
  return {};
}

Error skipped_zero_warning(const QualifiedName& table, const std::string& column) {
  return {
      ErrorKind::configuration,
      fmt::format("any row of {} whose {} is 0 is NOT sent and stays in the table, because only "
                  "NULL counts as waiting there",
                  quote_table_name(table), quote_identifier(column)),
      "unless 0 marks a sent row, set source.polling.zero_waits: true",
      {}};
}

std::vector<Error> polling_warnings(const PolledTable& table, const PollingFacts& facts,
                                    const SourceConfig& source) {
  const std::string name = quote_table_name(table.table.name);
  std::vector<Error> warnings;
  const auto warn = [&](std::string message, const Advice& advice) {
    warnings.push_back(advice.error(ErrorKind::transient, std::move(message)));
  };
  if (table.book.skips_zero()) {
    warnings.push_back(skipped_zero_warning(table.table.name, table.book.processed->name));
  }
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
  if (may_number_in_blocks(table, facts) && source.polling.ordering == PollingOrder::per_key) {
    warn(fmt::format("rows of {} are published in the order of \"{}\", which no sequence counts up "
                     "by 1: writers that take numbers in blocks reorder the events of a key",
                     name, table.order.name),
         find_column(table.table.columns, "number")
             ? Advice::words("see docs/guides/polling.md, \"Order\"")
             : Advice::run(add_serial_sql(name, "number")) +
                   ", and leave source.polling.order_by at its default");
  }
  const auto create_index = [&](PollingIndex index) {
    return Advice::run(fmt::format("CREATE INDEX CONCURRENTLY ON {} {}", name,
                                   polling_index_definition(table, index)));
  };
  if (!facts.has_index) {
    warn("no index finds the rows of " + name +
             " that are not processed: each poll reads the whole table",
         create_index(PollingIndex::pending));
  }
  if (table.book.notes_refusals() && !facts.has_refused) {
    warn("no index finds the refused rows of " + name + ": each poll reads all waiting rows",
         create_index(PollingIndex::refused));
  }
  if (table.due && !facts.has_due) {
    warn("no index finds the due rows of " + name + ": each poll reads all that are not yet due",
         create_index(PollingIndex::due));
  }
  if (!table.exact_order() && source.polling.ordering == PollingOrder::per_key) {
    warn(fmt::format("rows are published in the order of \"{}\", which need not be the order of "
                     "their commits{}",
                     table.order.name,
                     table.has_ties() ? "; among rows with the same value, one that your "
                                        "application updates may change its place"
                                      : ""),
         table.has_ties() && !find_column(table.table.columns, "number")
             ? "for a strict order " + Advice::run(add_serial_sql(name, "number")) +
                   "; see docs/guides/polling.md, \"Order\""
             : Advice::words("see docs/guides/polling.md, \"Order\""));
  }
  return warnings;
}

}  // namespace outrider
