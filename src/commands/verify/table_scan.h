// Reads the outbox tables in batches and converts each row to a record as the relay would.
//
// A row that exists throughout the scan is seen once; rows inserted or deleted meanwhile may or may
// not be seen. At most two batches are in memory. Database errors are passed on. A table that
// cannot be paginated, or lacks the time column that --since and --until need, is a `configuration`
// error. If a failing table only matched a name pattern, it is reported as unchecked instead, or
// ignored if it was dropped.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "commands/verify/comparison.h"
#include "commands/verify/database.h"
#include "commands/verify/options.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider::verify {

/// Maps a table to an SQL expression about its row, whose value becomes Row::known.
using KnownRows = std::map<QualifiedName, std::string>;

struct UncheckedTable {
  std::string name;
  Error why;
};

struct ScannedTables {
  std::vector<PagedTable> tables;   ///< The outbox tables, indexed by RowFacts::table.
  std::vector<std::string> topics;  ///< The rows' topics, indexed by RowFacts::topic.
  /// For each of these topics, the lowest RowFacts::time_ms of its rows.
  std::vector<std::int64_t> topics_since_ms;
  /// The first `listed` tables are configured by name; the others match a pattern.
  std::size_t listed = 0;
  std::vector<UncheckedTable> unchecked;
  /// The next xid when the scan began; the base for ordering xids across wraparound.
  std::uint32_t xid_base = 0;
  std::uint32_t last_write_order = 0;  ///< The highest RowFacts::write_order.
  std::uint64_t rows = 0;
  std::uint64_t skipped = 0;  ///< How many scanned rows produce no event.
  std::vector<Row> filtered;  ///< The rows of Options::event_ids that the filter leaves out.
};

/// Receives each row and its expected Kafka record, which is null if the row cannot be mapped. Both
/// are valid only during the call.
using RowVisitor = std::function<Result<>(const Row&, const KafkaRecord*)>;

Result<ScannedTables> scan_tables(const PipelineConfig& config, const Options& options,
                                  const KnownRows& known, Database& database, Activity& activity,
                                  const RowVisitor& visit);

}  // namespace outrider::verify
