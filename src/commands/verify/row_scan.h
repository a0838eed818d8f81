// Reads each row of an outbox table once, in heap order, while other sessions write to the table.
//
// For each table or partition (table_parts.h), one sequential scan counts the matching rows in each
// range of heap pages. Short statements then fetch the ranges. They select only rows committed
// before the count; that set can only shrink, so no row is read twice. Newer rows are fetched by
// key. If a counted row has vanished, it may have been updated or the table rewritten: then a
// second scan lists the keys of the changed rows, and those not yet read are fetched by key too. At
// most two batches of rows and one list of keys are in memory. Errors from the database and from
// ExternalSort are passed on.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "commands/verify/database.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider::verify {

struct RowScanRequest {
  PagedTable table;
  /// A row is read only if it satisfies all of these SQL conditions.
  std::vector<std::string> conditions;
  /// An optional SQL condition for rows likely to be updated during the scan. They are fetched by
  /// key, since an update changes their ctid.
  std::string about_to_change;
  std::string spill_directory;
};

/// Receives each batch of rows while the server runs the next query. Each row holds the table's
/// columns, followed by tableoid if identity_of() needs it to tell rows apart.
using PageVisitor = std::function<Result<>(const QueryResult&)>;

Result<> scan_rows(const RowScanRequest& request, Database& database, Activity& activity,
                   const PageVisitor& visit);

}  // namespace outrider::verify
