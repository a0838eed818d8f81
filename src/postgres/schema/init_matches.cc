#include "postgres/schema/init_matches.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/schema/init_grants.h"
#include "postgres/schema/init_polling.h"

namespace outrider {
namespace {

/// Returns the schema or table name for the sample migration of a new tenant: a literal name if all
/// table patterns share it (`outbox` in tenant_*.outbox), otherwise a psql variable.
std::string migration_name(const TableRule& rule, std::string QualifiedName::*part,
                           const char* variable) {
  const std::string& first = rule.scopes().front().*part;
  const auto agrees = [&](const QualifiedName& scope) { return scope.*part == first; };
  return !first.empty() && std::ranges::all_of(rule.scopes(), agrees)
             ? quote_identifier(first)
             : fmt::format(":\"{}\"", variable);
}

std::string migration_grant(const std::string& schema, const std::string& table,
                            const std::vector<std::string>& privileges, const std::string& role) {
  if (role.empty() || privileges.empty()) return {};
  return fmt::format("GRANT USAGE ON SCHEMA {0} TO {3};\nGRANT {2} ON {0}.{1} TO {3};\n", schema,
                     table, join(privileges, ", "), quote_identifier(role));
}

}  // namespace

std::string tenant_migration_text(std::string_view prefix, const PipelineConfig& pipeline,
                                  const InitOptions& options) {
  const TableRule rule = TableRule::create(pipeline.outbox).value_or(TableRule());
  if (!rule.has_patterns() || options.helpers_only) return {};
  const bool polls = pipeline.source.mode == SourceMode::polling;
  const std::string schema = migration_name(rule, &QualifiedName::schema, "schema");
  const std::string table = migration_name(rule, &QualifiedName::table, "table");
  const std::string name = schema + "." + table;
  const bool by_day = ends_partitions(pipeline);
  std::string always = fmt::format(
      "CREATE TABLE {} (\n{}\n){};\n", name, outbox_definition(pipeline, options, by_day),
      by_day ? " PARTITION BY RANGE (" + quote_identifier(pipeline.cleanup.time_column) + ")" : "");
  if (by_day) {
    always += fmt::format("CREATE TABLE {}.:\"default_partition\" PARTITION OF {} DEFAULT;\n",
                          schema, name);
  }
  if (options.receipts.registers) {
    always += fmt::format("CREATE INDEX ON {} ({});\n", name,
                          quote_identifier(pipeline.cleanup.time_column));
  }
  std::string relay =
      migration_grant(schema, table, relay_privileges(pipeline, options), options.role);
  always += migration_grant(schema, table, app_privileges(options), options.app_role);
  if (polls) always += polling_indexes_sql(name, pipeline) + relay;
  std::string text;
  const auto add = [&](std::string_view heading, std::string_view statements) {
    text += fmt::format("{}{}\n", prefix, heading);
    for (const std::string_view line : split_at(statements, '\n')) {
      if (!line.empty()) text += fmt::format("{}    {}\n", prefix, as_comment_text(line));
    }
  };
  add("No table is created for a pattern. A tenant's migration does that (in psql's syntax):",
      always);
  if (by_day) add("Afterwards run init again, so that the relay may replace its partitions.", "");
  if (polls && options.helpers.contains("outbox_notify")) {
    add("For the trigger that wakes the relay, it also runs what outrider sql outbox_notify "
        "prints.",
        "");
  }
  if (polls) return "\n" + text;
  if (options.all_tables) {
    if (!relay.empty()) add("Without the event trigger it goes on:", relay);
    return "\n" + text;
  }
  add("Without the event trigger it goes on, in the same transaction and before the first row:",
      fmt::format("ALTER PUBLICATION {} ADD TABLE {};\n{}",
                  quote_identifier(pipeline.source.publication), name, relay));
  add("Leave out ALTER PUBLICATION if the publication is FOR ALL TABLES, as with --all-tables.",
      "");
  return "\n" + text;
}

}  // namespace outrider
