// The words in which changes of the catalog, and the doubts about their tables, reach the operator.
// Nothing here does I/O but through the NoteSink.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "base/result.h"
#include "postgres/catalog/table_doubt.h"
#include "postgres/client/notes.h"

namespace outrider {

inline constexpr std::size_t kFindingsShown = 10;

struct CatalogReport {
  enum class Kind : std::uint8_t {
    nothing,
    repeat,   ///< The event trigger's log, or more facts of some tables, have to be read first.
    changed,  ///< No row was missed.
    doubt,    ///< Nobody can tell whether a row was missed.
    drift,    ///< Rows are or will be missing, and the relay stops.
  };
  Kind kind = Kind::nothing;
  std::string what = {};  ///< What was found.
  std::string rows = {};  ///< Which rows may be missing, with the bounds.
  std::string hint = {};  ///< How to put it back and how to send the rows again.
};

/// Names the first few findings.
std::string findings_text(const Findings& findings);

CatalogReport report_on(CatalogReport::Kind kind, std::span<const TableDoubt> doubts);

/// Warns of the doubts, in as many messages as it takes to name every table.
void tell_doubts(std::span<const TableDoubt> doubts, const NoteSink& note);

/// Logs a harmless change. Errors: `fatal` for drift.
Result<> tell_report(const CatalogReport& report, const NoteSink& note);

}  // namespace outrider
