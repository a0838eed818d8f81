// PlpgsqlWriter: collects the steps of a psql script as one PL/pgSQL block, which needs no psql.
//
// What psql would learn from the server (\gset) becomes a member of the block's variable `known`,
// so the text is the same for every database. Such a value must not be an array, and \gexec takes
// one column. Pure.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

class PlpgsqlWriter {
 public:
  /// Returns what stands in a statement for a variable of \gset. `quoting` names an SQL function
  /// to apply to its value, or is empty.
  static std::string placeholder(std::string_view name, std::string_view quoting);

  void run(const std::string& sql);
  void set_from_row(const std::string& query);
  void run_each_value(const std::string& query);
  void begin_if(std::string_view name);
  void begin_else();
  void end_if();

  std::string block() const;

 private:
  std::string body_;
};

/// Returns `text` between dollar quotes whose tag begins with `name` and does not occur in it.
std::string dollar_quoted(std::string_view name, std::string_view text);

}  // namespace outrider
