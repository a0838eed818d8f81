#include "commands/shared/start/poll_plan.h"

#include <fmt/core.h>

#include <string>

#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/client/sql_text.h"
#include "postgres/table/usable_index.h"

namespace outrider {
namespace {

/// Gives the first scan in a JSON plan that reads all of the table, or of a partition or child.
std::string wide_scan_sql(const PolledTable& table, const std::string& plan) {
  return fmt::format(
      R"(SELECT n.nspname, c.relname, coalesce(x.relname, 'a sequential scan') AS method
FROM jsonb_path_query({plan}, 'strict $.** ? (exists(@."Relation Name"))') scan
JOIN pg_namespace n ON n.nspname = scan ->> 'Schema'
JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = scan ->> 'Relation Name'
LEFT JOIN pg_class x ON x.relnamespace = n.oid AND x.relname = scan ->> 'Index Name'
WHERE c.oid = ANY ({tree}) AND (scan ->> 'Node Type' = 'Seq Scan' OR NOT scan ? 'Index Cond'
  AND (SELECT indpred IS NULL FROM pg_index WHERE indexrelid = x.oid)) LIMIT 1)",
      fmt::arg("plan", quote_literal(plan)), fmt::arg("tree", table_tree_sql(table.oid_sql())));
}

// The table's own indexes and those of its partitions are known to be there, but a child inherits
// none.
Error wide_scan_warning(const PolledTable& table, const QueryResult& scan) {
  const QualifiedName member{scan.text(0, "nspname"), scan.text(0, "relname")};
  const std::string name = quote_table_name(member);
  const bool is_child = member != table.table.name && !table.table.partitioned;
  const Advice advice =
      is_child ? Advice::run(advised_index_sql(
                     member, false, polling_index_definition(table, PollingIndex::pending)))
               : Advice::run("ANALYZE " + name) + "; if that does not help, REINDEX the table";
  return advice.error(
      ErrorKind::transient,
      fmt::format("by the server's plan, each poll reads the sent rows of {} too, through {}", name,
                  scan.text(0, "method")));
}

}  // namespace

Result<std::optional<Error>> check_poll_plans(SqlSession& session, const PollingSql& sql) {
  OUTRIDER_TRY(session.query(sql.reserve_marks()));
  for (const std::string& statement : sql.reading_statements()) {
    OUTRIDER_TRY(const QueryResult rows,
                 session.query(fmt::format("{}; EXPLAIN (VERBOSE, FORMAT JSON) {}",
                                           PollingSql::plan_settings(), statement)));
    if (!sql.table().book.decider()) continue;  // Such a table keeps no sent row.
    OUTRIDER_TRY(const QueryResult scan,
                 session.query(wide_scan_sql(sql.table(), rows.text(0, "QUERY PLAN"))));
    if (!scan.rows.empty()) return wide_scan_warning(sql.table(), scan);
  }
  return std::nullopt;
}

}  // namespace outrider
