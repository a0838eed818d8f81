// What an operator reads about the options, made from the one table in src/config/option_table.cc.
//
// Pure functions of the table: no file is read, nothing can fail.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace outrider {

/// The whole of docs/reference/configuration.md; `outrider config-docs` prints it.
std::string configuration_markdown();

/// The options with type, default and help, in 100 columns. The advanced ones follow with `all`.
std::string options_help(bool all);

/// Breaks `text`, which begins at `column`, between words into lines of at most `width` bytes. All
/// but the first are indented by `indent`.
std::string wrap_words(std::string_view text, std::size_t column, std::size_t indent,
                       std::size_t width);

}  // namespace outrider
