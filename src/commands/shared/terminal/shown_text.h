// Makes text from a relay or a database safe to print.
//
// An event may hold anything, and must not be able to drive a terminal. Pure.
#pragma once

#include <string>

namespace outrider {

/// For one line of a terminal: control characters and bytes that are no UTF-8 as escapes.
std::string shown_text(const std::string& text);

}  // namespace outrider
