// Reports a reload's progress and result to `outrider reload`, and writes the configuration file's
// status as JSON.
//
// The job does not perform the reload. Once a second it tells the client what the reload is waiting
// for, and at the end it sends the result. docs/reference/control-protocol.md documents the fields.
// Thread: loop. The control server must outlive the job.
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

/// Returns the exit code for the reload's worst outcome. From worst to mildest: a pipeline failed
/// to start, a pipeline stopped with unconfirmed events, a change is not in effect yet. Pipelines
/// that the reload left running do not count.
ExitCode reload_exit_code(const ReloadReport& report);

void append_file_status(JsonWriter& json, const std::optional<FileStatus>& file, Now now);

}  // namespace outrider
