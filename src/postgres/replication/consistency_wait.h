// ConsistencyWait holds a started stream back until the server has named its consistent point.
//
// Before that point the server sends only keepalives, which claim WAL whose commits it may skip. So
// they are answered here, with nothing confirmed, and never reach the core. Borrows the stream.
// Thread: loop; nothing blocks. An error ends the attempt, and the caller closes the connection.
#pragma once

#include <optional>

#include "postgres/preflight/wal_context.h"
#include "postgres/replication/replication_stream.h"

namespace outrider {

class ConsistencyWait {
 public:
  /// START_REPLICATION must have succeeded on `stream`.
  ConsistencyWait(ReplicationStream& stream, Now now);

  /// Returns true once the wait is over. The stream's next message is then the first for the core.
  Result<bool> drive(Now now);
  std::optional<MonoTime> deadline() const;

  /// Records in `slot` which commits its stream lacks. Valid once the wait is over.
  void describe(OpenedSlot& slot) const;

 private:
  const SnapshotNotices& notices() const { return stream_.connection().snapshot_notices(); }
  bool is_over() const { return !notices().has_begun() || notices().consistent_point().is_valid(); }
  Error explained(Error error) const;

  ReplicationStream& stream_;
  MonoTime next_ping_;
};

/// The trouble of a server that builds a new snapshot for the slot, and waits for `transaction`.
Error snapshot_wait_error(const std::string& transaction);

}  // namespace outrider
