// What a look at the catalogue means for the rows: the rules of drift.
//
// find_drift() compares a look with the last good one, find_flaws() judges one by itself, and
// find_remade() tells what a relay without memory can still see from the numbers of the
// transactions that wrote the catalogue's rows. Pure. The rules that PostgreSQL's manual does not
// state were provoked on a server; the reasons are in docs/internals/design/catalog.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/model/change.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

struct CatalogFinding {
  enum class Weight : std::uint8_t {
    harmless,  ///< No row was missed.
    gap,       ///< Rows may have been missed: open a gap, and go on.
    drift,     ///< Rows or columns are still hidden: stop.
  };
  /// What the catalog shows. For faint, trace and window is_ruled_out() may end the doubt.
  enum class Evidence : std::uint8_t {
    faint,      ///< An ordinary migration, which hid rows only if it also wrote some.
    trace,      ///< Probably harmless, but it may cover a change that hid rows.
    window,     ///< There was a time in which rows were hidden, if any were written.
    elsewhere,  ///< Hidden rows would be in another table.
    certain,    ///< It is still in force, or it left out a column.
  };
  Weight weight = Weight::drift;
  std::string what;
  std::string repair = {};                 ///< SQL or words that put it back; empty: nothing to do.
  std::vector<QualifiedName> tables = {};  ///< Whose rows; empty: of all outbox tables.
  Evidence evidence = Evidence::certain;
  bool older_rows = false;                ///< Rows of any age, which no range of xids selects.
  std::vector<std::string> members = {};  ///< The OIDs of partitions or children; empty: all rows.
  /// What a flaw means for a table that a pattern matches, which does not stop the relay.
  const char* effect = "its rows are not relayed";
};

using Findings = std::vector<CatalogFinding>;

inline void append(Findings& all, const Findings& more) {
  all.insert(all.end(), more.begin(), more.end());
}

struct CatalogRules {
  Plugin plugin = Plugin::pgoutput;
  std::string publication;
  bool allow_row_filter = false;
};

/// A change that may have hidden rows of one table, and is over.
CatalogFinding doubt_about(const CatalogTable& table, CatalogFinding::Evidence evidence,
                           std::string what);

/// Why the rows of this table do not reach the stream now.
std::optional<CatalogFinding> find_flaw(const CatalogFacts& seen, const CatalogTable& table,
                                        const CatalogRules& rules);
Findings find_flaws(const CatalogFacts& seen, const CatalogRules& rules);

Findings find_drift(const CatalogFacts& good, const CatalogFacts& seen, const CatalogRules& rules);

/// In a few letters: the same as long as nobody has touched what decides whether rows are sent, and
/// other after any change, also one that was undone.
std::string identity_of(const CatalogFacts& seen);

/// Made or changed by a transaction whose effect the slot has still to decode. Needs the slot's
/// catalog_xmin. `inherited`: that may be older than the slot, so what merely looks like the
/// initial setup does not count.
Findings find_remade(const CatalogFacts& seen, const CatalogRules& rules, bool inherited);

/// What new traces mean where the event trigger has no record. Without `before`, those count that
/// the slot has still to pass; `inherited` is as above.
Findings find_doubts(const std::optional<CatalogCheckpoint>& before, const CatalogFacts& seen,
                     const CatalogRules& rules, bool inherited);

}  // namespace outrider
