// The text of `outrider status`, made from the relay's JSON.
//
// The first line is about the pipeline that most needs attention. The relay may be of an earlier
// release, whose status lacks some members. Control characters are shown as escapes. Pure.
#pragma once

#include <string>

#include "base/json.h"

namespace outrider {

/// Formats the status JSON for display. `file_flag`, such as "-c FILE", is shown beside each remedy
/// whose command lacks it.
std::string status_text(const JsonDom& status, const std::string& file_flag = {});

/// Formats the report that a relay leaves when it exits with an error (daemon/exit_note.h).
/// `outrider status` shows it in place of the live status.
std::string exit_note_text(const JsonDom& note, const std::string& file_flag = {});

}  // namespace outrider
