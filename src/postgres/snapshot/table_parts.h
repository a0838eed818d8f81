// TableParts: SQL that reads one part of an outbox table by its pages, without any index.
//
// A part is a table without partitions, one partition or one inheritance child. A role often has
// its rights on the outbox table alone and must reach a part through that. The part's bounds then
// let the planner leave out the other partitions. Inheritance children and hash partitions have no
// such bounds, so they form one part together. Pure functions; all need PostgreSQL 14.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace outrider {

/// The expression for the OID that names the part of pg_class row `l`, as it is reached through the
/// outbox table, pg_class row `c`. Tables that get the same one cannot be read separately.
std::string part_oid_sql();

/// The query for `bounds`, the condition that selects the part. It locks the part, so run it for
/// one at a time: thousands of locks would fill the server's lock table.
std::string part_bounds_sql(std::string_view part_oid);

/// The expression for the number of pages that a table has.
std::string page_count_sql(std::string_view oid);

/// The expression for a row's page number, divided by `range_pages`.
std::string page_range_sql(std::int64_t range_pages);

/// The condition for the rows in the pages from `first` to before `end`.
std::string in_pages_sql(std::int64_t first, std::int64_t end);

/// The smallest power-of-two range size that splits `pages` into at most `ranges_max` ranges.
std::int64_t range_pages_for(std::int64_t pages, std::int64_t ranges_max);

/// Settings for a statement that groups all rows of a part by their pages. The planner expects as
/// many groups as rows, and would sort them on disk, in several processes.
inline constexpr char kSurveySettings[] =
    "SET LOCAL enable_sort = off; SET LOCAL max_parallel_workers_per_gather = 0; ";

}  // namespace outrider
