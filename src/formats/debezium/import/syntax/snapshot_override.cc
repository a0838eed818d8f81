#include "formats/debezium/import/syntax/snapshot_override.h"

#include <string>

#include "base/text.h"

namespace outrider {
namespace {

class SelectReader {
 public:
  explicit SelectReader(std::string_view text) : rest_(text) { skip(0); }

  bool at_end() const { return rest_.empty(); }

  /// If the statement continues with `token` (punctuation or a lower-case keyword), consumes it and
  /// returns true.
  bool take(std::string_view token) {
    const std::size_t size = is_letter(token.front()) ? word_size() : 1;
    if (to_lower(rest_.substr(0, size)) != token) return false;
    skip(size);
    return true;
  }

  /// Consumes and returns a qualified SQL name, case-folded as in PostgreSQL; empty if none is
  /// next.
  std::string take_name() {
    std::string name;
    do {
      const bool is_quoted = rest_.starts_with('"');
      const std::size_t end = is_quoted ? rest_.find('"', 1) : word_size();
      if (end == 0 || end == std::string_view::npos) return {};
      name += name.empty() ? "" : ".";
      name += is_quoted ? std::string(rest_.substr(1, end - 1)) : to_lower(rest_.substr(0, end));
      skip(is_quoted ? end + 1 : end);
    } while (take("."));
    return name;
  }

 private:
  std::size_t word_size() const {
    std::size_t size = 0;
    while (size < rest_.size() && (is_alnum(rest_[size]) || rest_[size] == '_')) ++size;
    return size;
  }

  void skip(std::size_t size) { rest_ = trim(rest_.substr(size), " \t\r\n"); }

  std::string_view rest_;
};

}  // namespace

bool selects_whole_table(std::string_view statement, std::string_view table) {
  SelectReader reader(statement);
  if (!reader.take("select") || !reader.take("*") || !reader.take("from")) return false;
  const std::string from = reader.take_name();
  const std::string wanted = replace_all(table, "\"", "");
  if (from != wanted && !wanted.ends_with("." + from)) return false;
  if (reader.take("order")) {
    if (!reader.take("by")) return false;
    do {
      if (reader.take_name().empty()) return false;
      for (const char* word : {"asc", "desc", "nulls", "first", "last"}) reader.take(word);
    } while (reader.take(","));
  }
  reader.take(";");
  return reader.at_end();
}

}  // namespace outrider
