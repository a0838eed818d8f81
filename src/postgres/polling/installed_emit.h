// Tells whether the installed outrider.emit() deletes its rows at once, which polling cannot bear.
//
// The relay, `init` and doctor share it. Pure.
#pragma once

#include <string>

#include "base/result.h"
#include "core/model/change.h"

namespace outrider {

/// The settings are the first line of a function, which a migration tool may have indented.
/// Functions of 0.4.0 and earlier have none.
inline constexpr char kFromEmitFunctions[] = R"(FROM pg_catalog.pg_proc,
  pg_catalog.ltrim(prosrc, ' ' || pg_catalog.chr(9) || pg_catalog.chr(10) || pg_catalog.chr(13)) b,
  CAST(pg_catalog.substring(pg_catalog.split_part(b, pg_catalog.chr(10), 1), '^-- settings. (.*)')
       AS pg_catalog.jsonb) settings
WHERE proname IN ('emit', 'emit_bytes')
  AND pronamespace = pg_catalog.to_regnamespace('outrider'))";

inline constexpr char kKeepRowsHint[] = "run outrider init --with emit --keep-rows --apply";

/// Returns a query with a row if the installed functions delete their rows from this table at once.
std::string emit_deletes_from_sql(const QualifiedName& table);
Error polling_misses_emitted_rows();

}  // namespace outrider
