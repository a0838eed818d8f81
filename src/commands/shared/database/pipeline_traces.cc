#include "commands/shared/database/pipeline_traces.h"

#include <fmt/core.h>

#include <algorithm>

#include "commands/shared/database/dsn_parts.h"
#include "core/route/table_rule.h"
#include "postgres/catalog/event_trigger.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polling_slot.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

constexpr char kRegisteredRulesSql[] =
    R"(SELECT r.key AS slot,
  r.value ->> 'publication' AS publication,
  r.value ->> 'pattern' AS pattern,
  s.key AS schema_name,
  t AS table_name
FROM pg_catalog.jsonb_each(outrider_ddl.rules()) r
LEFT JOIN (
    pg_catalog.jsonb_each(r.value -> 'tables') s
    CROSS JOIN pg_catalog.jsonb_array_elements_text(s.value) t)
  ON true
ORDER BY 1)";

ConninfoParameters known_parameters(const SecretText& dsn) {
  return parameters_without_passwords(dsn).value_or(ConninfoParameters());
}

Result<bool> shares_a_table(SqlSession& session, const SlotRegistration& registration,
                            const TableRule& rule) {
  const auto is_outbox = [&rule](const QualifiedName& table) { return rule.matches(table); };
  if (std::ranges::any_of(registration.tables, is_outbox)) return true;
  if (registration.pattern.empty()) return false;
  if (registration.pattern == rule.regex()) return true;
  OUTRIDER_TRY(const QueryResult matches,
               session.query(fmt::format(
                   "SELECT FROM ({}) o WHERE o.schema_name || '.' || o.table_name ~ {} LIMIT 1",
                   outbox_tables_sql(rule), quote_literal(registration.pattern))));
  return !matches.rows.empty();
}

}  // namespace

Result<std::vector<SlotRegistration>> read_registrations(SqlSession& session) {
  std::vector<SlotRegistration> all;
  OUTRIDER_TRY(QueryResult rows,
               session.query(fmt::format(
                   "SELECT {} AND pg_catalog.to_regproc('outrider_ddl.rules') IS NOT NULL",
                   kEventTriggerRow)));
  if (rows.rows.empty()) return all;
  OUTRIDER_TRY(rows, session.query(kRegisteredRulesSql));
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::string slot = rows.text(row, "slot");
    const std::string publication = rows.text(row, "publication");
    if (all.empty() || all.back().slot != slot || all.back().publication != publication) {
      all.push_back({slot, publication, rows.text(row, "pattern"), {}});
    }
    if (rows.value(row, "table_name")) {
      all.back().tables.push_back({rows.text(row, "schema_name"), rows.text(row, "table_name")});
    }
  }
  return all;
}

QueryResult look_if_readable(SqlSession& session, const char* table, const std::string& sql) {
  const std::string readable = fmt::format(
      "SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace "
      "WHERE nspname = 'outrider' AND relname = {} AND has_schema_privilege(n.oid, 'USAGE') "
      "AND has_table_privilege(c.oid, 'SELECT')",
      quote_literal(table));
  return brief_look(session, readable).rows.empty() ? QueryResult() : brief_look(session, sql);
}

std::vector<Selection> selections_of_other_owners(SqlSession& session,
                                                  const PipelineConfig& pipeline) {
  const bool has_slot = pipeline.source.mode == SourceMode::wal;
  const QueryResult rows =
      look_if_readable(session, "owners",
                       "SELECT profile FROM outrider.owners WHERE profile IS NOT NULL "
                       "AND (kind, name) <> ('slot', " +
                           quote_literal(has_slot ? pipeline.source.slot : "") + ")");
  std::vector<Selection> selections;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const JsonDom profile = JsonDom::parse(rows.text(row, "profile")).value_or(JsonDom());
    selections.push_back(Selection::read(profile["selection"]));
  }
  return selections;
}

bool may_lead_to(const SecretText& dsn, const PipelineConfig& own, const std::string& database) {
  const std::string name = known_parameters(dsn)["dbname"];
  return name.empty() || name == database || name == known_parameters(own.source.dsn)["dbname"];
}

bool names_same_server(const PipelineConfig& one, const PipelineConfig& other) {
  return server_of(known_parameters(one.source.dsn)) ==
         server_of(known_parameters(other.source.dsn));
}

Result<SlotOwner> find_slot_owner(SqlSession& session, const PipelineConfig& pipeline) {
  using Kind = SlotOwner::Kind;
  const SourceConfig& source = pipeline.source;
  if (source.mode != SourceMode::polling) return SlotOwner{};
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  OUTRIDER_TRY(const std::vector<SlotRegistration> registrations, read_registrations(session));
  const auto registration = std::ranges::find(registrations, source.slot, &SlotRegistration::slot);
  if (registration != registrations.end()) {
    OUTRIDER_TRY(const bool shares, shares_a_table(session, *registration, rule));
    if (shares) return SlotOwner{};
    return SlotOwner{Kind::another, "outrider init has prepared it for other tables"};
  }
  OUTRIDER_TRY(const QueryResult slot, session.query(polling_slot_sql(rule, source)));
  if (slot.rows.empty() || slot.is_true(0, "all_in_ours")) return SlotOwner{};
  return SlotOwner{slot.text(0, "plugin") == "pgoutput" ? Kind::another : Kind::unknown,
                   "it may belong to another pipeline, since publication \"" + source.publication +
                       "\" does not show that it is read for this pipeline's tables"};
}

Error foreign_slot_error(const PipelineConfig& pipeline, const SlotOwner& owner) {
  return Error{ErrorKind::configuration,
               fmt::format("nothing was changed: this pipeline polls and names slot \"{}\", but {}",
                           pipeline.source.slot, owner.why),
               "give this pipeline a source.slot of its own; if the slot is its own, run the "
               "command with source.mode: wal",
               {}};
}

}  // namespace outrider
