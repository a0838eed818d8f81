// RowIdentity identifies one row of an outbox table, for the snapshot, `republish` and `verify`.
//
// If one unique index covers the whole table, the identity is its key. For inheritance children, or
// partitions with separate indexes, it is the key plus the OID of the member that holds the row. A
// member without an index may hold twins: rows with the same identity. Their ctid orders them, but
// only within one snapshot. Pure functions.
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

// These read one row of a page. A cursor is the row's identity, plus its ctid if a twin follows.

SnapshotKey key_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey identity_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey cursor_of(const PagedTable& table, const QueryResult& page, std::size_t row);
/// The SQL name of the member that holds the row. Requires a table with `shared_keys`.
std::string member_name_of(const PagedTable& table, const QueryResult& page, std::size_t row);

/// The SQL columns that order the rows. A cursor has values for a prefix of them.
std::vector<std::string> order_columns(const PagedTable& table);

/// The conditions for the rows after a cursor, and for those up to and including its identity.
std::string behind_sql(const PagedTable& table, const SnapshotKey& cursor);
std::string up_to_identity_sql(const PagedTable& table, const SnapshotKey& cursor);

bool is_among_twins(const PagedTable& table, const SnapshotKey& cursor);
/// Moves a cursor back before all its twins, whose ctids may differ in a new snapshot.
SnapshotKey cursor_for_new_snapshot(const PagedTable& table, SnapshotKey cursor);

}  // namespace outrider
