// The commands pause and resume: of this process at once, and of all relays through the database.
// Thread: loop.
#pragma once

#include <memory>
#include <vector>

#include "service/admin/letter_jobs.h"
#include "service/observe/log.h"

namespace outrider {

/// Errors: an argument is wrong, or `keep` is asked of a pipeline that has no place for it.
Result<std::unique_ptr<LetterJob>> make_pause_job(ControlServer& server, Log& log,
                                                  const ControlRequest& request,
                                                  const std::vector<ControlTarget*>& targets,
                                                  Now now);

}  // namespace outrider
