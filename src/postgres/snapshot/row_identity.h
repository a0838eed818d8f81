// RowIdentity identifies one row of an outbox table, for the snapshot, `republish` and `verify`.
//
// If one unique index covers the whole table, a row's identity is its key. For inheritance
// children, or partitions with separate indexes, it is the key plus the OID of the child or
// partition that holds the row. A child or partition without a unique index may hold rows with the
// same identity ("twins"). Their ctid orders them, but only within one snapshot. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "postgres/snapshot/table_pages.h"

namespace outrider {

/// Returns the SQL names of the columns that identify a row.
std::vector<std::string> identity_columns(const PagedTable& table);

// These return a result row's key, its identity (the key, plus the table OID if keys can repeat)
// and its pagination cursor (the identity, plus the ctid if the next row has the same identity).

SnapshotKey key_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey identity_of(const PagedTable& table, const QueryResult& page, std::size_t row);
SnapshotKey cursor_of(const PagedTable& table, const QueryResult& page, std::size_t row);
/// Returns the SQL name of the partition or child that holds the row. Requires `table.shared_keys`
/// (no unique index covers all partitions or children).
std::string member_name_of(const PagedTable& table, const QueryResult& page, std::size_t row);

/// Returns the ORDER BY columns for paging. A pagination cursor has values for a prefix of them.
std::vector<std::string> order_columns(const PagedTable& table);

/// These return SQL conditions for the rows after a pagination cursor, and for the rows up to and
/// including it, ignoring its ctid.
std::string behind_sql(const PagedTable& table, const SnapshotKey& cursor);
std::string up_to_identity_sql(const PagedTable& table, const SnapshotKey& cursor);

bool is_among_twins(const PagedTable& table, const SnapshotKey& cursor);
/// Moves a pagination cursor that is among rows with a duplicate key back to before them, since the
/// ctids that order those rows may differ in a new snapshot.
SnapshotKey cursor_for_new_snapshot(const PagedTable& table, SnapshotKey cursor);

}  // namespace outrider
