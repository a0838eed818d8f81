// IdleSnapshot keeps a reader's transaction alive between two pages.
//
// The server ends a transaction that stays idle, which frees the table that a frozen relay has
// locked. Between pages nothing is locked. A first snapshot then lifts that timeout, since rows
// that were deleted meanwhile would be lost with it. Any other snapshot asks every second whether
// somebody waits for it, and so lasts only while its relay runs. Thread: loop. Errors: those of the
// connection, which it borrows.
#pragma once

#include <cstdint>
#include <optional>

#include "postgres/client/sql_runner.h"

namespace outrider {

/// Undoes a reader's locks and settings, and keeps its snapshot.
inline constexpr char kUnlock[] = "ROLLBACK TO tables";

enum class SnapshotKind : std::uint8_t {
  first,        ///< It belongs to a new slot, and cannot be taken again.
  replaceable,  ///< Of a recovery or a republish.
};

class IdleSnapshot {
 public:
  IdleSnapshot(SqlRunner& sql, SnapshotKind kind) : sql_(sql), kind_(kind) {}

  /// Call it while no page is under way.
  Result<> drive(Now now);
  /// Calls `read` once the transaction is as it was before it became idle.
  Result<> resume(Now now, const SqlRunner::OnIdle& read);
  void reset();

  std::optional<MonoTime> deadline() const;
  bool is_in_the_way() const { return is_in_the_way_; }

 private:
  bool has_lifted_timeout() const { return has_sent_ && kind_ == SnapshotKind::first; }

  SqlRunner& sql_;
  const SnapshotKind kind_;
  std::optional<MonoTime> due_;
  bool has_sent_ = false;
  bool is_in_the_way_ = false;
};

}  // namespace outrider
