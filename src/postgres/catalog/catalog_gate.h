// CatalogGate: holds a transaction back until the catalog has been checked past its commit.
//
// Any transaction may hold DDL that makes wal2json's table filter too narrow, or makes another
// table part of the outbox. A prepared probe returns a snapshot and a digest of the outbox tables;
// only a changed digest calls for a full look. Every transaction that the snapshot sees may then
// pass, so one probe serves a whole backlog. Pure: StreamWatch sends the statements. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/clock.h"
#include "postgres/client/connection.h"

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
  /// `pause`: the least time between two probes.
  explicit CatalogGate(std::chrono::microseconds pause) : pause_(pause) {}

  /// Nothing passes before another full look.
  void reset();
  /// The prepared statement went with the connection.
  void connection_lost() { prepared_.clear(); }

  /// False: the transaction waits, and probes are due until it may pass.
  bool admits(std::uint32_t xid, MonoTime now);
  /// Nothing: no transaction waits.
  std::optional<MonoTime> waiting_since() const;

  /// When the next probe is due.
  std::optional<MonoTime> deadline() const;
  /// `probe`: a query for `snapshot` and `digest`.
  std::string ask(const std::string& probe, MonoTime now);
  /// True: a full look has to follow, and then looked().
  bool take(const Answer& answer);
  void looked();

 private:
  std::chrono::microseconds pause_;
  std::string prepared_;
  std::optional<std::string> digest_;
  std::optional<XidSnapshot> checked_;
  std::optional<XidSnapshot> probed_;  ///< Becomes checked_ with the next look.
  std::optional<std::uint32_t> waiting_;
  MonoTime waiting_since_{};
  MonoTime next_probe_{};
};

}  // namespace outrider
