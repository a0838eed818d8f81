// Checks a text with the parser of json.h, but builds no tree, which would take many times the size
// of a text of short values. Thread: any.
#pragma once

#include <string_view>

namespace outrider {

/// True if JsonDom::parse() would accept the text.
bool is_valid_json(std::string_view text);

}  // namespace outrider
