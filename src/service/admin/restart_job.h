// The job of `outrider restart`: waits for the pipelines to start, and reports their states.
//
// The job replies when each pipeline is ready or has failed again, or after kRestartWait. The
// restarts continue even if the job ends. Thread: loop. The control server must outlive the job,
// and so must each pipeline's ControlTarget, unless it is first removed from the job.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <vector>

#include "service/admin/letter_jobs.h"

namespace outrider {

inline constexpr std::chrono::seconds kRestartWait{15};

std::unique_ptr<LetterJob> make_restart_job(ControlServer& server, std::uint64_t session,
                                            std::vector<ControlTarget*> targets, Now now);

}  // namespace outrider
