#include "commands/teardown/table_pollers.h"

#include <fmt/core.h>

#include <chrono>

#include "commands/shared/database/dsn_parts.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/init_sql.h"

namespace outrider {
namespace {

/// Longer than the default of source.polling.interval_ms, plus the delay of the statistics.
constexpr std::chrono::seconds kScanWatch{7};
constexpr std::chrono::milliseconds kScanWatchStep{250};

// A role that may update a table but not insert into it has what `init` grants for polling. A
// session whose activity is hidden from us counts as having polled just now.
std::string polling_signs_sql(const QualifiedName& table, const std::string& own_role) {
  return fmt::format(
      R"(SELECT
  (SELECT pg_catalog.min(r.rolname::text)
   FROM pg_catalog.aclexplode(c.relacl) a
   JOIN pg_catalog.pg_roles r ON r.oid = a.grantee
   WHERE a.privilege_type = 'UPDATE'
     AND r.rolname <> {own_role}
     AND NOT pg_catalog.has_table_privilege(r.oid, c.oid, 'INSERT')) AS role,
  (SELECT pg_catalog.max(COALESCE(state_change, pg_catalog.clock_timestamp()))
   FROM pg_catalog.pg_stat_activity
   WHERE datname = pg_catalog.current_database()
     AND application_name = 'outrider_polling'
     AND pg_catalog.has_any_column_privilege(usesysid, c.oid, 'UPDATE')) AS last_poll,
  (SELECT pg_catalog.sum(pg_catalog.pg_stat_get_numscans(o))
   FROM pg_catalog.unnest(
     t.tree || ARRAY(
       SELECT indexrelid FROM pg_catalog.pg_index WHERE indrelid = ANY (t.tree))) o
   WHERE pg_catalog.current_setting('track_counts')::boolean) AS scans
FROM pg_catalog.pg_class c, LATERAL (SELECT {tree} AS tree) t
WHERE c.oid = {table})",
      fmt::arg("own_role", quote_literal(own_role)), fmt::arg("tree", table_tree_sql("c.oid")),
      fmt::arg("table", table_oid_sql(table)));
}

}  // namespace

std::string table_oid_sql(const QualifiedName& table) {
  return fmt::format(
      R"((SELECT k.oid
 FROM pg_catalog.pg_class k
 JOIN pg_catalog.pg_namespace s ON s.oid = k.relnamespace
 WHERE s.nspname = {schema} AND k.relname = {table}))",
      fmt::arg("schema", quote_literal(table.schema)),
      fmt::arg("table", quote_literal(table.table)));
}

Result<std::map<QualifiedName, std::string>> find_pollers(
    SqlSession& session, const PipelineConfig& pipeline, const std::vector<QualifiedName>& tables) {
  auto login = parameters_without_passwords(pipeline.source.dsn).value_or(ConninfoParameters());
  const std::string own_role = login.contains("user") ? login["user"] : InitOptions().role;
  std::map<QualifiedName, std::string> pollers;
  std::map<QualifiedName, QueryResult> watched;
  for (const QualifiedName& table : tables) {
    OUTRIDER_TRY(const QueryResult signs, session.query(polling_signs_sql(table, own_role)));
    if (signs.rows.empty()) continue;
    // All relays that poll one table are one pipeline, whatever their roles.
    if (pipeline.source.mode == SourceMode::wal && signs.value(0, "role")) {
      pollers[table] = "role \"" + signs.text(0, "role") + "\", which has the grants to poll it";
    } else if (signs.value(0, "last_poll")) {
      watched[table] = signs;
    }
  }
  // The session may poll other tables, or be one that a pooler keeps after its relay has ended. An
  // idle session reports its last scans up to 10 s late, so a scan counts only beside a poll.
  for (auto step = kScanWatch / kScanWatchStep; step > 0 && !watched.empty(); --step) {
    OUTRIDER_TRY(session.pause(kScanWatchStep));
    for (const auto& [table, first] : watched) {
      OUTRIDER_TRY(const QueryResult signs, session.query(polling_signs_sql(table, own_role)));
      if (signs.rows.empty() || !signs.value(0, "last_poll")) continue;
      const auto moved = [&signs, &before = first](const char* sign) {
        return signs.value(0, sign) != before.value(0, sign);
      };
      if (!first.value(0, "scans") || (moved("scans") && moved("last_poll"))) {
        pollers[table] = "a running relay that polls";
      }
    }
    std::erase_if(watched, [&pollers](const auto& each) { return pollers.contains(each.first); });
  }
  return pollers;
}

}  // namespace outrider
