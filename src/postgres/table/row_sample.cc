#include "postgres/table/row_sample.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr int kSampledPagesAtEachEnd = 8;
/// A page has at most 291 rows, so this limit cuts off only the rows of a partitioned table.
constexpr int kSampledRowsAtEachEnd = 2'400;

}  // namespace

std::string row_sample_sql(const QualifiedName& table, const std::string& values) {
  const std::string name = quote_table_name(table);
  const std::string last_pages = fmt::format(
      R"(greatest(0, pg_catalog.pg_relation_size({name})
  / pg_catalog.current_setting('block_size')::integer - {pages}))",
      fmt::arg("name", quote_literal(name)), fmt::arg("pages", kSampledPagesAtEachEnd));
  return fmt::format(
      R"(((SELECT {values}
  FROM {table}
  WHERE ctid < (SELECT pg_catalog.format('(%s,0)', least({pages}, {last_pages}))::tid)
  LIMIT {rows})
UNION ALL
(SELECT {values}
  FROM {table}
  WHERE ctid >= (SELECT pg_catalog.format('(%s,0)', {last_pages})::tid)
  LIMIT {rows})))",
      fmt::arg("values", values), fmt::arg("table", name), fmt::arg("last_pages", last_pages),
      fmt::arg("pages", kSampledPagesAtEachEnd), fmt::arg("rows", kSampledRowsAtEachEnd));
}

}  // namespace outrider
