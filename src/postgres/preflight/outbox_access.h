// Defines the privileges that a pipeline needs on its outbox tables, and the table structure that
// its clean-up requires.
//
// `init` uses these rules to grant privileges and reject tables; `doctor` and
// `check-config --connect` verify them. The statements read catalogs only and lock no table. Pure;
// errors are of kind `configuration`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/client/advice.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Returns the privileges that the running relay needs on each outbox table. Streaming needs none.
std::vector<std::string> running_privileges(const PipelineConfig& pipeline);

/// Returns running_privileges() plus SELECT, which `verify` and `republish` need.
std::vector<std::string> outbox_privileges(const PipelineConfig& pipeline);

/// Returns a hint with GRANT statements to paste into psql. `privileges` is a list in SQL syntax.
Advice grant_hint(const std::string& privileges, const QualifiedName& table,
                  const std::string& role);

/// Whether the clean-up drops or detaches partitions, which only their owner may.
bool ends_partitions(const PipelineConfig& pipeline);

/// Returns a condition on the pg_class row `c`: `role`, an SQL expression, can act as the table's
/// owner, and so drop each partition and create new ones.
std::string manages_partitions_sql(const std::string& role);

/// The properties of an existing outbox table, and the session role's access to it.
struct OutboxAccess {
  QualifiedName name;
  bool is_listed = true;
  bool hides_rows = false;  ///< True if row-level security applies to the role.
  bool has_time = true;     ///< True if cleanup.time_column exists and is a timestamp.
  /// True if processed_at, from which the retention of polled rows is counted, is a timestamp.
  bool has_processed_time = true;
  bool by_time = false;
  bool manages_partitions = false;
};

std::string outbox_access_sql(const TableRule& rule, const CleanupConfig& cleanup);
std::vector<OutboxAccess> take_outbox_access(const QueryResult& rows);

/// Returns an error if the configured clean-up cannot work on this table, whatever the privileges.
std::optional<Error> cleanup_misfit(const PipelineConfig& pipeline, const OutboxAccess& table);

/// Fails if the clean-up cannot work on a table listed by name, or works on no pattern-matched
/// table.
Result<> check_cleanup_fits(const PipelineConfig& pipeline,
                            const std::vector<OutboxAccess>& tables);

}  // namespace outrider
