// What `outrider init --apply` leaves to the user, printed under "Next:".
//
// A step is left out once the server or the configuration shows that it is done. A step that cannot
// be checked stays on the list, so nothing here fails. Blocks.
#pragma once

#include <string>
#include <vector>

#include "commands/init/init_targets.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Connects to the database of each target. Returns an empty text if nothing is left to do.
/// Unless the run `has_news`, it names only what would leave values unsent.
std::string next_steps_text(const std::vector<InitTarget>& targets, const InitFlags& flags,
                            const InitOptions& options, bool has_news);

/// The user of the pipeline's source.dsn; empty if it names none, or only by a reference.
std::string source_user(const PipelineConfig& pipeline);

}  // namespace outrider
