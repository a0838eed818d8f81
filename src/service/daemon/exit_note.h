// An exit note is a file that tells `outrider status` and `doctor` which error ended a relay.
//
// It is stored beside the control socket, is readable only by the relay's user, and is removed by
// the next relay that opens that socket. It holds the status of the failed pipelines. Failures to
// write or read it are ignored, since the log has the same error. Calls block on the file system.
#pragma once

#include <optional>
#include <string>

#include "base/json.h"

namespace outrider {

void write_exit_note(const std::string& socket_path, const std::string& json);
void remove_exit_note(const std::string& socket_path);
/// Takes one pipeline out of the note, whose failure a command has dealt with.
void drop_from_exit_note(const std::string& socket_path, const std::string& pipeline);
bool has_exit_note(const std::string& socket_path);
std::optional<JsonDom> read_exit_note(const std::string& socket_path);

}  // namespace outrider
