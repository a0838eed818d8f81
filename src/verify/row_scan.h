// Reads the rows of one outbox table in the order of their pages, each once, beside any writer.
//
// For each part (table_parts.h) one sequential scan counts the wanted rows by range of pages. Short
// statements then fetch the ranges. These take only rows that were settled before the count, which
// can vanish but not appear, so a row is never met twice. Newer rows are fetched by key. If a
// settled row has vanished, it may have been updated or the table rewritten: then a second scan
// lists the keys of the rows that have changed, and those not yet seen are fetched by key too.
// Limits: two pages of rows and one list of keys in memory. Errors: the database's, ExternalSort's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "postgres/snapshot/table_pages.h"
#include "verify/database.h"

namespace outrider::verify {

struct RowScanRequest {
  PagedTable table;
  std::vector<std::string> conditions;  ///< In SQL, each one whole expression.
  std::string about_to_change;          ///< An optional SQL condition for rows to fetch by key.
  std::string spill_directory;
};

/// Receives pages that identity_of() can read, while the next statement runs.
using PageVisitor = std::function<Result<>(const QueryResult&)>;

Result<> scan_rows(const RowScanRequest& request, Database& database, Activity& activity,
                   const PageVisitor& visit);

}  // namespace outrider::verify
