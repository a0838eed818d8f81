// WalOnlyWatch finds out whether rows are deleted at once, and what protects the slot then.
//
// It adds columns to SlotWatch's query, which read statistics and lock no table. A row that is
// deleted by its own transaction never counts as live there. Thread: loop. Limits: it looks at the
// first kTablesMax outbox tables. Doctor uses the same words, and the same count of standbys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "postgres/client/query_result.h"

namespace outrider {

class CatalogWatch;

/// Counts physical slots, and the WAL senders of standbys without one. Every role may run it.
/// pg_conflict_detection is a slot of PostgreSQL 19 itself.
inline constexpr char kStandbyCountSql[] =
    R"((SELECT pg_catalog.count(*)
 FROM pg_catalog.pg_replication_slots
 WHERE slot_type = 'physical' AND slot_name <> 'pg_conflict_detection') +
  (SELECT pg_catalog.count(*)
   FROM pg_catalog.pg_stat_replication r
   JOIN pg_catalog.pg_stat_activity a USING (pid)
   WHERE a.datid IS NULL
     AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE active_pid = r.pid)))";

/// What stands between a pipeline's events and their loss, if no row keeps them.
struct WalOnlyRisk {
  bool has_messages = false;
  std::string deleting_table;  ///< One whose rows are deleted at once; or empty.
  bool is_failover_slot = false;
  bool is_under_patroni = false;
  bool has_standby = false;
  std::int64_t keep_mb = -1;  ///< max_slot_wal_keep_size.

  bool applies() const { return has_messages || !deleting_table.empty(); }
  bool is_unprotected() const { return has_standby && !is_failover_slot && !is_under_patroni; }
  std::string words() const;
};

class WalOnlyWatch {
 public:
  static constexpr std::size_t kTablesMax = 16;
  /// In one interval a purge may happen to delete as many rows as were inserted.
  static constexpr int kIntervalsNeeded = 3;

  explicit WalOnlyWatch(const CatalogWatch& catalog) : catalog_(catalog) {}

  /// Each column follows a comma.
  std::string ask();
  void take(const QueryResult& rows);

  /// The caller adds what the configuration and the preflight know.
  const WalOnlyRisk& risk() const { return risk_; }

 private:
  struct Table {
    std::string name;
    std::int64_t inserted = 0;
    std::int64_t deleted = 0;
    std::int64_t live = 0;
    int intervals = 0;  ///< In a row, in which all inserted rows were deleted.
  };

  const CatalogWatch& catalog_;
  std::map<std::string, Table> tables_;  ///< By OID.
  WalOnlyRisk risk_;
};

}  // namespace outrider
