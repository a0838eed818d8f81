// Builds the tables of the generated reference pages. Each page's prose is a template file that the
// build embeds, in which {{NAME}} marks the place of a table. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace outrider::markdown {

inline std::string code(std::string_view text) { return "`" + std::string(text) + "`"; }

inline std::string row(const std::vector<std::string>& cells) {
  std::string line = "|";
  for (const std::string& cell : cells) line += " " + replace_all(cell, "|", "\\|") + " |";
  return line + "\n";
}

inline std::string head(const std::vector<std::string>& titles) {
  return row(titles) + join(titles, "", [](const std::string&) { return "|---"; }) + "|\n";
}

/// Replaces the line {{name}} of `page`.
inline std::string fill(std::string_view page, std::string_view name, std::string_view lines) {
  return replace_all(page, "{{" + std::string(name) + "}}\n", lines);
}

}  // namespace outrider::markdown
