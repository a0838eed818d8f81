#include "commands/teardown/waiting_events.h"

#include <fmt/format.h>

#include <chrono>
#include <string>

#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polled_table.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

/// The server stores all that it decodes for a query, so a first look stops after so many changes.
constexpr int kFirstLookChanges = 100'000;
constexpr std::chrono::minutes kLookAheadPatience{2};

/// How one plugin is asked, and the SQL that takes its output `data` apart.
struct ChangeSyntax {
  std::string options;
  std::string action;
  std::string table;
  std::string prefix;
};

ChangeSyntax change_syntax(const SlotFacts& slot, const std::string& publication) {
  if (slot.plugin == "wal2json") {
    const std::string json =
        "pg_catalog.convert_from(data, pg_catalog.getdatabaseencoding())::json";
    return {
        "'format-version', '2', 'actions', 'insert', "
        "'filter-tables', 'outrider.*,outrider_ddl.*'",
        json + " ->> 'action'",
        fmt::format(R"((SELECT c.oid FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = {0} ->> 'schema' AND c.relname = {0} ->> 'table'))",
                    json),
        json + " ->> 'prefix'"};
  }
  // An insert has its table's OID after the first byte, and a message its prefix after the tenth.
  return {"'proto_version', '1', 'messages', 'true', 'publication_names', " +
              quote_literal(quote_identifier(publication)),
          "pg_catalog.chr(pg_catalog.get_byte(data, 0))",
          "('x' || pg_catalog.encode(pg_catalog.substr(data, 2, 4), 'hex'))::bit(32)::bigint::oid",
          R"(pg_catalog.convert_from(pg_catalog.substr(data, 11,
  pg_catalog.position(pg_catalog.substr(data, 11), pg_catalog.decode('00', 'hex')) - 1),
  pg_catalog.getdatabaseencoding()))"};
}

// A table that is gone may have been the outbox. So may any table if no file names the outbox.
Result<std::string> is_event_sql(const PipelineConfig& pipeline, const ChangeSyntax& syntax) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  std::string is_outbox = pipeline.source.dsn.empty() ? "true" : "false";
  if (!pipeline.source.dsn.empty() && !rule.empty()) {
    is_outbox = fmt::format(
        R"({table} = ANY (ARRAY(SELECT pg_catalog.unnest({tree}) FROM ({tables}) o, {class} c))
    OR NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = {table}))",
        fmt::arg("table", syntax.table), fmt::arg("tree", table_tree_sql("c.oid")),
        fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql));
  }
  const WantedMessages wanted = wanted_messages(pipeline.outbox, pipeline.route);
  const std::string is_wanted =
      wanted.prefixes.empty()
          ? fmt::format("{}", wanted.any)
          : fmt::format("{} = ANY ({}::text[])", syntax.prefix, array_literal(wanted.prefixes));
  return fmt::format("CASE {} WHEN 'I' THEN {} WHEN 'M' THEN {} ELSE false END", syntax.action,
                     is_outbox, is_wanted);
}

// The last row of a transaction has the position at which its commit ends.
Result<QueryResult> look_ahead_in_slot(SqlSession& session, const PipelineConfig& pipeline,
                                       const SlotFacts& slot, Lsn delivered,
                                       const std::string& limit) {
  const ChangeSyntax syntax = change_syntax(slot, pipeline.source.publication);
  OUTRIDER_TRY(const std::string is_event, is_event_sql(pipeline, syntax));
  const std::string sql = fmt::format(
      R"(SELECT pg_catalog.sum(changes) AS changes,
  pg_catalog.sum(events) FILTER (WHERE ends_at > '{delivered}') AS events
FROM (
  SELECT pg_catalog.count(*) AS changes, pg_catalog.max(lsn) AS ends_at,
    pg_catalog.count(*) FILTER (WHERE {is_event}) AS events
  FROM pg_catalog.pg_logical_slot_peek_binary_changes({slot}, NULL, {limit}, {options})
  GROUP BY xid::text) transactions)",
      fmt::arg("delivered", delivered.to_string()), fmt::arg("is_event", is_event),
      fmt::arg("slot", quote_literal(pipeline.source.slot)), fmt::arg("limit", limit),
      fmt::arg("options", syntax.options));
  OUTRIDER_TRY(session.send(sql, kLookAheadPatience));
  OUTRIDER_TRY(Answer answer, session.receive());
  if (answer.error) return fail(transient(answer.error->message));
  return std::move(answer.rows);
}

std::string drain_hint(const AdvisedCommands& advice) {
  return "send them first with \"" + advice.drain() + "\"";
}

}  // namespace

Result<> add_waiting_events(Losses& losses, SqlSession& session, const PipelineConfig& pipeline,
                            const SlotFacts& slot, Lsn delivered, const AdvisedCommands& advice) {
  const std::string name = "slot \"" + pipeline.source.slot + "\"";
  for (const std::string& limit : {std::to_string(kFirstLookChanges), std::string("NULL")}) {
    const Result<QueryResult> rows = look_ahead_in_slot(session, pipeline, slot, delivered, limit);
    if (!rows) {
      losses.push_back(transient(fmt::format("events may wait in {}, which cannot be read: {}",
                                             name, rows.error().message),
                                 drain_hint(advice)));
      break;
    }
    const bool is_all = rows->number(0, "changes").value_or(0) < kFirstLookChanges;
    const std::int64_t events = rows->number(0, "events").value_or(0);
    if (events > 0) {
      losses.push_back(transient(
          fmt::format("{}{} event(s) wait in {}", is_all ? "" : "at least ", events, name),
          drain_hint(advice)));
    }
    if (events > 0 || is_all) break;
  }
  return {};
}

// No relay can poll a table that does not fit its settings, so none of its rows is an event.
Result<> add_unmarked_rows(Losses& losses, SqlSession& session, const PipelineConfig& pipeline,
                           const std::vector<QualifiedName>& tables,
                           const AdvisedCommands& advice) {
  for (const QualifiedName& name : tables) {
    OUTRIDER_TRY(QueryResult rows, session.query(polled_table_sql(name)));
    const Result<PolledTable> polled = take_polled_table(rows, name, with_native_columns(pipeline));
    if (!polled) continue;
    const std::string table = quote_table_name(name);
    OUTRIDER_TRY(
        rows, scan_outbox(session, fmt::format("SELECT pg_catalog.count(*) FROM {} WHERE {}", table,
                                               polled->book.waits())));
    if (const std::int64_t count = rows.number(0, "count").value_or(0); count > 0) {
      losses.push_back(
          transient(fmt::format("{} row(s) of {} are unsent", count, table), drain_hint(advice)));
    }
  }
  return {};
}

}  // namespace outrider
