// The rule for the encoding of configuration, connector and properties files.
//
// They are UTF-8, with or without a byte order mark. Pure. Errors: `configuration`, with the line
// and the command that converts the file, and never with its content.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace outrider {

/// Returns the text of the file at `path`, whose content is `bytes`.
Result<std::string> utf8_file_text(const std::string& path, std::string_view bytes);

}  // namespace outrider
