// The job of `outrider restart`: waits for the pipelines to start, and reports how they are.
//
// It answers when each is ready or has failed again, or after kRestartWait. The restarts go on
// without it. Thread: loop. The server outlives it, and so does a target until it is forgotten.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <vector>

#include "admin/letter_jobs.h"

namespace outrider {

inline constexpr std::chrono::seconds kRestartWait{15};

std::unique_ptr<LetterJob> make_restart_job(ControlServer& server, std::uint64_t session,
                                            std::vector<ControlTarget*> targets, Now now);

}  // namespace outrider
