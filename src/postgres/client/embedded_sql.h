// The scripts in sql/ are embedded at build time, so that `outrider init` can install them without
// the source tree. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace outrider {

struct SqlFile {
  std::string_view name;  ///< The file name without directory and extension.
  std::string_view text;
};

/// Returns all files, sorted by name.
std::span<const SqlFile> sql_files();

/// Finds a file by a name like "dead_letters", "dead-letters" or "sql/dead_letters.sql"; else null.
const SqlFile* find_sql_file(std::string_view name);

/// Returns the text of the named file, which must exist.
std::string_view sql_file_text(std::string_view name);

/// Returns the text between the file's lines "-- begin of objects" and "-- end of objects".
std::string_view sql_file_objects(std::string_view name);

/// Drops the last semicolon and what follows it, for callers that append their own semicolon.
inline std::string without_last_semicolon(std::string_view objects) {
  return std::string(objects.substr(0, objects.rfind(';')));
}

}  // namespace outrider
