// What Debezium's connector makes of a column's SQL default.
//
// It reads literals and evaluates nothing: a function's result is taken for a zero of the type
// (now() for 1970), and other expressions for no default. Pure. Errors: none.
#pragma once

#include <string_view>

#include "formats/debezium/column_kind.h"

namespace outrider {

/// Null: no default. `expression` as pg_get_expr prints it.
ConnectValue default_of(const ColumnKind& kind, const TypeFacts& type, std::string_view expression,
                        const ColumnSettings& settings);

}  // namespace outrider
