// The tables that a TableRule selects in a database, as SQL.
//
// A pattern selects ordinary and partitioned tables. Partitions and inheritance children of an
// outbox table are its members, not outboxes of their own, whatever their names. The statements
// read catalogs only and lock no table. Pure. Works on PostgreSQL 12 and later.
#pragma once

#include <string>
#include <vector>

#include "outrider/model/change.h"
#include "outrider/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// A SELECT of `schema_name` and `table_name` (type name), `listed` and `number`. The listed tables
/// are there whether they exist or not, numbered in order; the matches all have the next number.
std::string outbox_tables_sql(const TableRule& rule);

/// A FROM item for the pg_class row of such a row `o`, which it finds by index.
inline constexpr char kClassOfOutboxTableSql[] =
    "LATERAL (SELECT * FROM pg_catalog.pg_class WHERE relname = o.table_name AND relnamespace = "
    "(SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = o.schema_name) OFFSET 0)";

/// The listed tables in order, then the matches by name.
std::vector<QualifiedName> take_outbox_tables(const QueryResult& rows);

}  // namespace outrider
