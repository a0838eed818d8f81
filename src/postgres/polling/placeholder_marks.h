// Finds rows whose mark is a placeholder for "not yet", such as the year 1 of an unset time in Go.
//
// No poll selects such a row, and only the user knows whether it waits or was sent. No index finds
// it either, so each query reads a bounded part of the table.
#pragma once

#include <cstdint>
#include <string>

#include "postgres/client/sql_session.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// Whether the table's mark can hold a placeholder that the configuration does not explain.
bool may_have_placeholders(const PolledTable& table);

// These queries give one such mark, or no row.
std::string placeholder_at_ends_sql(const PolledTable& table, std::int64_t pages);
std::string placeholder_in_pages_sql(const PolledTable& table, std::int64_t first,
                                     std::int64_t end);

/// Fails if the answer to one of them has a row.
Result<> check_no_placeholder(const PolledTable& table, const QueryResult& rows);
/// Searches the first million rows, and blocks for a few seconds at most.
Result<> search_for_placeholder(SqlSession& session, const PolledTable& table);

}  // namespace outrider
