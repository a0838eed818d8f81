// The rule by which a pipeline sends the column `headers` of init's own table without being told.
//
// Another table's column of that name may hold what its consumers must not see, so it needs
// outbox.columns.headers. sql/emit.sql recognises the table in the same way. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "config/config.h"
#include "core/model/change.h"

namespace outrider {

inline constexpr char kHeadersColumn[] = "headers";

/// True unless outbox.columns.headers is written, or another option takes from that column.
bool leaves_headers_to_default(const OutboxConfig& outbox, const RouteConfig& route);

/// Finds the jsonb column `headers`, if the table also has the columns that `init` always adds.
std::optional<std::size_t> find_own_headers_column(std::span<const Column> columns);

}  // namespace outrider
