// CommitGate lets only committed transactions pass on a connection that streams open ones.
//
// It buffers their messages in StreamedTransactions, and at a commit asks the server whether a
// savepoint was rolled back without notice. If it cannot verify a transaction it gives up, and the
// caller rereads it without streaming (docs/adr/0034). Thread: loop. Limits:
// source.streaming_bytes_max, and kCheckTimeout for the server's answer.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "outrider/decode/streamed_transactions.h"
#include "postgres/replication/replication_protocol.h"
#include "postgres/replication/stream_watch.h"

namespace outrider {

class CommitGate {
 public:
  static constexpr std::chrono::seconds kCheckTimeout{10};

  CommitGate(std::size_t bytes_max, StreamWatch& watch) : streamed_(bytes_max), watch_(watch) {}

  /// Returns false if the message belongs to a streamed transaction and was consumed.
  bool passes(const XLogData& data, MonoTime now);
  /// Call after the watch has been driven.
  void drive(MonoTime now);

  /// While this holds, no further message may be read from the connection.
  bool blocks() const { return streamed_.has_next() || gave_up_ != nullptr; }
  bool has_next() const { return streamed_.has_next() && !check_until_ && gave_up_ == nullptr; }
  /// The payload stays valid until the next call.
  XLogData next();

  /// The reason why the gate gave up, for the log, or null.
  const char* gave_up() const { return gave_up_; }
  const StreamedTransactions& streamed() const { return streamed_; }
  std::optional<MonoTime> deadline() const { return check_until_; }

 private:
  StreamedTransactions streamed_;
  StreamWatch& watch_;
  WallTime commit_sent_at_{};
  std::optional<MonoTime> check_until_;
  const char* gave_up_ = nullptr;
};

}  // namespace outrider
