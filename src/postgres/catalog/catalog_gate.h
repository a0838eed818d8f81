// CatalogGate delays each streamed transaction until the system catalog has been checked in a
// snapshot that includes that transaction.
//
// Any transaction may contain DDL that makes wal2json's table filter too narrow, or adds a table to
// the outbox. A cheap prepared query, the probe, returns its snapshot and a digest of the catalog;
// only a changed digest needs a full check. Every transaction visible in the snapshot may then
// pass, so one probe serves a whole backlog. The gate does no I/O: StreamWatch sends the SQL.
//
// A stream without empty transactions does not name every transaction that the filter has emptied.
// There the gate guards positions: a check counts only if it vouches for all earlier commits.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/lsn.h"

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
  /// How long checks may fail to vouch before the stream should show every transaction instead.
  static constexpr std::chrono::seconds kVouchTimeout{1};

  /// The catalog is queried at most once per `pause` while a transaction with outbox events is
  /// blocked on that query, and once per `long_pause` otherwise.
  CatalogGate(std::chrono::microseconds pause, std::chrono::microseconds long_pause)
      : pause_(pause), long_pause_(long_pause) {}

  /// Says whether the stream that begins leaves out transactions that its filter has emptied.
  void guard_positions(bool on) { guards_positions_ = on; }
  bool guards_positions() const { return guards_positions_; }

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
  bool has_looked() const { return check_.has_looked; }
  /// Returns how far a keepalive's position may be passed on.
  Lsn checked_until() const { return guards_positions_ ? check_.vouched_until : Lsn::max(); }
  /// Returns as much of `position` as is checked, and schedules a catalog query after `long_pause`
  /// for the rest.
  Lsn admit_position(Lsn position);
  /// Whether the last check vouched for all commits before its position.
  bool is_vouched() const { return check_.has_looked && !check_.unvouched_since; }
  /// Whether guarded positions have waited too long for such a check.
  bool is_stuck() const { return guards_positions_ && check_.is_stuck; }
  /// As `admits`, for a message outside any transaction that ends at `position`.
  bool admits_message(Lsn position, MonoTime now);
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
  /// the catalog's digest is found unchanged. `vouched_until` is the check's position if it vouches
  /// for the filter, and otherwise invalid.
  void checked(const std::string& snapshot, const std::string& digest, Lsn vouched_until = {});

 private:
  struct Check {
    std::string snapshot;
    std::string digest;
    std::optional<XidSnapshot> seen;
    std::optional<std::uint32_t> waiting;
    std::optional<std::uint32_t> wanted;
    bool has_looked = false;
    Lsn vouched_until;
    Lsn wanted_position;
    Lsn waiting_position;
    std::optional<MonoTime> unvouched_since;
    bool is_stuck = false;
  };

  bool blocks() const { return check_.waiting || check_.waiting_position > checked_until(); }

  std::chrono::microseconds pause_;
  std::chrono::microseconds long_pause_;
  std::string prepared_;
  bool guards_positions_ = false;
  Check check_;
  MonoTime waiting_since_{};
  MonoTime asked_{};
};

}  // namespace outrider
