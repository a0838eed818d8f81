// RowIdentity: what names one row of an outbox table, for the snapshot, `republish` and `verify`.
//
// Where one unique index covers the whole table, its key does. No index covers inheritance
// children, or partitions that each have their own: then the identity is the key and the OID of the
// member that holds the row. A member without an index may even hold twins, rows of one identity.
// Their place orders them, but only within one snapshot. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "postgres/snapshot/table_pages.h"

namespace outrider {

/// A subquery of at most one row about pg_class row `c`: `columns`, the names of the key's columns,
/// and `covers_all`, whether it is unique across the table's members.
std::string row_key_sql();

/// The columns of the identity, in SQL.
std::vector<std::string> identity_columns(const PagedTable& table);

// Of one row of a page. A cursor is the row's identity, followed by its place if a twin comes next.

SnapshotKey key_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey identity_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey cursor_of(const PagedTable& table, const QueryResult& page, std::size_t row);
/// The name of the row's member in SQL syntax. Only where the table has `shared_keys`.
std::string member_name_of(const PagedTable& table, const QueryResult& page, std::size_t row);

/// The columns that order the rows, in SQL. A cursor has values for the first of them.
std::vector<std::string> order_columns(const PagedTable& table);

/// The conditions for the rows behind a cursor, and for those whose identity is not behind it.
std::string behind_sql(const PagedTable& table, const SnapshotKey& cursor);
std::string up_to_identity_sql(const PagedTable& table, const SnapshotKey& cursor);

bool is_among_twins(const PagedTable& table, const SnapshotKey& cursor);
/// The cursor for another snapshot, in which twins may have moved: it stands before all of them.
SnapshotKey cursor_for_new_snapshot(const PagedTable& table, SnapshotKey cursor);

}  // namespace outrider
