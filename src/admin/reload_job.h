// The job of `outrider reload`, and the JSON of its result and of the file's status.
//
// The job only reports: it says once a second what the reload waits for, and answers when that is
// done. The fields are documented in docs/reference/control-protocol.md. Thread: loop. The server
// outlives the job.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "admin/config_control.h"
#include "admin/letter_jobs.h"
#include "outrider/base/exit_code.h"

namespace outrider {

std::unique_ptr<LetterJob> make_reload_job(ControlServer& server, std::uint64_t session,
                                           std::shared_ptr<const ReloadReport> report, Now now);

/// Returns the exit code of the worst outcome: a failed start, then an unclean stop, then a change
/// that is not in effect yet. Pipelines that the reload left running do not count.
ExitCode reload_exit_code(const ReloadReport& report);

void append_file_status(JsonWriter& json, const std::optional<FileStatus>& file, Now now);

}  // namespace outrider
