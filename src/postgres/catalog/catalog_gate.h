// CatalogGate: holds a transaction back until the catalog has been checked past its commit.
//
// Any transaction may hold DDL that makes wal2json's table filter too narrow, or makes another
// table part of the outbox. A prepared probe returns a snapshot and a digest; only a digest that
// differs from the last look's calls for a full look. Every transaction that the snapshot sees may
// then pass, so one probe serves a whole backlog. Pure: StreamWatch sends the statements.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/clock.h"

namespace outrider {

/// The value of pg_current_snapshot(), without epochs.
struct XidSnapshot {
  std::uint32_t xmax = 0;
  std::vector<std::uint32_t> running;

  static std::optional<XidSnapshot> parse(std::string_view text);
  bool sees(std::uint32_t xid) const;
};

class CatalogGate {
 public:
  /// The least time between two probes: `pause` if an event waits, else `long_pause`.
  CatalogGate(std::chrono::microseconds pause, std::chrono::microseconds long_pause)
      : pause_(pause), long_pause_(long_pause) {}

  /// Nothing passes before another full look.
  void reset() { check_ = {}; }
  /// The prepared statement went with the connection.
  void connection_lost() { prepared_.clear(); }

  /// False: the transaction waits, and probes are due until it may pass.
  bool admits(std::uint32_t xid, MonoTime now);
  /// The same for a transaction without an event, which shares a probe with many others.
  bool admits_later(std::uint32_t xid);
  bool sees(std::uint32_t xid) const { return check_.seen && check_.seen->sees(xid); }
  bool has_looked() const { return check_.seen.has_value(); }
  /// Nothing: no transaction waits.
  std::optional<MonoTime> waiting_since() const;

  /// When the next probe is due.
  std::optional<MonoTime> deadline() const;
  /// A full look takes the place of a probe.
  void looking(MonoTime now) { asked_ = now; }
  /// `probe`: catalog_probe(). Only after a look.
  std::string ask(const std::string& probe, MonoTime now);
  bool is_unchanged(const std::string& digest) const {
    return has_looked() && digest == check_.digest;
  }
  /// A look, or a probe that found no change, has checked all that this snapshot sees.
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
