// Checks offline that a pipeline's table list can match a table.
//
// A list in which no entry can match is refused, unless the pipeline also relays logical messages.
// Any other entry that cannot match is worth a warning. Pure. Errors: `configuration`.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

/// Returns the warnings, or the refusal.
Result<std::vector<Error>> check_table_list(const PipelineConfig& pipeline);

/// Fails if the lists of all pipelines are refused. Otherwise the file has events to deliver, and a
/// pipeline without tables says so in its log and status.
Result<> check_some_pipeline_has_events(const Config& config);

/// Counts the table problems that call for an alert. An idle pattern does so only if it leaves the
/// pipeline without any events.
std::size_t count_alarming(const std::vector<Error>& problems, const PipelineConfig& pipeline);

}  // namespace outrider
