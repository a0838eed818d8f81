// The files of sql/, embedded at build time so that `outrider init` installs the same and needs no
// checkout. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace outrider {

struct SqlFile {
  std::string_view name;  ///< Without folder and extension.
  std::string_view text;
};

/// Sorted by name.
std::span<const SqlFile> sql_files();

/// By a name as users write it: "dead_letters", "dead-letters" or "sql/dead_letters.sql"; or null.
const SqlFile* find_sql_file(std::string_view name);

/// The text of a file that exists.
std::string_view sql_file_text(std::string_view name);

/// What stands between its lines "-- begin of objects" and "-- end of objects".
std::string_view sql_file_objects(std::string_view name);

/// For a script that adds the semicolon itself.
inline std::string without_last_semicolon(std::string_view objects) {
  return std::string(objects.substr(0, objects.rfind(';')));
}

}  // namespace outrider
