// The SQL for facts that can rule out a doubt, which is asked only of the tables in doubt.
//
// None of it reads a table's rows or the server's statistics, which lag and can be reset. Where a
// fact cannot be had, the doubt stands. Pure. The reasons are in docs/internals/design/catalog.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "postgres/catalog/catalog_facts.h"

namespace outrider {

/// Returns the columns `written_members` and `joined_before_inserts` of catalog_statement().
std::string suspect_facts_sql(const CatalogQuestion& question);

/// Returns a query that has a row if `table` had this name, and was no partition or child, when
/// transaction `xid` wrote to it. `slot` has not passed that transaction yet.
std::string stood_alone_sql(const QualifiedName& table, std::uint32_t xid, const std::string& slot);

/// A query for the present `nspname` and `relname` of a partitioned table that may have been
/// renamed within what the slot has yet to pass. It has no row for any other table.
std::string renamed_root_sql(std::uint32_t oid, const std::string& slot);

struct Lineage {
  std::vector<QualifiedName> tables;  ///< A table and its ancestors; empty if the table is gone.
  bool may_be_detached = false;       ///< It may have been a partition in the slot's backlog.
};
std::string lineage_sql(const QualifiedName& table, const std::string& slot);
Lineage take_lineage(const QueryResult& rows);

}  // namespace outrider
