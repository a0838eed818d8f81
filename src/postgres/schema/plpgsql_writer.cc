#include "postgres/schema/plpgsql_writer.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// SQL cannot contain this byte, so no user's name passes for a placeholder.
constexpr char kPlaceholderEdge = '\0';

/// Returns the expression for a statement's text, with the values of its placeholders.
std::string statement_expression(std::string_view sql) {
  std::string expression;
  bool is_text = true;
  for (const std::string_view piece : split_at(sql, kPlaceholderEdge)) {
    if (!expression.empty()) expression += " || ";
    expression += is_text ? dollar_quoted("sql", piece) : std::string(piece);
    is_text = !is_text;
  }
  return expression;
}

}  // namespace

std::string dollar_quoted(std::string_view name, std::string_view text) {
  std::string tag = fmt::format("${}", name);
  const std::string closed = fmt::format("{}$", text);
  while (closed.find(tag + "$") != std::string::npos) tag += '_';
  return fmt::format("{0}${1}{0}$", tag, text);
}

std::string PlpgsqlWriter::placeholder(std::string_view name, std::string_view quoting) {
  return fmt::format("{0}{1}(known ->> {2}){0}", kPlaceholderEdge, quoting, quote_literal(name));
}

void PlpgsqlWriter::run(const std::string& sql) {
  body_ += fmt::format("  EXECUTE {};\n", statement_expression(sql));
}

void PlpgsqlWriter::set_from_row(const std::string& query) {
  body_ += fmt::format(
      "  EXECUTE {} INTO STRICT known USING known;\n",
      statement_expression("SELECT $1 || to_jsonb(answer) FROM (\n" + query + ") answer"));
}

// The query ends before its first statement runs, since DDL refuses a table that is being read.
void PlpgsqlWriter::run_each_value(const std::string& query) {
  body_ += fmt::format(
      "  EXECUTE {} INTO commands;\n"
      "  FOREACH command IN ARRAY array_remove(commands, NULL) LOOP EXECUTE command; END LOOP;\n",
      statement_expression("SELECT ARRAY(\n" + query + ")"));
}

void PlpgsqlWriter::begin_if(std::string_view name) {
  body_ += fmt::format("  IF (known ->> {})::boolean THEN\n", quote_literal(name));
}

void PlpgsqlWriter::begin_else() { body_ += "  ELSE\n"; }

void PlpgsqlWriter::end_if() { body_ += "  END IF;\n"; }

std::string PlpgsqlWriter::block() const {
  return "DECLARE\n  known jsonb := '{}';\n  commands text[];\n  command text;\nBEGIN\n" + body_ +
         "END";
}

}  // namespace outrider
