// DoubtKeeper sees each doubt of a slot through: it has the table examined, tells the verdict, and
// has the clean-up keep the rows of a table that is not known to be whole.
//
// It outlives a reconnect. Thread: loop. Errors: `fatal` when a listed table lacks rows.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "postgres/catalog/catalog_watch.h"
#include "postgres/catalog/table_examiner.h"
#include "postgres/replication/wal_context.h"

namespace outrider {

class DoubtKeeper {
 public:
  DoubtKeeper(EventLoop& loop, const WalSettings& settings, const DsnProvider& dsn,
              CatalogWatch& catalog);

  RecentRows& recent_rows() { return recent_; }

  /// Takes the doubts of a good catalog check.
  void on_look();
  /// `passed`: the stream has delivered everything that was committed before it.
  Result<> drive(Lsn passed, Now now) {
    catalog_.passed(passed);
    return examiner_.empty() ? Result<>() : conclude(examiner_.drive(passed, now));
  }
  /// Ends every doubt as unknown, for a relay that will not run long enough to settle it.
  Result<> give_up();
  void interrupt() { examiner_.interrupt(); }

  bool empty() const { return examiner_.empty(); }
  bool doubts(const std::string& oid) const { return examiner_.doubts(oid); }
  std::optional<MonoTime> deadline() const { return examiner_.deadline(); }

 private:
  Result<> conclude(std::vector<SettledDoubt> settled);
  Result<> tell(CatalogReport::Kind kind, std::span<const SettledDoubt> settled) const;

  const WalSettings& settings_;
  CatalogWatch& catalog_;
  RecentRows recent_;
  TableExaminer examiner_;
  /// These have stopped the relay, and stay open for the next one.
  std::vector<SettledDoubt> stopped_for_;
};

}  // namespace outrider
