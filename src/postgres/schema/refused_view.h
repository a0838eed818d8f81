// The view of a polled table's dead rows, as sql/outbox_table.sql defines it.
//
// Releases up to 0.4.0 made a plain view, which keeps every column from being altered. That one is
// replaced, with its columns, owner and grants, unless somebody has changed it or built on it.
// Pure.
#pragma once

#include <string>

#include "postgres/schema/init_sql.h"

namespace outrider {

/// `waits` is the condition that the row `o` is not sent yet.
InitStatement refused_view_statement(const QualifiedName& table, const std::string& waits);

/// Drops the view and its functions, if they exist.
std::string drop_refused_view_sql(const QualifiedName& table);

}  // namespace outrider
