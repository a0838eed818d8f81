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

#include "service/admin/config_control.h"
#include "service/admin/letter_jobs.h"

namespace outrider {

std::unique_ptr<LetterJob> make_reload_job(ControlServer& server, std::uint64_t session,
                                           std::shared_ptr<const ReloadReport> report, Now now);

void append_file_status(JsonWriter& json, const std::optional<FileStatus>& file, Now now);

}  // namespace outrider
