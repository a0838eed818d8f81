// CatalogState: what the last good look at the catalog leaves for the next one to compare with.
//
// It is stored with the position, so that a change made while no relay ran is judged like any
// other. Pure. Text that cannot be read gives no checkpoint, which the caller treats with
// suspicion.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "outrider/base/lsn.h"
#include "postgres/cleanup/coverage.h"

namespace outrider {

/// The first letter of a trace; a number follows.
enum class TraceKind : char {
  table = 't',          ///< The OID of an outbox table.
  unrelayed = 'u',      ///< The same, for a pattern's match whose rows bypass the stream.
  children = 'i',       ///< The same, if it has inheritance children.
  children_gone = 'e',  ///< The same, if it had some and has none now. ANALYZE erases this.
  rewrite = 'r',        ///< A transaction that rewrote a table, as SET LOGGED does.
  file = 'f',           ///< The new file of a table without TOAST, where TRUNCATE looks the same.
  schema = 's',         ///< The transaction that last altered a schema (wal2json).
  late_child = 'c',     ///< A transaction that published a child after its creation (pgoutput).
  attached = 'a',       ///< A recent transaction that made an existing table a partition or child.
  loaded = 'l',         ///< The same, at first sight, unless that table is still empty.
  trigger = 'g',        ///< The transaction that last altered the event trigger.
  rule = 'n',           ///< A digest of the names and patterns of the outbox tables.
};

using Traces = std::set<std::string>;

inline std::string trace_of(TraceKind kind, const std::string& number) {
  return static_cast<char>(kind) + number;
}
/// From a comma-separated list; no item is empty.
Traces parse_traces(std::string_view text);
/// Whether `traces` has one of this kind that `other` lacks.
bool has_trace(const Traces& traces, TraceKind kind, const Traces& other = {});

struct CatalogCheckpoint {
  Traces traces;
  Lsn recorded_since;    ///< The event trigger has missed no DDL since; invalid: not so.
  std::string bookmark;  ///< How far its log was read. Only the server interprets it.
  /// Where all this was seen, and the oldest running transaction then: the lower bound of a gap
  /// found after a restart, when the slot may already have passed it.
  Lsn lsn;
  std::uint32_t xid = 0;

  bool operator==(const CatalogCheckpoint&) const = default;
};

struct CatalogState {
  std::string identity;  ///< identity_of() the last good look; empty: there was none.
  std::optional<CatalogCheckpoint> checkpoint;
  Coverage coverage;

  /// Empty without an identity.
  std::string encode() const;
  static CatalogState decode(std::string_view text);
  /// Whether the two differ at most in where the catalog was looked at.
  bool renews(CatalogState before) const;
  /// Whether the rows of the table with this OID reached the stream at that look.
  bool relays(const std::string& oid) const;

  bool operator==(const CatalogState&) const = default;
};

}  // namespace outrider
