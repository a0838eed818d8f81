// What preflight plans for the tables that match a pattern.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "unit/postgres/catalog/fake_catalog.h"

namespace outrider {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;
using ::testing::Not;
using ::testing::Pair;

class PreflightPatterns : public ::testing::Test {
 protected:
  PreflightPatterns() {
    setup_.outbox.tables = {"tenant_*.outbox"};
    setup_.catalog.tables = {{.oid = "16400", .schema = "tenant_a"},
                             {.oid = "16410", .schema = "tenant_b"}};
  }

  FakeTable& tenant_a() { return setup_.catalog.tables.front(); }

  void use_publication() {
    setup_.catalog.have_slot("pgoutput");
    setup_.catalog.have_publication();
  }

  void expect_only_tenant_b() {
    const Result<StartPlan> plan = setup_.judge();
    ASSERT_TRUE(plan) << describe(plan.error());
    EXPECT_THAT(plan->event_columns, ElementsAre(Key(QualifiedName{"tenant_b", "outbox"})));
    EXPECT_THAT(plan->warnings, IsEmpty());
  }

  FakeSetup setup_;
};

TEST_F(PreflightPatterns, WaitsForTheFirstMatch) {
  setup_.source.plugin = PluginChoice::wal2json;
  setup_.catalog.tables.clear();
  const StartPlan plan = setup_.judge().value();
  EXPECT_THAT(plan.event_columns, IsEmpty());
  EXPECT_THAT(plan.plugin_options,
              AllOf(Contains(Pair("add-tables", "*.outbox")), Contains(Pair("actions", "insert")),
                    Contains(Pair("include-xids", "true"))));
}

TEST_F(PreflightPatterns, AsksWal2jsonForNamesAndScopes) {
  setup_.source.plugin = PluginChoice::wal2json;
  setup_.outbox.tables = {"shop.outbox_*", "tenant_a.outbox", "/x.*/"};
  EXPECT_THAT(setup_.judge().value().plugin_options,
              Contains(Pair("add-tables", "tenant_a.outbox,shop.*,*.*")));
}

TEST_F(PreflightPatterns, LeavesOutAMatchWithOtherColumns) {
  tenant_a().columns.pop_back();
  expect_only_tenant_b();
  setup_.outbox.tables.emplace_back("tenant_a.outbox");
  EXPECT_THAT(setup_.judge().error().message, HasSubstr("tenant_a.outbox"));
}

TEST_F(PreflightPatterns, LeavesOutAnUnloggedMatch) {
  tenant_a().persistence = "u";
  expect_only_tenant_b();
}

TEST_F(PreflightPatterns, LeavesOutAMatchThatWasDroppedMeanwhile) {
  tenant_a().columns.clear();
  use_publication();
  expect_only_tenant_b();
}

TEST_F(PreflightPatterns, LeavesOutAMatchThatThePluginCannotCarry) {
  setup_.catalog.have_slot("wal2json");
  tenant_a().columns[2].type_oid = kNumericOid;
  expect_only_tenant_b();
}

TEST_F(PreflightPatterns, LeavesOutAMatchWithARowFilter) {
  use_publication();
  for (Row& row : setup_.catalog.published)
    row["has_row_filter"] = row["oid"] == "16400" ? "t" : "f";
  expect_only_tenant_b();
}

TEST_F(PreflightPatterns, LeavesOutAnUnpublishedMatch) {
  use_publication();
  std::erase_if(setup_.catalog.published, [](const Row& row) { return row.at("oid") == "16400"; });
  expect_only_tenant_b();
}

TEST_F(PreflightPatterns, ANewSlotGetsWal2jsonIfThePublicationLacksAMatch) {
  setup_.catalog.have_publication();
  EXPECT_EQ(setup_.judge().value().plugin, Plugin::pgoutput);
  std::erase_if(setup_.catalog.published, [](const Row& row) { return row.at("oid") == "16400"; });
  EXPECT_EQ(setup_.judge().value().plugin, Plugin::wal2json);
}

TEST_F(PreflightPatterns, RefusesAPublicationWithoutInsertsBeforeAnyMatch) {
  setup_.catalog.tables.clear();
  use_publication();
  (*setup_.catalog.publication)["pubinsert"] = "f";
  EXPECT_THAT(setup_.judge().error().message, HasSubstr("does not publish inserts"));
}

TEST_F(PreflightPatterns, FollowsAllTablesForAPartitionedMatchEvenWithAFault) {
  setup_.catalog.have_slot("wal2json");
  setup_.source.foreign_tables = {"public.leaf", "tenant_c.outbox", "public.orders"};
  tenant_a().kind = "p";
  tenant_a().columns.pop_back();
  setup_.catalog.add_partition("leaf");
  const StartPlan plan = setup_.judge().value();
  EXPECT_TRUE(plan.follows_all_tables);
  EXPECT_THAT(plan.plugin_options, AllOf(Contains(Pair("filter-tables", "public.orders")),
                                         Not(Contains(Key("add-tables")))));
}

}  // namespace
}  // namespace outrider
