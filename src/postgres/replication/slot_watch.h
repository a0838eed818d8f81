// SlotWatch: asks the server about our slot and its WAL, over a connection that others own.
//
// Says when it is due and what to ask; whoever has the control connection sends it and hands the
// answer back. The views it reads are open to every role (no pg_monitor needed); columns are asked
// for by the server's version. Thread: loop. Errors: an answer that is one is told once and leaves
// no value; it never ends a stream. Source: PostgreSQL manual, "pg_replication_slots",
// "pg_stat_replication_slots".
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/clock.h"
#include "core/model/slot_health.h"
#include "postgres/client/connection.h"
#include "postgres/client/connection_share.h"
#include "postgres/client/notes.h"
#include "postgres/client/shutdown_watch.h"
#include "postgres/peers/peer_watch.h"
#include "postgres/replication/wal_only_watch.h"

namespace outrider {

/// One row, whether the slot exists or not.
std::string slot_health_sql(const std::string& slot, int server_version,
                            std::string_view more_columns = {});

/// Nothing if the answer does not have that form.
std::optional<SlotHealth> read_slot_health(const QueryResult& rows, Now asked);

class SlotWatch {
 public:
  SlotWatch(std::string slot, std::chrono::milliseconds interval, const NoteSink& note)
      : slot_(std::move(slot)), interval_(interval), note_(note) {}

  MonoTime deadline() const { return peers != nullptr && peers->is_urgent() ? MonoTime{} : next_; }
  bool due(MonoTime now) const { return now >= deadline(); }
  /// The statement to send now; its answer goes to take().
  std::string ask(int server_version, Now now);
  /// `sender_works`: our walsender was last seen decoding, not waiting. `at_one_commit`: it has
  /// been decoding the same commit for a while.
  void take(const Answer& answer, bool sender_works = false, bool at_one_commit = false);
  /// The connection is lost: what it measured is not known any more.
  void lost();

  const std::optional<SlotHealth>& health() const { return health_; }
  /// Grows while the server spills a large transaction, of which it may send nothing.
  std::uint64_t decoding_advances() const { return decoding_advances_; }

  /// These add their own questions to each query, unless they are null.
  WalOnlyWatch* wal_only = nullptr;
  PeerWatch* peers = nullptr;
  ShutdownWatch* shutdown = nullptr;
  ConnectionShare* share = nullptr;
  /// A statement that one of them wants to have sent now.
  std::optional<PeerWatch::Request> next_request() const;

 private:
  void tell_delay();

  const std::string slot_;
  const std::chrono::milliseconds interval_;
  const NoteSink& note_;
  MonoTime next_{};
  Now asked_{};
  std::optional<SlotHealth> health_;
  std::uint64_t decoding_advances_ = 0;
  MonoTime next_delay_note_{};
  std::string trouble_;  ///< The last error, told once.
};

}  // namespace outrider
