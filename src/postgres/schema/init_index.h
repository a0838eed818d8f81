// How `outrider init` names an index, and builds it without blocking the table's writers.
//
// An index that has the wanted name but does not serve is left alone, and the new one gets a number
// after its name. Only the invalid remains of a failed build are dropped. build_index() blocks for
// as long as the build takes, and its errors are those of the session; the rest is pure.
#pragma once

#include <string>

#include "postgres/client/sql_session.h"
#include "postgres/schema/init_sql.h"
#include "postgres/table/long_names.h"

namespace outrider {

/// Returns a query with a row for each index `i` of the table whose name is in the array `names`.
std::string named_index_sql(const QualifiedName& table, const std::string& names);

/// For a table that init creates, or cannot look at. `definition` is an SQL expression for the part
/// of CREATE INDEX behind the table's name.
InitStatement index_of_new_table(const QualifiedName& table, const DerivedName& name,
                                 const std::string& definition);

/// Here `definition` is that part itself. `present` is a query with a row if some index serves.
/// The statement's `index_steps` build concurrently, and its `sql` is for a migration: that indexes
/// only an empty table.
InitStatement index_of_existing_table(const QualifiedName& table, const DerivedName& name,
                                      const std::string& definition, const std::string& present);

/// Returns the steps of index_of_existing_table() as lines for psql.
std::string index_psql_text(const InitStatement& statement);

/// Runs those steps, outside any transaction.
Result<> build_index(SqlSession& session, const InitStatement& statement);

}  // namespace outrider
