// What `outrider status` can still tell when no relay answers: the losses that are on record.
#pragma once

#include <string>

#include "config/load.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

/// Asks the database and the checkpoint of each pipeline, or of the one that is named, and blocks.
/// The text is empty if nothing shows that events are missing.
std::string status_without_relay(const LoadRequest& request, const std::string& pipeline,
                                 const AdvisedCommands& advice);

}  // namespace outrider
