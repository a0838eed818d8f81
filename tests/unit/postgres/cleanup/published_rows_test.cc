#include "postgres/cleanup/published_rows.h"

#include <gtest/gtest.h>

#include "postgres/catalog/catalog_state.h"

namespace outrider {
namespace {

constexpr std::int64_t kEpoch = std::int64_t{1} << 32U;

CleanupFacts facts_with(const TimeColumn& time) {
  CleanupFacts facts;
  CleanupTable& table = facts.tables.emplace_back();
  table.oid = "7";
  table.time = time;
  facts.next_xid = kEpoch + 900;
  return facts;
}

TimeColumn created_at() { return {"created_at", kTimestamptzOid, 6, 700}; }

Coverage surveyed_coverage() {
  Coverage coverage{Lsn::from_wire(1), "created_at=2026-01-01", false};
  coverage.origin = {kEpoch + 800, 1'000};
  coverage.time_columns = "+,7:" + created_at().stamp();
  return coverage;
}

bool is_covered(const Coverage& coverage, const TimeColumn& time) {
  const CleanupFacts facts = facts_with(time);
  return covers_some(covered_rows(coverage, facts, time.name), facts.tables.front());
}

TEST(PublishedRows, NotedTimesHoldOnlyForTheColumnThatTheyWereReadFrom) {
  const Coverage coverage = surveyed_coverage();
  EXPECT_TRUE(is_covered(coverage, created_at()));
  EXPECT_TRUE(is_covered(coverage, {"created_at", kTimestamptzOid, 6, 850}));
  EXPECT_FALSE(is_covered(coverage, {"created_at", kTimestamptzOid, 6, 850, true}));
  EXPECT_FALSE(is_covered(coverage, {"created_at", kTimestampOid, 6, 850}));
  EXPECT_FALSE(is_covered(coverage, {"created_at", kTimestamptzOid, 9, 850}));
}

TEST(PublishedRows, TheOriginHoldsWhileItsTransactionCanBeCompared) {
  Coverage coverage = surveyed_coverage();
  coverage.rows_after.clear();
  EXPECT_TRUE(is_covered(coverage, created_at()));
  EXPECT_FALSE(is_covered(coverage, {"created_at", kTimestamptzOid, 6, 850}));
  coverage.origin.next_xid = 800;
  EXPECT_FALSE(is_covered(coverage, created_at()));
}

TEST(PublishedRows, AFrozenAttachmentSaysNothingWhereverItsNumberLies) {
  EXPECT_EQ(last_attachment("600,700", 500, 900), "700");
  EXPECT_EQ(last_attachment("20,4294967290", 4'294'967'000, 100), "20");
  EXPECT_EQ(last_attachment("400,600,950,3000000000", 500, 900), "600");
  EXPECT_EQ(last_attachment("400", 500, 900), "");
  EXPECT_EQ(last_attachment("", 500, 900), "");
}

TEST(PublishedRows, ThePremisesAreStoredWithTheCoverageAndDamagedOnesCoverNothing) {
  CatalogState state{"1-1", CatalogCheckpoint{}, surveyed_coverage()};
  state.coverage.older = OlderRows::snapshot;
  state.coverage.row_filters = 4'000'000'001;
  EXPECT_EQ(CatalogState::decode(state.encode()), state);
  for (const char* premises : {"1", "1/x/0/0/", "1/5/0/-1/"}) {
    EXPECT_EQ(Coverage::decode("0/1=@", premises), Coverage()) << premises;
  }
}

}  // namespace
}  // namespace outrider
