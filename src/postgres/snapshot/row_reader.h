// RowReader: whoever holds a snapshot of the outbox tables and reads pages of rows from it.
//
// A port, so that TableRows and SnapshotSource can be driven without a database. The adapter is
// SnapshotReader; the simulator has one of its own. Thread: loop; nothing blocks. Errors close it,
// and the snapshot is gone with its session. Limits: one page at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/change.h"
#include "postgres/snapshot/snapshot_progress.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

class RowReader {
 public:
  virtual ~RowReader() = default;

  /// Connect and look at the tables. Only when closed.
  virtual void open() = 0;
  /// Take a snapshot: the exported one of that name, or a new one if it is empty. `from`: go on
  /// there; with no tables: from the first row on. Opens first if that was not done.
  virtual void take(std::string exported, SnapshotProgress from) = 0;
  virtual Result<> drive(Now now) = 0;
  virtual void close() = 0;
  /// The stream is closed. A snapshot is kept, and still has to be driven, or a page that is under
  /// way would keep its lock. wake() closes it if the server is gone.
  virtual void rest() = 0;
  virtual void wake() = 0;

  virtual bool closed() const = 0;
  /// The tables can be read.
  virtual bool looked() const = 0;
  /// A snapshot is held, also if nothing can be read from it yet.
  virtual bool holds() const = 0;
  /// Pages can be asked for, and what follows is known.
  virtual bool ready() const = 0;

  virtual const std::vector<PagedTable>& tables() const = 0;
  /// What the catalogue knows of each table; nothing unless asked for at the start.
  virtual std::shared_ptr<const TableFacts> facts(std::size_t table) const = 0;
  virtual const SnapshotProgress& progress() const = 0;
  /// Rows that were still to come when the last snapshot ended, and are not there any more.
  virtual std::uint64_t missing() const = 0;
  /// Tables that lost or changed their files since, so that rows may be gone with them.
  virtual const std::vector<std::string>& replaced() const = 0;
  virtual WallTime taken_at() const = 0;
  /// The snapshot sees no transaction that commits behind this position.
  virtual Lsn sees_until() const = 0;

  /// Only when ready and nothing is under way.
  virtual Result<> ask(std::size_t table, const PageRange& range, Now now) = 0;
  virtual std::optional<QueryResult> take_page() = 0;
  virtual bool asking() const = 0;
  virtual bool has_page() const = 0;
  /// Grows with each statement that the server has answered.
  virtual std::uint64_t answers() const { return 0; }
  /// Whatever was asked is not wanted any more.
  virtual void forget_page() = 0;
  /// No page before this cursor is asked for again.
  virtual void forget_before(const QualifiedName& /*table*/, const SnapshotKey& /*cursor*/) {}

  virtual std::optional<MonoTime> deadline() const = 0;

  /// Another session waits for the end of the snapshot. A first snapshot does not ask.
  virtual bool is_in_the_way() const { return false; }
  /// For an owner that can go on with a new snapshot, and has not used this one for `idle`.
  bool should_give_up(MonoTime::duration idle) const {
    return idle > (is_in_the_way() ? kIdleInTheWayMax : kIdleMax);
  }

 private:
  /// A snapshot keeps VACUUM from its work.
  static constexpr std::chrono::seconds kIdleMax{300};
  static constexpr std::chrono::seconds kIdleInTheWayMax{2};
};

}  // namespace outrider
