// The file in which a relay that exits on an error leaves the reason, for status and doctor.
//
// It lies beside the control socket, is readable by the relay's user alone, and is removed by the
// next relay that opens that socket. It holds a status with the failed pipelines only. The log has
// the same error, so a note that cannot be written or read is no error. Blocks on the file system.
#pragma once

#include <optional>
#include <string>

#include "outrider/base/json.h"

namespace outrider {

void write_exit_note(const std::string& socket_path, const std::string& json);
void remove_exit_note(const std::string& socket_path);
bool has_exit_note(const std::string& socket_path);
std::optional<JsonDom> read_exit_note(const std::string& socket_path);

}  // namespace outrider
