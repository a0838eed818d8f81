#include "postgres/client/embedded_sql.h"

#include "base/check.h"
#include "base/text.h"

namespace outrider {

const SqlFile* find_sql_file(std::string_view name) {
  if (name.starts_with("sql/")) name.remove_prefix(4);
  if (name.ends_with(".sql")) name.remove_suffix(4);
  const std::string wanted = replace_all(name, "-", "_");
  for (const SqlFile& file : sql_files()) {
    if (file.name == wanted) return &file;
  }
  return nullptr;
}

std::string_view sql_file_text(std::string_view name) {
  const SqlFile* file = find_sql_file(name);
  OUTRIDER_CHECK(file != nullptr, "the file is in sql/");
  return file->text;
}

std::string_view sql_file_objects(std::string_view name) {
  constexpr std::string_view kBegin = "-- begin of objects\n";
  const std::string_view text = sql_file_text(name);
  const std::size_t begin = text.find(kBegin);
  const std::size_t end = text.find("-- end of objects", begin);
  OUTRIDER_CHECK(end != std::string_view::npos, "the file has markers around its objects");
  return text.substr(0, end).substr(begin + kBegin.size());
}

}  // namespace outrider
