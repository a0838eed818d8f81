// Builds the SQL that finds a database's outbox tables by their configured names and patterns.
//
// A pattern selects ordinary and partitioned tables. Partitions and inheritance children of an
// outbox table count as part of that table, even if their own names match. The statements read
// catalogs only and lock no table. Pure. Works on PostgreSQL 12 and later.
#pragma once

#include <string>
#include <vector>

#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Returns a SELECT with a row for each outbox table: `schema_name` and `table_name` (of SQL type
/// `name`), `listed` (true if configured by name) and `number`. Listed tables appear even if they
/// do not exist, numbered in order; all pattern-matched tables share the next number.
std::string outbox_tables_sql(const TableRule& rule);

/// A FROM item that finds, by index, the pg_class row for a row `o` of outbox_tables_sql().
inline constexpr char kClassOfOutboxTableSql[] =
    "LATERAL ("
    "SELECT * "
    "FROM pg_catalog.pg_class "
    "WHERE relname = o.table_name "
    "AND relnamespace = ("
    "SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = o.schema_name) "
    "OFFSET 0)";

/// Returns the tables configured by name, in order, then the pattern-matched ones sorted by name.
std::vector<QualifiedName> take_outbox_tables(const QueryResult& rows);

}  // namespace outrider
