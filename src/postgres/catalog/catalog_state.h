// CatalogState holds what the last successful check of the system catalog found. The next check
// compares against it to detect DDL.
//
// It is stored in the checkpoint, so that changes made while no relay ran are detected too. If the
// stored text cannot be parsed, the state has no CatalogCheckpoint, and the caller treats the
// catalog as unverified. Nothing here does I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/lsn.h"

namespace outrider {

/// The kinds of trace. A trace is one fact read from the catalog, encoded as the character of its
/// kind followed by a number, such as "t16384" for an outbox table's OID.
enum class TraceKind : char {
  table = 't',  ///< The OID of an outbox table.
  /// The OID of a table that matches an outbox.tables pattern, but whose rows are not replicated.
  unrelayed = 'u',
  children = 'i',  ///< The OID of an outbox table with inheritance children.
  /// The OID of an outbox table that had inheritance children but has none left. The catalog shows
  /// this only until the next ANALYZE.
  children_gone = 'e',
  /// The OID of an outbox table with partitions or children, a dot, and a digest of their OIDs.
  members = 'p',
  /// The slot may have rows from partitions of a table that was gone before a relay saw them.
  members_unseen = 'q',
  rewrite = 'r',  ///< A transaction that rewrote a table, as SET LOGGED does.
  /// The data file of an outbox table that has no TOAST table. A new file counts as a possible
  /// rewrite, because for such a table the catalog cannot tell a rewrite from a TRUNCATE.
  file = 'f',
  /// The xid that last altered, and so may have renamed, an outbox table's schema (wal2json only).
  schema = 's',
  /// A transaction that added an already existing child table to the publication (pgoutput only).
  late_child = 'c',
  /// A recent xid that attached an existing table to an outbox table, as a partition or child.
  attached = 'a',
  /// A newly seen xid that attached an existing table to an outbox table. The rows that the table
  /// already held may never be relayed.
  loaded = 'l',
  trigger = 'g',  ///< The xid that last altered Outrider's event trigger, which logs DDL.
  rule = 'n',     ///< A digest of the names and patterns of the outbox tables.
  /// A number that changes when the primary restarts, recovers from a crash or is another server.
  server_run = 'w',
  /// A data file that is not its table's first, as after a TRUNCATE or any rewrite.
  later_file = 'v',
  membership = 'b',  ///< The OID of the publication's entry for a pattern's match, or its schema.
};

using Traces = std::set<std::string>;

inline std::string trace_of(TraceKind kind, const std::string& number) {
  return static_cast<char>(kind) + number;
}
/// Parses a comma-separated list. The result has no empty items.
Traces parse_traces(std::string_view text);
/// Returns whether `traces` holds a catalog fact of this kind that `other` lacks.
bool has_trace(const Traces& traces, TraceKind kind, const Traces& other = {});

struct CatalogCheckpoint {
  Traces traces;
  /// The LSN since which Outrider's event trigger has logged DDL without a gap; invalid if none.
  Lsn recorded_since;
  /// How far the relay has read the DDL log that its event trigger writes. The text is opaque to
  /// the relay, which only passes it back in SQL.
  std::string bookmark;
  /// The WAL position and the oldest running xid at this catalog check. If a restarted relay finds
  /// that later DDL hid rows from it, the gap starts here, even if the slot has advanced since.
  Lsn lsn;
  std::uint32_t xid = 0;
  std::int64_t time_ms = 0;  ///< The server's clock at `lsn`; zero if it is unknown.
  /// The slot was confirmed past everything that was committed before this time; zero if unknown.
  std::int64_t confirmed_ms = 0;

  bool operator==(const CatalogCheckpoint&) const = default;
};

struct CatalogState {
  /// A digest of the catalog entries that decide which rows are sent, as of the last successful
  /// check; empty if there was none.
  std::string identity;
  std::optional<CatalogCheckpoint> checkpoint;
  std::string gaps = {};       ///< GapBook::encode().
  std::string slot_kind = {};  ///< See LostSlot, as for the note.
  std::string slot_note = {};
  std::string owner = {};  ///< SlotOwnership::text().
  /// Earlier transactions had ended when `repair` replaced the slot; zero if that is not known. It
  /// lasts as long as the note.
  std::uint32_t slot_xmin = 0;

  /// Serialises the state as a JSON object for the checkpoint. The text is empty until a catalog
  /// check has succeeded, a gap was opened or something is known of the slot.
  std::string encode() const;
  static CatalogState decode(std::string_view text);
  /// Returns true if this state equals `before`, ignoring when each catalog check ran.
  bool renews(CatalogState before) const;
  /// Whether the rows of the table with this OID reached the stream at the last check.
  bool relays(const std::string& oid) const;

  bool operator==(const CatalogState&) const = default;
};

}  // namespace outrider
