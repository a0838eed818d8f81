// ServerFacts: what the catalogue said, as plain data, and the statements that ask for it.
//
// Each statement is one read-only SELECT that a role without any grant but CONNECT may run on
// PostgreSQL 14 to 18; what differs between the versions is chosen by the version the first one
// returned. Names are qualified with pg_catalog, so that a search_path cannot redirect them. Pure,
// no state. Rules of what the facts mean are in preflight_judge.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/lsn.h"
#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Stands for the invalidation_reason that PostgreSQL 16 does not give.
inline constexpr char kRecoveryConflict[] = "conflict with recovery";

struct SlotFacts {
  std::string plugin;  ///< Empty for a physical slot.
  std::string type;
  std::string database;
  bool temporary = false;
  bool two_phase = false;
  bool active = false;
  int active_pid = 0;
  Lsn confirmed_flush_lsn;
  Lsn server_wal_end;               ///< When the slot was looked at.
  std::string wal_status;           ///< reserved, extended, unreserved, lost.
  std::string invalidation_reason;  ///< From 17 on; 16 says only that it conflicts.
  bool synced = false;              ///< Copied from a primary (17 and later).
  bool failover = false;            ///< To be copied to standbys (17 and later).

  bool is_invalidated() const { return wal_status == "lost" || !invalidation_reason.empty(); }
};

struct PublicationFacts {
  bool all_tables = false;
  bool publishes_insert = false;
  bool publishes_update = false;
  bool publishes_delete = false;
  bool publishes_truncate = false;
  bool via_root = false;
};

/// How a publication lists one table.
struct PublishedTable {
  bool has_row_filter = false;
  bool columns_known = false;  ///< From 15 on.
  std::vector<std::string> columns;
};

struct PartitionFacts {
  QualifiedName name;
  char kind = 'r';
  char persistence = 'p';
  std::string oid = {};
};

struct OutboxFacts {
  std::string oid;
  QualifiedName name;
  char kind = 'r';         ///< pg_class.relkind.
  char persistence = 'p';  ///< pg_class.relpersistence.
  bool is_partition = false;
  bool may_alter = false;  ///< Our role is (a member of) the owner.
  std::string owner;
  std::vector<Column> columns;
  std::map<std::string, char> generated;   ///< Generated columns: 's' stored, 'v' virtual.
  std::vector<PartitionFacts> partitions;  ///< Or inheritance children, at any depth.
};

/// Who runs the server, as far as it changes our advice (platform.h).
enum class Platform : std::uint8_t { plain, patroni, rds, cloud_sql, azure };

inline constexpr int kHasFailoverSlots = 170000;
/// The first server version with pg_stat_replication_slots.
inline constexpr int kHasSlotStatistics = 140000;

struct ServerFacts {
  int version_num = 0;
  Platform platform = Platform::plain;
  std::string cluster_name;  ///< Under Patroni, its scope.
  std::string wal_level;
  std::int64_t slots_max = 0;
  std::int64_t slots_used = 0;
  std::int64_t senders_max = 0;
  std::int64_t senders_used = 0;  ///< Without our own.
  bool in_recovery = false;
  std::string database;
  std::string encoding;
  std::string role;
  bool may_replicate = false;
  bool is_superuser = false;
  bool lends_replication = false;  ///< The role rds_replication exists, which gives REPLICATION.
  bool may_create_in_database = false;
  std::string synchronous_standby_names;
  std::optional<std::string> output_plugin_libraries;  ///< Nothing: absent, or hidden from us.
  std::int64_t wal_sender_timeout_ms = 0;
  std::int64_t max_slot_wal_keep_mb = -1;
  std::string idle_slot_timeout;  ///< Empty before 18; "0" when off.
  bool has_event_trigger = false;  ///< In a version that follows patterns, and open to the role.
  /// Its log names every table that matched the patterns in what the slot may still decode.
  bool log_knows_matches = false;
  bool has_emit_message = false;  ///< The helpers of sql/messages.sql are installed.

  std::vector<std::string> spare_slots;    ///< Of take-overs that are unfinished.
  std::vector<std::string> logical_slots;  ///< The permanent ones of this database.
  std::vector<std::string> idle_slots;     ///< Those of them that nobody reads.

  std::optional<SlotFacts> slot;
  std::optional<PublicationFacts> publication;
  /// By OID, of the outbox tables and their inheritance children.
  std::map<std::string, PublishedTable> published;

  TableRule rule;
  std::vector<QualifiedName> wanted;      ///< The listed names in order, then the present matches.
  std::vector<OutboxFacts> tables;        ///< The wanted ones that exist, sorted by name.
  std::vector<QualifiedName> near_names;  ///< For the hint when a listed table is missing.

  /// Null if it is no outbox table, or does not exist.
  const OutboxFacts* find_table(const QualifiedName& name) const;
};

/// Where `outrider take-over` keeps a slot's position while it replaces that slot.
std::string spare_slot_name(const std::string& slot);

std::string server_statement(const std::string& own_application_name);
std::string slot_statement(int version_num, const std::string& slot);
std::string trigger_log_statement(const std::string& slot, const TableRule& rule);
void take_trigger_log(const QueryResult& rows, ServerFacts& facts);
std::string publication_statement(const std::string& publication);
std::string published_tables_statement(int version_num, const std::string& publication,
                                       const std::vector<std::string>& oids);
std::string tables_statement(const TableRule& rule);
std::string near_names_statement(const std::vector<QualifiedName>& missing, std::size_t present);
std::string columns_statement(const std::vector<std::string>& oids);
std::string partitions_statement(const std::vector<std::string>& oids);

void take_server(const QueryResult& rows, ServerFacts& facts);
void take_slot(const QueryResult& rows, ServerFacts& facts);
void take_publication(const QueryResult& rows, ServerFacts& facts);
void take_published_tables(const QueryResult& rows, ServerFacts& facts);
void take_tables(const QueryResult& rows, ServerFacts& facts);
void take_near_names(const QueryResult& rows, ServerFacts& facts);
void take_columns(const QueryResult& rows, ServerFacts& facts);
void take_partitions(const QueryResult& rows, ServerFacts& facts);

}  // namespace outrider
