// CatalogFacts: one look at what decides whether an outbox row reaches the stream.
//
// One SELECT, cheap and without a lock on any table but the catalogue's own (the functions and
// views that open relations are avoided), gives one row for each outbox table. It reads the WAL's
// end before the catalogue, so that whatever the look does not see was committed after that
// position, and before anything that follows it. Pure, no state. Works on PostgreSQL 14 to 19, on a
// standby too.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/lsn.h"
#include "base/xid.h"
#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/catalog/catalog_state.h"
#include "postgres/client/query_result.h"

namespace outrider {

struct CatalogPublication {
  std::string oid;  ///< Empty: there is none.
  std::uint32_t xmin = 0;
  std::int64_t command = 0;  ///< The cmin: how many commands of that transaction had written.
  bool all_tables = false;
  bool publishes_insert = false;
  bool via_root = false;
};

/// An outbox table itself, one of its partitions or one of its inheritance children.
struct CatalogMember {
  std::uint32_t oid = 0;
  QualifiedName name;
  std::int64_t entry = 0;  ///< The last one of the event trigger's log that lists it.
  /// The log has it as the outbox table itself for rows from the first position up to the second.
  std::pair<Lsn, Lsn> as_root = {};
};

/// The event trigger's record that rows written after `lsn` may have bypassed the stream.
struct RecordedGap {
  std::string kind;  ///< unlogged, unpublished, filtered or joined.
  std::string what;
  std::string column;  ///< Only this column was left out; empty: whole rows.
  Lsn lsn;
  std::uint32_t xid = 0;  ///< The oldest transaction that was running then.
};

struct CatalogTable {
  QualifiedName name;  ///< As listed or matched.
  std::string oid;     ///< Empty: no table has that name.
  std::string owner;   ///< And who may use its row type: changes that touch type_xmin.
  char kind = 'r';
  char persistence = 'p';
  bool is_partition = false;
  std::uint32_t type_xmin = 0;    ///< Who last created, renamed, moved or gave away the table.
  std::int64_t type_command = 0;  ///< Its last command that wrote the type or an index.
  /// One command wrote the type and an index or the TOAST table, as OWNER TO does and RENAME not.
  bool written_with_indexes = false;
  std::uint32_t created_xmin = 0;
  std::uint32_t schema_xmin = 0;  ///< Who put the table into its schema.
  std::string member_oid;         ///< In pg_publication_rel; empty: not a member by itself.
  std::uint32_t member_xmin = 0;
  std::int64_t member_command = 0;
  std::string schema_member_oid;  ///< In pg_publication_namespace (15 and later).
  std::uint32_t schema_member_xmin = 0;
  bool has_filter = false;
  std::string column_list;  ///< Empty: all columns.
  std::string leaves;       ///< Number of partitions and a digest of their OIDs.
  std::string bad_leaf;     ///< A partition whose rows are not in the WAL.
  /// The present name of the table that had this name at the last look; empty: it is gone.
  QualifiedName moved_to;
  std::string bad_child;         ///< An inheritance child that the publication lacks or filters.
  bool schema_is_newer = false;  ///< The schema was altered after the table was created.
  std::string columns;           ///< Of a pattern's match, as JSON: [[name, type], …].
  Traces traces;
  std::vector<std::string> attached;  ///< The OIDs of the members with a trace of kind `loaded`.
  std::vector<CatalogMember> members;
  std::vector<CatalogMember> past_members;  ///< Recorded in what the slot may still decode.
  std::vector<RecordedGap> gaps;            ///< Recorded after the question's bookmark.
  bool has_new_entries = false;             ///< In the event trigger's log, likewise.
  std::string excepted;  ///< A member that a publication of all tables leaves out (19 and later).
  /// The OIDs of the members that may ever have had a row. Only asked of a suspect.
  std::optional<std::vector<std::string>> written_members;
  /// The transaction that created the table ran only DDL until the stream covered it. Likewise.
  bool joined_before_inserts = false;
};

/// Whether the event trigger's log can be read.
enum class TriggerLog : std::uint8_t { none, current };

struct CatalogFacts {
  std::string snapshot;  ///< Of the look.
  std::string digest;    ///< What catalog_probe() gives until something changes.
  TriggerLog log = TriggerLog::none;
  Lsn lsn;                       ///< End of the WAL, read before the catalogue.
  std::int64_t time_ms = 0;      ///< The server's clock, not after `lsn`.
  std::uint32_t oldest_xid = 0;  ///< All transactions before it had ended.
  std::uint32_t next_xid = 0;    ///< None from it on had begun.
  std::int64_t now_ms = 0;       ///< The server's clock when it answered.
  std::string server_run;  ///< See TraceKind::server_run. Empty if not asked, and on a standby.
  /// Nobody was changing any of these rows: a change not seen here was committed after `lsn`.
  bool settled = true;
  /// Whatever outdates wal2json's list of the outbox tables, and was committed before `lsn`, is
  /// seen here. False unless the question asks for marks.
  bool vouches_for_filter = false;
  CatalogPublication publication;
  std::vector<CatalogTable> tables;   ///< Those that are listed by name.
  std::vector<CatalogTable> matches;  ///< Of patterns, with those that the log says were once.
  std::optional<std::uint32_t> slot_catalog_xmin;  ///< Only if asked for.
  Lsn slot_restart_lsn;
  bool other_slots = false;      ///< A new slot starts with the oldest catalog_xmin of these.
  CatalogCheckpoint checkpoint;  ///< Without a bookmark if nothing new was recorded.
};

struct CatalogQuestion {
  const TableRule& rule;
  const std::optional<CatalogCheckpoint>& checkpoint;  ///< Of the last good look.
  std::string publication;
  std::string slot;
  Lsn flushed;  ///< Where the log is read from if there is no checkpoint.
  TriggerLog log = TriggerLog::none;
  int version_num = 0;
  bool wal2json = false;
  bool resume_log = false;  ///< Start the log again if it is out of date.
  bool asks_for_slot = false;
  bool asks_for_server_run = false;
  bool asks_for_marks = false;  ///< Only for a rule without patterns.
  std::vector<std::string> known_oids = {};  ///< As many as the rule lists tables, or none.
  std::vector<std::string> suspects = {};    ///< The OIDs of the tables in doubt.

  bool is_recorded() const { return checkpoint && checkpoint->recorded_since.is_valid(); }
  /// The log alone tells whether anything has changed.
  bool trusts_log() const { return log == TriggerLog::current && is_recorded(); }
};

/// Set on a partition by the clean-up, in the transaction that creates and attaches it.
inline constexpr char kAttachedEmptyComment[] = "created by outrider";

/// Parses CatalogTable::columns.
std::vector<Column> parse_columns(std::string_view json);

/// `after_commit` has the statements that begin each further transaction within the text.
std::string catalog_statement(const CatalogQuestion& question, std::string_view after_commit = {});
CatalogFacts take_catalog(const QueryResult& rows);

/// A cheaper statement for `lsn`, `oldest_xid`, `snapshot` and `digest`. It refers to an outer
/// column `since`: the snapshot of the last look, or of a probe that found the same digest.
std::string catalog_probe(const CatalogQuestion& question);
/// Fills these four fields, `time_ms` and `vouches_for_filter`.
CatalogFacts take_probe(const QueryResult& rows);

}  // namespace outrider
