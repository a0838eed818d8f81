// SideConnection is a connection beside the replication stream, under the policy that all share.
//
// The policy says how a session is set up, how long it may hold or await a lock, when it is tried
// again, and how it follows a failover. Its owner only names a purpose and sends statements.
// Connection applies the settings, to each transaction if a pooler shares the session. Thread:
// loop. Errors: those of SqlRunner. Limits: docs/reference/database.md, "Locks and snapshots".
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "postgres/client/sql_runner.h"

namespace outrider {

class SideConnection : public SqlRunner {
 public:
  enum class Purpose : std::uint8_t {
    control,
    claim,
    probe,
    pause,
    request,
    checkpoints,
    dead_letters,
    receipts,
    reconcile,
    recovery,
    cleanup,
    polling,
    first_snapshot,  ///< Reads the rows that are older than the slot. It cannot be taken again.
    snapshot,        ///< Of a recovery or a republish, which can go on with a new one.
    trace,
    verify,
  };

  static ConnectionOptions options_for(Purpose purpose, const SourceConfig& source,
                                       const DsnProvider& dsn);

  SideConnection(EventLoop& loop, const ConnectionOptions& options,
                 const Connector& connector = libpq_connector);
  SideConnection(EventLoop& loop, Purpose purpose, const SourceConfig& source,
                 const DsnProvider& dsn, const Connector& connector = libpq_connector)
      : SideConnection(loop, options_for(purpose, source, dsn), connector) {}

  Timeout timeout() const { return timeout_; }
  /// As submit(), with the timeout of the purpose.
  Result<> send(const std::string& sql, Now now, OnAnswer then) {
    return submit(sql, now, timeout_, std::move(then));
  }

  /// A new stream may come from another server, while the former one is frozen or cut off. So the
  /// next statement goes over a new connection, at once.
  void follow_stream(Now now);

  /// When to drive a connection that is opened only for work, which is next due at `work_due`.
  std::optional<MonoTime> deadline_for(std::optional<MonoTime> work_due) const {
    return closed() || idle() ? work_due : deadline();
  }

  /// Disconnects, so that the retry reads the DSN again and finds a new primary or password, and
  /// backs off. Returns whether the error is news for the log.
  bool note_failure(Error error, Now now);
  /// Returns whether this ends a failure.
  bool note_success();
  void forget_failure() { trouble_.reset(); }
  const Trouble& trouble() const { return trouble_; }

 private:
  const Timeout timeout_;
  Trouble trouble_;
};

}  // namespace outrider
