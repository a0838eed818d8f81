// Whether a pipeline would start against its database, by the rules that `run` applies.
//
// Only reads. Blocks; for commands. Errors: those that `run` would meet, where `transient` means
// that it would wait, or that the database did not answer.
#pragma once

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

/// Server, role, slot, publication, tables, the snapshot's rights, the replication login and the
/// dead-letter table.
Result<> check_start(const PipelineConfig& config);

/// Of the table in dead_letters.dsn or source.dsn; nothing is asked if none is needed.
Result<> check_dead_letter_table(const PipelineConfig& config);

}  // namespace outrider
