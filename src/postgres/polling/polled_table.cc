#include "postgres/polling/polled_table.h"

#include <algorithm>
#include <array>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/message_schema.h"

namespace outrider {
namespace {

const Column* polled_column(const PagedTable& table, std::string_view name) {
  const auto found = std::find_if(table.columns.begin(), table.columns.end(),
                                  [name](const Column& column) { return column.name == name; });
  return found == table.columns.end() ? nullptr : &*found;
}

/// What polling writes, and what the shipped table has for it.
struct OwnColumn {
  const char* name;
  const char* definition;
};
constexpr std::array<OwnColumn, 3> kOwnColumns = {{
    {"processed_at", "timestamptz"},
    {"attempts", "integer NOT NULL DEFAULT 0"},
    {"retry_after", "timestamptz"},
}};

/// None of what polling_refusals has for a table without.
bool lacks_refusal_columns(const PagedTable& table) {
  return polled_column(table, "attempts") == nullptr &&
         polled_column(table, "retry_after") == nullptr &&
         polled_column(table, "last_error") == nullptr;
}

Result<> check_columns(const PagedTable& table, const PollingConfig& polling) {
  const std::string name = quote_table_name(table.name);
  std::vector<std::string> missing;
  std::vector<std::string> additions;
  const bool aside = lacks_refusal_columns(table);
  for (const OwnColumn& column : kOwnColumns) {
    const bool needed = !aside || column.name == std::string_view("processed_at");
    if (needed && polled_column(table, column.name) == nullptr) {
      missing.emplace_back(column.name);
      additions.push_back("ADD COLUMN " + std::string(column.name) + " " + column.definition);
    }
  }
  if (!missing.empty()) {
    return fail(
        ErrorKind::configuration,
        "outbox table " + name + " cannot be polled: it has no column " + join(missing, ", "),
        "run ALTER TABLE " + name + " " + join(additions, ", "));
  }
  if (polled_column(table, polling.order_by) == nullptr) {
    return fail(ErrorKind::configuration,
                "outbox table " + name + " cannot be polled in order: it has no column \"" +
                    polling.order_by + "\" (source.polling.order_by)",
                "run ALTER TABLE " + name + " ADD COLUMN " + quote_identifier(polling.order_by) +
                    " bigint GENERATED ALWAYS AS IDENTITY (CACHE 1), or name another column that "
                    "tells the order of insertion");
  }
  return {};
}

}  // namespace

Result<PolledTable> take_polled_table(const QueryResult& rows, const QualifiedName& name,
                                      const SourceConfig& source, const OutboxConfig& outbox,
                                      const RouteConfig& route) {
  OUTRIDER_TRY(const std::vector<PagedTable> tables, take_paged_tables(rows, {name}));
  PolledTable polled;
  polled.table = tables.front();
  OUTRIDER_TRY(check_columns(polled.table, source.polling));
  OUTRIDER_TRY(const OutboxLayout layout, find_outbox_layout(polled.table.columns, outbox, route));
  polled.id = layout.id;
  if (layout.aggregate_id) {
    polled.key = layout.column_of(*layout.aggregate_id);
    polled.key_members = layout.members_to(*layout.aggregate_id);
  }
  if (layout.event_type) {
    polled.event_type = layout.column_of(*layout.event_type);
    polled.event_type_members = layout.members_to(*layout.event_type);
  }
  const std::uint32_t order = polled_column(polled.table, source.polling.order_by)->type_oid;
  polled.exact_order = order == kInt8Oid || order == kInt4Oid;
  const Column* created_at = polled_column(polled.table, "created_at");
  polled.has_created_at = created_at != nullptr && (created_at->type_oid == kTimestamptzOid ||
                                                    created_at->type_oid == kTimestampOid);
  polled.notes_refusals = !lacks_refusal_columns(polled.table);
  polled.has_last_error =
      !polled.notes_refusals || polled_column(polled.table, "last_error") != nullptr;
  return polled;
}

std::string polling_facts_sql(const PolledTable& table, const SourceConfig& source) {
  const std::string name = quote_literal(quote_table_name(table.table.name));
  const std::string order = quote_literal(source.polling.order_by);
  const auto index = [&](const std::string& refused) {
    return "EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indrelid = c.oid AND i.indisvalid "
           "AND pg_catalog.pg_get_expr(i.indpred, i.indrelid) LIKE '%processed_at IS NULL%' AND "
           "pg_catalog.pg_get_expr(i.indpred, i.indrelid) " +
           refused + ")";
  };
  return "SELECT pg_catalog.pg_backend_pid() AS pid, pg_catalog.pg_is_in_recovery() AS recovery, "
         "pg_catalog.has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE') AS "
         "may_identify, "
         "pg_catalog.has_" +
         std::string(source.polling.on_success == OnPublished::mark
                         ? "any_column_privilege(c.oid, 'UPDATE')"
                         : "table_privilege(c.oid, 'DELETE')") +
         " AS may_mark, " + index("NOT LIKE '%attempts%'") + " AS has_index, " +
         index(
             "LIKE '%attempts > 0%' AND pg_catalog.pg_get_indexdef(i.indexrelid, 1, true) = "
             "pg_catalog.quote_ident(" +
             quote_literal(table.refused_index_column()) + ")") +
         " AS has_refused, EXISTS (SELECT FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_proc p "
         "ON p.oid = t.tgfoid WHERE t.tgrelid = c.oid AND t.tgenabled IN ('O', 'A') AND p.proname "
         "= 'outrider_wake') AS is_notified, "
         "pg_catalog.row_security_active(c.oid) AS hides_rows, "
         "EXISTS (SELECT FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace n ON n.oid = "
         "r.relnamespace WHERE n.nspname = 'outrider' AND r.relname = 'polling_refusals' AND "
         "pg_catalog.has_schema_privilege(n.oid, 'USAGE') AND "
         "pg_catalog.has_table_privilege(r.oid, 'SELECT') AND "
         "pg_catalog.has_table_privilege(r.oid, 'INSERT') AND "
         "pg_catalog.has_table_privilege(r.oid, 'UPDATE') AND "
         "pg_catalog.has_table_privilege(r.oid, 'DELETE')) AS may_note, "
         "(SELECT s.seqcache FROM pg_catalog.pg_sequence s WHERE s.seqrelid = "
         "pg_catalog.pg_get_serial_sequence(" +
         name + ", " + order +
         ")::pg_catalog.regclass) AS cache, EXISTS (" + message_functions_present_sql() +
         ") AS has_emit_message, "
         "EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
         quote_literal(source.slot) +
         " AND database = pg_catalog.current_database()) AS slot_exists "
         "FROM pg_catalog.pg_class c WHERE c.oid = " +
         name + "::pg_catalog.regclass";
}

PollingFacts take_polling_facts(const QueryResult& rows) {
  PollingFacts facts;
  facts.backend_pid = static_cast<int>(rows.number(0, "pid").value_or(0));
  facts.in_recovery = rows.text(0, "recovery") == "t";
  facts.may_identify = rows.text(0, "may_identify") == "t";
  facts.may_mark = rows.text(0, "may_mark") == "t";
  facts.has_index = rows.text(0, "has_index") == "t";
  facts.has_refused = rows.text(0, "has_refused") == "t";
  facts.is_notified = rows.text(0, "is_notified") == "t";
  facts.hides_rows = rows.text(0, "hides_rows") == "t";
  facts.may_note = rows.text(0, "may_note") == "t";
  facts.sequence_cache = rows.number(0, "cache");
  facts.has_emit_message = rows.text(0, "has_emit_message") == "t";
  facts.slot_exists = rows.text(0, "slot_exists") == "t";
  return facts;
}

Result<> judge_polling(const PolledTable& table, const PollingFacts& facts,
                       const SourceConfig& source) {
  const std::string name = quote_table_name(table.table.name);
  if (facts.in_recovery) {
    return fail(ErrorKind::transient,
                "the server is a standby, where no row can be marked as published",
                "point source.dsn at the primary (several hosts may be named)");
  }
  if (!facts.may_mark) {
    const bool mark = source.polling.on_success == OnPublished::mark;
    return fail(
        ErrorKind::configuration,
        "the relay's role may not " + std::string(mark ? "mark" : "delete") + " rows of " + name,
        "run GRANT SELECT, UPDATE" + std::string(mark ? "" : ", DELETE") + " ON " + name +
            " TO the role of source.dsn");
  }
  if (facts.hides_rows) {
    return fail(ErrorKind::configuration,
                "row security of " + name + " may hide rows from the relay's role",
                "run ALTER ROLE the_relays_role BYPASSRLS");
  }
  if (!table.notes_refusals && !facts.may_note) {
    return fail(
        ErrorKind::configuration,
        "outbox table " + name +
            " has no columns for refused rows (attempts, retry_after), and the relay's role "
            "has no table outrider.polling_refusals to note them in",
        "run ALTER TABLE " + name +
            " ADD COLUMN attempts integer NOT NULL DEFAULT 0, ADD COLUMN retry_after "
            "timestamptz, or leave the table as it is and run: outrider init --only "
            "polling_refusals --dsn 'an administrator' --role ROLE --apply");
  }
  if (facts.sequence_cache.value_or(1) > 1 && source.polling.ordering == PollingOrder::per_key) {
    const std::string column = quote_identifier(source.polling.order_by);
    return fail(ErrorKind::configuration,
                "column " + column + " of " + name +
                    " does not tell the order of insertion: each session takes " +
                    std::to_string(*facts.sequence_cache) + " numbers ahead",
                "run ALTER TABLE " + name + " ALTER COLUMN " + column + " SET CACHE 1");
  }
  return {};
}

std::vector<Error> polling_warnings(const PolledTable& table, const PollingFacts& facts,
                                    const SourceConfig& source) {
  const std::string name = quote_table_name(table.table.name);
  std::vector<Error> warnings;
  const auto warn = [&](std::string message, std::string hint) {
    warnings.push_back({ErrorKind::transient, std::move(message), std::move(hint), {}});
  };
  if (table.hides_key() && source.polling.ordering == PollingOrder::per_key) {
    warn("the key is inside column \"" + table.table.columns[*table.key].name +
             "\", which is not jsonb, so all rows of " + name +
             " keep one order: a refused row holds back every other",
         "make the column jsonb, or set source.polling.ordering: none");
  }
  if (!facts.has_index) {
    warn("no index finds the rows of " + name +
             " that are not processed: each look reads the whole table",
         "run CREATE INDEX CONCURRENTLY ON " + name + " (" +
             quote_identifier(source.polling.order_by) + ") WHERE processed_at IS NULL");
  }
  if (table.notes_refusals && !facts.has_refused) {
    warn("no index finds the refused rows of " + name + ": each look reads all that wait",
         "run CREATE INDEX CONCURRENTLY ON " + name + " (" +
             quote_identifier(table.refused_index_column()) +
             ") WHERE processed_at IS NULL AND attempts > 0");
  }
  if (!table.exact_order && source.polling.ordering == PollingOrder::per_key) {
    warn("rows are published in the order of \"" + source.polling.order_by +
             "\", which need not be the order of their commits",
         "see docs/POLLING.md, \"Order\"");
  }
  return warnings;
}

}  // namespace outrider
