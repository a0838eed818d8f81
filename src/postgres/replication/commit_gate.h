// CommitGate holds back the in-progress transactions that pgoutput streams, until they commit.
//
// It buffers their messages in StreamedTransactions. At a commit it asks the server whether a
// savepoint may have been rolled back without the stream saying so. If it cannot verify a
// transaction, the caller rereads it without streaming (docs/internals/design/sources.md). Thread:
// loop. Limits: source.streaming_bytes_max for the buffer, and kCheckTimeout for the server's
// answer.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "core/decode/streamed_transactions.h"
#include "postgres/replication/replication_protocol.h"
#include "postgres/replication/rollback_check.h"
#include "postgres/replication/stream_watch.h"

namespace outrider {

class CommitGate {
 public:
  static constexpr std::chrono::seconds kCheckTimeout{10};

  CommitGate(std::size_t bytes_max, RollbackCheck check, StreamWatch& watch)
      : streamed_(bytes_max), check_(std::move(check)), watch_(watch) {}

  /// Returns true if the caller should decode the message now, or false if the gate consumed it as
  /// part of a streamed transaction.
  bool passes(const XLogData& data, MonoTime now);
  /// Handles the result or timeout of the query for aborted subtransactions. StreamWatch runs that
  /// query, so call its drive() first.
  void drive(MonoTime now);

  /// Returns whether the caller must stop reading the connection, because a committed transaction
  /// is still buffered or must be reread.
  bool blocks() const { return streamed_.has_next() || gave_up_ != nullptr; }
  bool has_next() const { return streamed_.has_next() && !check_until_ && gave_up_ == nullptr; }
  /// Returns the next buffered message of the committed transaction, valid until the next call.
  XLogData next();

  /// Returns the reason to log if a transaction must be reread without streaming; otherwise null.
  const char* gave_up() const { return gave_up_; }
  const StreamedTransactions& streamed() const { return streamed_; }
  std::optional<MonoTime> deadline() const { return check_until_; }

 private:
  StreamedTransactions streamed_;
  const RollbackCheck check_;
  StreamWatch& watch_;
  WallTime commit_sent_at_{};
  std::optional<MonoTime> check_until_;
  const char* gave_up_ = nullptr;
};

}  // namespace outrider
