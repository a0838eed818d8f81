// The indexes that polling needs (polled_table.h), and how they are recognised under any name.
#include <fmt/core.h>

#include <string>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polled_table.h"
#include "postgres/table/usable_index.h"

namespace outrider {
namespace {

/// Removes what the server adds when it prints an expression: casts, parentheses, quotes and
/// blanks. `(status)::text = 'NEW'::text` becomes `status=NEW`. A cast follows a quote or a
/// bracket, unlike the colons of a value like `Status::New`.
std::string bare_expression_sql(const std::string& text) {
  constexpr std::string_view kAdded =
      R"re((?<=['\])])::(character varying|double precision|timestamp with(out)? time zone|)re"
      R"re(("[^"]*"|[\w.])+)(\[\])?|[()'" ])re";
  return fmt::format("pg_catalog.regexp_replace({}, {}, '', 'g')", text, quote_literal(kAdded));
}

std::string bare_literal_sql(const std::string& expression) {
  return bare_expression_sql(quote_literal(replace_all(expression, "coalesce(", "COALESCE(")));
}

/// The condition that the predicate `p` lists every waiting status, but not that of a sent row.
std::string lists_waiting_values_sql(const MarkConfig& marks) {
  const std::string equals = bare_literal_sql(marks.status_column + " =");
  const std::string listed = fmt::format(
      "pg_catalog.string_to_array(pg_catalog.regexp_replace("
      "pg_catalog.substr(p, 1 + pg_catalog.length({equals})), {pattern}, {replacement}), ',')",
      fmt::arg("equals", equals),
      fmt::arg("pattern", quote_literal(R"(^ANY(?:ARRAY\[|\{)([^\]}]*)[\]}]$)")),
      fmt::arg("replacement", quote_literal("\\1")));
  return fmt::format(
      "pg_catalog.starts_with(p, {equals}) "
      "AND {listed} @> pg_catalog.string_to_array({waiting}, ',') "
      "AND {sent} <> ALL ({listed})",
      fmt::arg("equals", equals), fmt::arg("listed", listed),
      fmt::arg("waiting", bare_literal_sql(join(marks.waiting_values, ","))),
      fmt::arg("sent", bare_literal_sql(marks.sent_value)));
}

/// The condition that the planner can prove the predicate `p` of a waiting row, and that a sent row
/// fails it.
std::string selects_waiting_rows_sql(const Bookkeeping& book) {
  if (!book.decider()) return "p = ''";
  const ColumnTraits& mark = *book.decider();
  if (book.status) {
    return fmt::format("p = {} OR {}", bare_literal_sql(mark.name + " <> " + book.marks.sent_value),
                       lists_waiting_values_sql(book.marks));
  }
  std::vector<std::string> spellings = {book.waits()};
  if (mark.type == kBoolOid && mark.not_null) spellings.push_back(mark.name + " = false");
  return fmt::format("p IN ({})", join(spellings, ", ", bare_literal_sql));
}

std::string first_indexed_column(const PolledTable& table, PollingIndex index) {
  return index == PollingIndex::refused ? table.refused_index_column() : table.order.name;
}

}  // namespace

std::string polling_index_present_sql(const PolledTable& table, PollingIndex index) {
  const std::string begins_right =
      index == PollingIndex::due
          ? fmt::format("{} = {}",
                        bare_expression_sql("pg_catalog.pg_get_indexdef(i.indexrelid, 1, false)"),
                        bare_literal_sql(table.due->value()))
          : index_begins_with_sql(first_indexed_column(table, index));
  const std::string name = quote_literal(quote_table_name(table.table.name));
  // `p` is the predicate without the condition that a row was refused.
  return fmt::format(
      "SELECT 1 "
      "FROM {indexes}, {predicate} whole, "
      "pg_catalog.regexp_replace(whole, '^attempts>0(AND|$)|ANDattempts>0$', '') p "
      "WHERE {begins_right} AND {sorts} AND p {comparison} whole AND ({selects_waiting})",
      fmt::arg("indexes", usable_indexes_sql(fmt::format("pg_catalog.to_regclass({})", name))),
      fmt::arg("predicate",
               bare_expression_sql("coalesce(pg_catalog.pg_get_expr(i.indpred, i.indrelid), '')")),
      fmt::arg("begins_right", begins_right), fmt::arg("sorts", kIndexSortsSql),
      fmt::arg("comparison", index == PollingIndex::refused ? "<>" : "="),
      fmt::arg("selects_waiting", selects_waiting_rows_sql(table.book)));
}

std::string polling_index_definition(const PolledTable& table, PollingIndex index) {
  std::vector<std::string> conditions;
  if (table.book.decider()) conditions.push_back(table.book.waits());
  if (index == PollingIndex::refused) conditions.emplace_back("attempts > 0");
  const std::string first = index == PollingIndex::due
                                ? table.due->value()
                                : quote_identifier(first_indexed_column(table, index));
  return fmt::format("({}){}{}", first, conditions.empty() ? "" : " WHERE ",
                     join(conditions, " AND "));
}

}  // namespace outrider
