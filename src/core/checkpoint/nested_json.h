// Members of a checkpoint whose value another module has written, and which are passed on unread.
//
// Such a value is stored as the JSON object that it is. Any other text is stored as a string, so
// that a damaged one stays as it is for its owner to judge. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/json.h"

namespace outrider {

/// Writes nothing for an empty text.
void write_nested(JsonWriter& json, std::string_view name, std::string_view text);
/// Returns that text to the byte; empty if `object` has no such member.
std::string read_nested(std::string_view object, std::string_view name);

}  // namespace outrider
