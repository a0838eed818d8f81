// The commands by which `outrider repair` works through a service, which alone has the handler.
//
// `repair.hold` stops the pipeline, and lasts as long as its client stays connected. Meanwhile
// `republish` can send rows ahead of the stream, and `repair.start` runs the pipeline on the
// repair's terms. When the client goes, even by a crash, the pipeline gets its usual settings back.
// Thread: loop.
#pragma once

#include <memory>

#include "service/admin/letter_jobs.h"
#include "service/pipeline/repair_starts.h"

namespace outrider {

/// The job's last progress has `held`. The target must outlive it, unless it is forgotten first.
Result<std::unique_ptr<LetterJob>> make_hold_job(ControlServer& server, std::uint64_t session,
                                                 ControlTarget& target, Now now);
Result<> start_for_repair(ControlTarget& target, const ControlArguments& arguments);

/// Returns the arguments of `repair.start`.
ControlArguments repair_arguments(const RepairTerms& terms);
/// Parses them.
Result<RepairTerms> repair_terms_of(ControlArguments arguments);

}  // namespace outrider
