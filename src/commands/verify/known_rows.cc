#include "commands/verify/known_rows.h"

#include <algorithm>

#include "postgres/cleanup/cleanup_sql.h"

namespace outrider::verify {

// Returns an empty map instead of an error if PostgreSQL rejects a query. Knowing which rows were
// published only adds detail to verify's report, and does not decide whether a row is missing.
Result<KnownRows> find_known_rows(const PipelineConfig& config, const Coverage& coverage,
                                  Database& database) {
  KnownRows known;
  if (!coverage.since.is_valid()) return known;
  OUTRIDER_TRY(const CleanupSql sql, CleanupSql::create(config));
  Result<QueryResult> rows = database.query(sql.facts());
  const CleanupFacts facts = rows ? sql.take_facts_to_read(*rows) : CleanupFacts();
  if (std::ranges::any_of(facts.tables, &CleanupTable::has_refusals)) {
    rows = database.query("SELECT relation, tid FROM outrider.polling_refusals LIMIT 0");
  }
  if (!rows) return database.refused() ? Result<KnownRows>(known) : fail(rows.error());
  const CoveredRows covered = covered_rows(coverage, facts, config.cleanup.time_column);
  for (std::size_t table = 0; table < facts.tables.size(); ++table) {
    known[facts.tables[table].name] = published_value_sql(facts, table, covered);
  }
  return known;
}

}  // namespace outrider::verify
