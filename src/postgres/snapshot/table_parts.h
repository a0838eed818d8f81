// Builds SQL that reads one part of an outbox table by ranges of heap pages, without an index.
//
// A part is an unpartitioned table, one partition or one inheritance child. A role often has
// privileges only on the parent table, and must query a part through the parent. The partition
// constraint then lets the planner prune the other partitions. Inheritance children and hash
// partitions cannot be pruned that way, so together they form one part. Pure functions; all need
// PostgreSQL 14.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace outrider {

/// Returns an SQL expression for the OID under which pg_class row `l`, a partition or child of the
/// outbox table `c`, is scanned. Tables that partition pruning cannot separate share one OID.
std::string part_oid_sql();

/// Returns a query for a partition's constraint, as column `bounds`. It locks the partition, so
/// query one partition at a time: thousands of locks would fill the server's lock table.
std::string part_bounds_sql(std::string_view part_oid);

/// Returns the SQL expression for the number of pages that a table has.
std::string page_count_sql(std::string_view oid);

/// Returns the SQL expression for a row's page number, divided by `range_pages`.
std::string page_range_sql(std::int64_t range_pages);

/// Returns the SQL condition for the rows in the pages from `first` to before `end`.
std::string in_pages_sql(std::int64_t first, std::int64_t end);

/// Returns the smallest power-of-two range size that splits `pages` into at most `ranges_max`
/// ranges.
std::int64_t range_pages_for(std::int64_t pages, std::int64_t ranges_max);

/// Settings for a statement that groups all rows of a table by heap page. Without them the planner,
/// which expects one group per row, would choose a parallel sort on disk.
inline constexpr char kSurveySettings[] =
    "SET LOCAL enable_sort = off; SET LOCAL max_parallel_workers_per_gather = 0; ";

}  // namespace outrider
