// SQL that puts the tables which match a pattern of outbox.tables into a publication.
//
// The server resolves the patterns when it runs the statements, so they can be printed without a
// database and stay right while tenants come and go. Pure. Works on PostgreSQL 14 and later.
#pragma once

#include <string>

#include "core/route/table_rule.h"

namespace outrider {

/// Returns a SELECT of the `oid` of each pattern-matched table and inheritance child. It locks no
/// table.
std::string matching_members_sql(const TableRule& rule);

/// Returns an SQL condition that is true if `publication` does not include a table. The enclosing
/// query must supply the pg_publication row as `p` and the table's pg_class row as `c`.
std::string lacks_table_sql(const std::string& publication);

/// Returns a SELECT of the `oid` of each pattern-matched table or child that the publication lacks.
/// Unlogged tables are omitted, since they cannot be published.
std::string unpublished_matches_sql(const TableRule& rule, const std::string& publication);

/// Returns a PL/pgSQL block that runs the query `list`, which yields object names as one string,
/// and executes `before || names || after` if there are any. The block retries if one of the
/// objects is dropped meanwhile.
std::string run_on_present_plpgsql(const std::string& before, const std::string& list,
                                   const std::string& after);

/// Returns a PL/pgSQL block that adds the missing pattern-matched tables to the publication.
std::string publish_matches_plpgsql(const TableRule& rule, const std::string& publication);

}  // namespace outrider
