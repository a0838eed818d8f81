// One look at a table in doubt, and what it shows when compared with the rows that were delivered.
//
// A row that the stream lacks is missing only if nothing else explains it: an earlier process, an
// UPDATE or rewrite, a copy. A table is whole only if it cannot have lost a hidden row either.
// Pure. The reasons are in docs/adr/0017-catalogue-watch.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "postgres/catalog/recent_rows.h"
#include "postgres/catalog/table_doubt.h"
#include "postgres/client/query_result.h"

namespace outrider {

struct TableLook {
  static constexpr std::int64_t kBytesMax = std::int64_t{1} << 30U;
  static constexpr std::size_t kRowsMax = 50'000;

  struct Row {
    std::uint64_t digest = 0;
    std::uint32_t xmin = 0;
    bool is_first = false;   ///< It has the first place in its file.
    bool is_serial = false;  ///< Its id is a number, which a new table may give out again.
  };
  struct Counters {
    std::int64_t inserted = 0;  ///< With those that were rolled back.
    std::int64_t updated = 0;
    std::int64_t deleted = 0;
  };

  QualifiedName name;
  std::vector<Column> columns;
  Lsn lsn;  ///< Every transaction that the look sees has committed before it.
  std::uint32_t oldest_xid = 0;
  /// A transaction from the span is still writing to the table.
  bool has_open_writer = false;
  /// A partition or child has left since the span began, and taken its rows along.
  bool has_lost_member = false;
  bool may_read = false;
  std::int64_t bytes = 0;
  std::int64_t files_with_pages = 0;
  /// No file was ever replaced or vacuumed, so each still shows whether it has had a row.
  bool is_untouched = false;
  bool is_rewritten = false;
  std::optional<Counters> counters;  ///< None on a standby, or without track_counts.
  std::optional<std::vector<Row>> rows;

  bool never_had_a_row() const { return is_untouched && files_with_pages == 0 && !has_lost_member; }
};

/// Asks for the table's facts. With the result of that as `facts`, it reads the rows too.
std::string table_look_sql(const TableDoubt& doubt, const TableLook* facts = nullptr,
                           const std::optional<std::size_t>& id_column = {});
/// Returns nothing if the table is gone.
std::optional<TableLook> take_table_look(const QueryResult& rows);

struct LookResult {
  /// None if it depends on the server's counters, which lag behind by up to ten seconds.
  std::optional<TableVerdict> verdict;
  std::string why = {};
  std::int64_t delivered = 0;
};

/// The stream must have passed `look.lsn`. `earlier` is the result of a look that gave no verdict,
/// taken long enough ago for the counters to have caught up.
LookResult judge_table(const TableDoubt& doubt, const TableLook& look,
                       const DeliveredRows& delivered, const std::optional<LookResult>& earlier);

}  // namespace outrider
