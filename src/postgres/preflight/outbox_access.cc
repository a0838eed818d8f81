#include "postgres/preflight/outbox_access.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/table/table_description.h"

namespace outrider {

std::vector<std::string> running_privileges(const PipelineConfig& pipeline) {
  std::vector<std::string> privileges = outbox_privileges(pipeline);
  if (privileges.size() == 1 && pipeline.source.snapshot == SnapshotMode::never) return {};
  return privileges;
}

std::vector<std::string> outbox_privileges(const PipelineConfig& pipeline) {
  const bool polls = pipeline.source.mode == SourceMode::polling;
  std::vector<std::string> privileges = {"SELECT"};
  if (polls) privileges.emplace_back("UPDATE");
  if (pipeline.cleanup.retention_ms > 0 ||
      (polls && pipeline.source.polling.on_success == OnPublished::remove)) {
    privileges.emplace_back("DELETE");
  }
  return privileges;
}

Advice grant_hint(const std::string& privileges, const QualifiedName& table,
                  const std::string& role) {
  return Advice::run(fmt::format("GRANT USAGE ON SCHEMA {0} TO {1}; GRANT {2} ON {3} TO {1}",
                                 quote_identifier(table.schema), quote_identifier(role), privileges,
                                 quote_table_name(table)));
}

bool ends_partitions(const PipelineConfig& pipeline) {
  return pipeline.cleanup.retention_ms > 0 && pipeline.cleanup.method != CleanupMethod::rows;
}

std::string manages_partitions_sql(const std::string& role) {
  return fmt::format(
      "(pg_catalog.pg_has_role({role}, c.relowner, 'USAGE') "
      "AND pg_catalog.has_schema_privilege(c.relowner, c.relnamespace, 'USAGE') "
      "AND pg_catalog.has_schema_privilege(c.relowner, c.relnamespace, 'CREATE') "
      "AND NOT EXISTS ("
      "SELECT FROM pg_catalog.pg_class l "
      "WHERE l.oid = ANY ({tree}) "
      "AND NOT pg_catalog.pg_has_role(c.relowner, l.relowner, 'USAGE')))",
      fmt::arg("role", role), fmt::arg("tree", table_tree_sql("c.oid")));
}

std::string outbox_access_sql(const TableRule& rule, const CleanupConfig& cleanup) {
  return fmt::format(
      R"(SELECT o.schema_name, o.table_name, o.listed,
  pg_catalog.row_security_active(c.oid) AS hides_rows,
  EXISTS ({time_attribute}) AS has_time,
  {by_time} AS by_time,
  EXISTS (
    SELECT FROM pg_catalog.pg_attribute a
    JOIN pg_catalog.pg_type y ON y.oid = a.atttypid
    WHERE a.attrelid = c.oid
      AND a.attname = 'processed_at'
      AND y.typcategory = 'D') AS has_processed_time,
  CASE WHEN c.relkind = 'p' THEN {manages} END AS manages
FROM ({tables}) o, {class} c
WHERE c.relkind IN ('r', 'p')
ORDER BY o.number, 1, 2)",
      fmt::arg("time_attribute", time_attribute_sql(cleanup.time_column)),
      fmt::arg("by_time", ranged_by_time_sql(cleanup.time_column)),
      fmt::arg("manages", manages_partitions_sql("current_user")),
      fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql));
}

std::vector<OutboxAccess> take_outbox_access(const QueryResult& rows) {
  std::vector<OutboxAccess> tables;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto holds = [&](const char* column) { return rows.is_true(row, column); };
    tables.push_back({.name = {rows.text(row, "schema_name"), rows.text(row, "table_name")},
                      .is_listed = holds("listed"),
                      .hides_rows = holds("hides_rows"),
                      .has_time = holds("has_time"),
                      .has_processed_time = holds("has_processed_time"),
                      .by_time = holds("by_time"),
                      .manages_partitions = holds("manages")});
  }
  return tables;
}

std::optional<Error> cleanup_misfit(const PipelineConfig& pipeline, const OutboxAccess& table) {
  const CleanupConfig& cleanup = pipeline.cleanup;
  const std::string name = quote_table_name(table.name);
  const bool polls = pipeline.source.mode == SourceMode::polling;
  if (cleanup.retention_ms == 0) return std::nullopt;
  // check_polled_cleanup() judges the marks that the user has named.
  if (polls && !table.has_processed_time && !pipeline.source.polling.is_named()) {
    return Error{ErrorKind::configuration,
                 fmt::format("cleanup.retention_ms cannot work: {} is polled and has no timestamp "
                             "column \"processed_at\"",
                             name),
                 "add that column, or set cleanup.retention_ms: 0",
                 {}};
  }
  if (!table.has_time && (!polls || ends_partitions(pipeline))) {
    return prefixed("cleanup.retention_ms cannot work: ",
                    no_time_column(name, cleanup.time_column));
  }
  if (ends_partitions(pipeline) && !table.by_time) {
    const bool drops = cleanup.method == CleanupMethod::drop_partitions;
    return Error{
        ErrorKind::configuration,
        fmt::format("cleanup.method {} cannot work: {} is not partitioned by ranges of \"{}\"",
                    drops ? "drop_partitions" : "detach_partitions", name, cleanup.time_column),
        "set cleanup.method: rows, or name a new table, which outrider init partitions by day",
        {}};
  }
  return std::nullopt;
}

Result<> check_cleanup_fits(const PipelineConfig& pipeline,
                            const std::vector<OutboxAccess>& tables) {
  std::optional<Error> of_match;
  bool suits_a_match = false;
  for (const OutboxAccess& table : tables) {
    std::optional<Error> misfit = cleanup_misfit(pipeline, table);
    if (misfit && table.is_listed) return fail(std::move(*misfit));
    suits_a_match = suits_a_match || (!misfit && !table.is_listed);
    if (!of_match) of_match = std::move(misfit);
  }
  if (of_match && !suits_a_match) return fail(std::move(*of_match));
  return {};
}

}  // namespace outrider
