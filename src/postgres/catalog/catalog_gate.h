// CatalogGate delays each streamed transaction until the system catalog has been checked in a
// snapshot that includes that transaction.
//
// Any transaction may contain DDL that makes wal2json's table filter too narrow, or adds a table to
// the outbox. A cheap prepared query, the probe, returns its snapshot and a digest of the catalog;
// only a changed digest needs a full check. Every transaction visible in the snapshot may then
// pass, so one probe serves a whole backlog. The gate does no I/O: StreamWatch sends the SQL.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"

namespace outrider {

/// A parsed pg_current_snapshot(), with its transaction ids truncated to 32 bits.
struct XidSnapshot {
  std::uint32_t xmax = 0;
  std::vector<std::uint32_t> running;

  static std::optional<XidSnapshot> parse(std::string_view text);
  bool sees(std::uint32_t xid) const;
};

class CatalogGate {
 public:
  /// The catalog is queried at most once per `pause` while a transaction with outbox events is
  /// blocked on that query, and once per `long_pause` otherwise.
  CatalogGate(std::chrono::microseconds pause, std::chrono::microseconds long_pause)
      : pause_(pause), long_pause_(long_pause) {}

  /// Blocks all transactions until the next full catalog check.
  void reset() { check_ = {}; }
  /// Forgets the prepared statement, which was lost with the connection.
  void connection_lost() { prepared_.clear(); }

  /// Returns true if transaction `xid` was visible to the last catalog check. If it was not,
  /// schedules catalog queries until it is.
  bool admits(std::uint32_t xid, MonoTime now);
  /// Returns true if `xid`, a transaction without events, was visible to the last catalog check. If
  /// it was not, schedules a catalog query after `long_pause`.
  bool admits_later(std::uint32_t xid);
  bool sees(std::uint32_t xid) const { return check_.seen && check_.seen->sees(xid); }
  bool has_looked() const { return check_.seen.has_value(); }
  /// Returns when the blocked transaction began to wait for a catalog check, or nullopt if none is
  /// blocked.
  std::optional<MonoTime> waiting_since() const;

  /// Returns when the catalog should next be queried for changes, or nullopt if there is no need.
  std::optional<MonoTime> deadline() const;
  /// Records that a full catalog check has started, which postpones the next query for changes.
  void looking(MonoTime now) { asked_ = now; }
  /// Returns SQL that executes `probe`, the query that detects catalog changes, and prepares it
  /// first if necessary. Nothing is prepared in a pooler's session. Requires an earlier full
  /// catalog check.
  std::string ask(const std::string& probe, MonoTime now, bool is_pooled = false);
  bool is_unchanged(const std::string& digest) const {
    return has_looked() && digest == check_.digest;
  }
  /// Unblocks all transactions visible in `snapshot`. Called after a full catalog check, or when
  /// the catalog's digest is found unchanged.
  void checked(const std::string& snapshot, const std::string& digest);

 private:
  struct Check {
    std::string snapshot;
    std::string digest;
    std::optional<XidSnapshot> seen;
    std::optional<std::uint32_t> waiting;
    std::optional<std::uint32_t> wanted;
  };

  std::chrono::microseconds pause_;
  std::chrono::microseconds long_pause_;
  std::string prepared_;
  Check check_;
  MonoTime waiting_since_{};
  MonoTime asked_{};
};

}  // namespace outrider
