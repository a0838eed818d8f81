// The statements that record which tables a pipeline's patterns select, for other pipelines.
//
// A pipeline registers a new table only while it runs. Until then, only its patterns tell another
// pipeline's clean-up that it needs the table's rows. They are stored beside its verified points,
// under an empty table name, and are deleted with those. Pure.
#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Ends with a semicolon, or is empty for a pipeline without patterns.
std::string record_patterns_sql(const PipelineConfig& config);

/// The tables that a pipeline with receipts selected when it last ran.
struct SelectedTables {
  std::string slot;
  TableRule rule;
};

/// Lists all pipelines with receipts but this one.
std::string other_patterns_sql(const std::string& slot);
/// A pipeline without a valid record is left out, unless one in the file has the same selection.
std::vector<SelectedTables> take_other_patterns(const QueryResult& rows,
                                                const CleanupConfig& cleanup);

}  // namespace outrider
