// The text of `outrider status`, made from the relay's JSON.
//
// The first line is about the pipeline that most needs attention. The relay may be of an earlier
// release, whose status lacks some members. Control characters are shown as escapes. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/json.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

/// Formats one labelled row, or returns an empty text if `value` is empty.
std::string status_row(std::string_view label, const std::string& value);

/// Formats the status JSON for display. `advice` completes the commands that it names.
std::string status_text(const JsonDom& status, const AdvisedCommands& advice = AdvisedCommands());

/// Formats the report that a relay leaves when it exits with an error (daemon/exit_note.h).
/// `outrider status` shows it in place of the live status.
std::string exit_note_text(const JsonDom& note, const AdvisedCommands& advice = AdvisedCommands());

}  // namespace outrider
