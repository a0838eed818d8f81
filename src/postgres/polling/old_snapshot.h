// Finds the snapshot that makes each poll read past the index entries of sent rows.
//
// The server keeps those entries while any snapshot may need the rows as they were. They are
// counted by a scan, since other roles' sessions do not show their age. Whoever has a connection
// sends the statements and hands the answer back. Thread: loop. Errors: a failed check finds
// nothing.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "base/clock.h"
#include "postgres/client/connection.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// Returns statements for one message. They cost about as much as two idle polls.
std::string old_snapshot_sql(const PolledTable& table);
/// Returns a warning that names the snapshot's holder, if it slows the polls.
std::optional<Error> take_old_snapshot(const QueryResult& rows);

class OldSnapshotWatch {
 public:
  /// A check follows once so many rows were sent, so an idle relay makes none.
  static constexpr std::size_t kRowsBetweenChecks = 1'000;
  static constexpr std::chrono::seconds kDelay{5};
  static constexpr std::chrono::minutes kRepeatAfter{5};

  void on_batch(const PolledTable& table, std::size_t rows, MonoTime now);
  std::optional<MonoTime> deadline() const { return due_at_; }
  bool due(MonoTime now) const { return due_at_ && now >= *due_at_; }
  std::string ask();
  /// Returns the warning once two checks in a row have found the same snapshot.
  std::optional<Error> take(const Answer& answer, MonoTime now);

 private:
  std::size_t rows_ = 0;
  std::string sql_;
  std::optional<MonoTime> due_at_;
  std::string horizon_;  ///< Of the snapshot that the last check found.
};

}  // namespace outrider
