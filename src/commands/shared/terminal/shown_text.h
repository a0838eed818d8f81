// Makes text from a relay or a database safe to print.
//
// An event may hold anything, and must not be able to drive a terminal. Pure.
#pragma once

#include <cstddef>
#include <string>

namespace outrider {

/// For one line of a terminal: control characters and bytes that are no UTF-8 as escapes.
std::string shown_text(const std::string& text);

/// The same, but a text of more than `bytes_max` is cut after a whole character, and ends in "...".
std::string shown_start(const std::string& text, std::size_t bytes_max);

/// Pads `text` to a column of `width` characters, with at least two spaces. The last column has
/// width 0, and gets none.
std::string table_cell(std::string text, std::size_t width);

}  // namespace outrider
