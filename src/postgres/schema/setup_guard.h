// The steps by which a printed script asks about rows from before the first slot, as `init --apply`
// does (unfinished_setup.h).
//
// A script may be run long after it was printed, and again after a lost slot, so it decides as it
// runs whether the set-up is the first. Pure; errors are those of the list of tables.
#pragma once

#include <vector>

#include "postgres/schema/init_sql.h"

namespace outrider {

/// Adds nothing unless the statements make a slot.
Result<> add_setup_guard(const PipelineConfig& pipeline, const InitOptions& options,
                         std::vector<InitStatement>& statements);

/// The step that follows the slot's creation.
InitStatement finish_setup_statement(const PipelineConfig& pipeline, const TableRule& rule);

}  // namespace outrider
