// The functions by which an application sends events without a table, as sql/messages.sql makes
// them.
//
// Used by `outrider init` and `teardown`. Pure.
#pragma once

#include <string>

namespace outrider {

/// What outrider.emit_message() and annotate() write; a relay takes it if it is told to.
inline constexpr const char* kHelperPrefix = "outrider";

std::string message_functions_sql();
/// A query with a row where both are there.
std::string message_functions_present_sql();
std::string drop_message_functions_sql();

}  // namespace outrider
