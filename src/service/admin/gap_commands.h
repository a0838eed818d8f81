// The control commands gaps.list and gaps.accept.
//
// Accepting answers once the gaps are closed and a checkpoint says so. It takes effect even if the
// client leaves earlier. Thread: loop. The control server and the target must outlive the job.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "service/admin/letter_jobs.h"
#include "service/observe/log.h"

namespace outrider {

/// Returns the answer of gaps.list. Errors: an unknown argument, or the only target's error.
Result<std::string> list_gaps(const ControlArguments& arguments,
                              const std::vector<ControlTarget*>& targets);

/// Returns the gaps that gaps.accept names, or none for all. Errors: it has neither, or both.
Result<std::vector<std::int64_t>> gap_numbers_of(const ControlArguments& arguments);

/// Errors: one of the gaps is not open, and then none is accepted.
Result<std::unique_ptr<LetterJob>> accept_gaps(ControlServer& server, Log& log,
                                               const ControlRequest& request, ControlTarget& target,
                                               Now now);

/// `repair.ask`: records in the named gaps which decision `outrider repair` has asked for.
Result<> await_gap_decision(ControlTarget& target, ControlArguments arguments);

}  // namespace outrider
