// Reads the outbox tables page by page and maps each row as the relay would.
//
// A row that exists from the start of the scan to its end is seen once; rows inserted or cleaned up
// meanwhile may be seen or not. Holds two pages. Errors: `configuration` for a table that cannot be
// read in pages or lacks the time column that a range needs; those of the database. A table found
// by a pattern is reported as unchecked instead, or ignored if it was dropped.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "postgres/snapshot/table_pages.h"
#include "verify/comparison.h"
#include "verify/database.h"
#include "verify/known_rows.h"
#include "verify/options.h"

namespace outrider::verify {

struct UncheckedTable {
  std::string name;
  Error why;
};

struct ScannedTables {
  std::vector<PagedTable> tables;   ///< Indexed by RowFacts::table.
  std::vector<std::string> topics;  ///< Indexed by RowFacts::topic.
  /// The first `listed` tables are configured by name; the others match a pattern.
  std::size_t listed = 0;
  std::vector<UncheckedTable> unchecked;
  std::uint32_t xid_base = 0;  ///< For write_order_of().
  std::uint64_t rows = 0;
  std::uint64_t skipped = 0;  ///< How many of `rows` the mapper makes no event of.
};

/// The record is null for a row that the mapper refuses. Both are valid during the call.
using RowVisitor = std::function<Result<>(const Row&, const KafkaRecord*)>;

Result<ScannedTables> scan_tables(const PipelineConfig& config, const Options& options,
                                  const KnownRows& known, Database& database, Activity& activity,
                                  const RowVisitor& visit);

}  // namespace outrider::verify
