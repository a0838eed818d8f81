#include "commands/sql/sql_command.h"

#include <cstdio>

#include "base/text.h"
#include "postgres/client/embedded_sql.h"

namespace outrider {

Result<> sql_command(const std::string& name) {
  if (name.empty()) {
    for (const SqlFile& file : sql_files()) {
      const std::string_view summary = file.text.substr(0, file.text.find("\n--\n"));
      std::puts(std::string(file.name).c_str());
      std::puts(replace_all(summary, "-- ", "    ").c_str());
    }
    return {};
  }
  const SqlFile* file = find_sql_file(name);
  if (file == nullptr) {
    return fail(ErrorKind::configuration, "there is no SQL file \"" + name + "\"",
                "use one of: " + join(sql_files(), ", ", &SqlFile::name));
  }
  std::fputs(std::string(file->text).c_str(), stdout);
  return {};
}

}  // namespace outrider
