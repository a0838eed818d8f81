// Where an error comes from, told by its code, for labels in the status and in metrics.
//
// Pure. Thread: any.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

/// The first error name or SQLSTATE in parentheses, as describe() writes them; empty if none.
std::string error_name_in(std::string_view text);

bool is_sqlstate(std::string_view code);

/// "kafka" for a name of librdkafka's, "database" for a SQLSTATE, else "relay".
const char* side_of_code(std::string_view code);

}  // namespace outrider
