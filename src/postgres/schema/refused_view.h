// The view of a polled table's dead rows, as sql/outbox_table.sql defines it.
//
// A view of that name is never replaced: somebody may have changed it, or may update through the
// plain one of an earlier release. Pure.
#pragma once

#include <string>

#include "postgres/schema/init_sql.h"

namespace outrider {

/// `waits` is the condition that the row `o` is not sent yet.
InitStatement refused_view_statement(const QualifiedName& table, const std::string& waits);

/// Returns a query for the view's `relname`, which may be the one that an earlier release gave it.
std::string refused_view_present_sql(const QualifiedName& table);

/// Drops the view and its functions, if they exist.
std::string drop_refused_view_sql(const QualifiedName& table);

}  // namespace outrider
