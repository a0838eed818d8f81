// TableProblems lists the pattern-matched tables whose rows cannot be published, with remedies.
//
// The other tables are still relayed, so the problem would go unnoticed unless the health report
// named the table. Each problem is logged when it first appears. Pure. Thread: loop.
#pragma once

#include <span>
#include <vector>

#include "base/result.h"
#include "postgres/catalog/catalog_watch.h"
#include "postgres/catalog/idle_patterns.h"
#include "postgres/preflight/wal_context.h"

namespace outrider {

/// Fails if the table lacks a column that is needed to turn its rows into records.
Result<> check_event_columns(std::span<const Column> columns, const WalSettings& settings);

class TableProblems {
 public:
  explicit TableProblems(const OutboxConfig& outbox) : idle_(outbox) {}

  /// Rebuilds the list of problems and logs new ones. Call it after each successful catalog check.
  void update(const CatalogWatch& catalog, const WalSettings& settings);
  std::vector<Error> all() const { return idle_.added_to(problems_); }

 private:
  IdlePatterns idle_;
  std::vector<Error> problems_;
};

}  // namespace outrider
