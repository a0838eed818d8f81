#include "postgres/schema/new_tables.h"

#include <fmt/core.h>

#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

/// Returns the name of the table that `line` of the script `sql` creates. The result is empty if
/// the line creates none, or if the table stays UNLOGGED.
std::string_view logged_table_in(std::string_view line, std::string_view sql) {
  if (!line.starts_with("CREATE ") || !line.ends_with(" (")) return {};
  line.remove_suffix(2);
  const std::string_view name = line.substr(line.rfind(' ') + 1);
  const bool logged = line.starts_with("CREATE TABLE ") ||
                      (line.starts_with("CREATE UNLOGGED TABLE ") &&
                       sql.find(fmt::format("ALTER TABLE {} SET LOGGED", name)) != sql.npos);
  return logged ? name : std::string_view();
}

void add_definition_line(std::string_view line, NewTable& table) {
  const std::string text = replace_all(line.substr(0, line.find("--")), " DEFAULT %s", "");
  std::vector<std::string_view> words = split_at(text, ' ');
  std::erase(words, std::string_view());
  if (words.empty()) return;
  if (text.find(" AS IDENTITY") != text.npos) table.identity_column = words.front();
  if (!table.columns.empty()) table.columns += ' ';
  table.columns += join(words, " ", [](std::string_view word) { return std::string(word); });
}

}  // namespace

std::vector<NewTable> tables_created_by(std::string_view sql, const QualifiedName& outbox) {
  std::vector<NewTable> tables;
  bool inside = false;
  for (const std::string_view line : split_at(sql, '\n')) {
    if (inside) {
      inside = !line.starts_with(')');
      if (inside) add_definition_line(line, tables.back());
      continue;
    }
    const std::string_view text = logged_table_in(line, sql);
    const std::size_t dot = text.find('.');
    if (dot == text.npos) continue;
    QualifiedName name{std::string(text.substr(0, dot)), std::string(text.substr(dot + 1))};
    if (text.starts_with('%')) name = outbox;
    inside = !name.table.empty();
    if (inside) tables.push_back({std::move(name), {}});
  }
  return tables;
}

}  // namespace outrider
