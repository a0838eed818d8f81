#include "postgres/catalog/partition_map.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using Kind = PartitionMap::Kind;

const QualifiedName kRoot{"public", "outbox"};
const QualifiedName kLeaf{"public", "outbox_2024"};
const std::vector<Column> kColumns = {{"id", kUuidOid}, {"payload", kJsonbOid}};
const std::vector<std::string> kNeeded = {"id", "payload"};

StartPlan plan() {
  StartPlan plan;
  plan.follows_all_tables = true;
  plan.event_columns[kRoot] = kNeeded;
  plan.partition_roots[kLeaf] = kRoot;
  return plan;
}

Relation relation(std::uint64_t id, const char* table, std::vector<Column> columns = kColumns) {
  return Relation{id, {"public", table}, std::move(columns)};
}

/// A look at `lsn` that finds these members beside the outbox table, whose OID is 1.
CatalogFacts look_with(std::vector<CatalogMember> members, std::uint64_t lsn = 100) {
  CatalogFacts facts;
  facts.lsn = Lsn::from_wire(lsn);
  members.push_back({1, kRoot});
  facts.tables.emplace_back().name = kRoot;
  facts.tables.back().members = std::move(members);
  return facts;
}

class PartitionMapTest : public ::testing::Test {
 protected:
  void make(const std::vector<std::string>& former = {}) {
    map_ = std::make_unique<PartitionMap>(std::move(*PartitionMap::create(former)));
    map_->begin(plan());
  }
  std::unique_ptr<PartitionMap> map_;
};

TEST_F(PartitionMapTest, KnowsTheTableItselfAndItsLeaves) {
  make();
  EXPECT_EQ(map_->place(relation(1, "outbox"))->kind, Kind::own);
  auto leaf = map_->place(relation(2, "outbox_2024"));
  ASSERT_TRUE(leaf);
  EXPECT_EQ(leaf->kind, Kind::leaf);
  EXPECT_EQ(*leaf->root, kRoot);
}

TEST_F(PartitionMapTest, TellsOnceOfANewLayoutOrNameOfAnOutboxTable) {
  make();
  ASSERT_TRUE(map_->learn(look_with({})));
  Relation renamed = relation(2, "outbox_old");
  renamed.oid = 1;
  EXPECT_FALSE(map_->place(relation(1, "outbox"))->changed);
  EXPECT_TRUE(map_->place(renamed)->changed);
  EXPECT_FALSE(map_->place(relation(1, "outbox"))->changed);
  EXPECT_FALSE(map_->place(renamed)->changed);
  EXPECT_TRUE(map_->place(relation(3, "outbox"))->changed);
  EXPECT_FALSE(map_->place(relation(4, "other"))->changed);
  map_->begin(plan());
  EXPECT_FALSE(map_->place(relation(5, "outbox"))->changed);
}

TEST_F(PartitionMapTest, AsksForATableItDoesNotKnow) {
  make();
  EXPECT_EQ(map_->place(relation(1, "outbox_2025"))->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, LearnsALeafAttachedWhileStreaming) {
  make();
  Relation leaf = relation(1, "outbox_2025");
  ASSERT_TRUE(map_->learn(look_with({{2, leaf.name}})));
  auto learned = map_->place(leaf);
  ASSERT_TRUE(learned);
  EXPECT_EQ(learned->kind, Kind::leaf);
  EXPECT_EQ(*learned->root, kRoot);
  EXPECT_EQ(map_->place(leaf)->kind, Kind::leaf);
}

TEST_F(PartitionMapTest, KeepsALeafAfterItIsGone) {
  make();
  Relation leaf = relation(1, "outbox_2025");
  ASSERT_TRUE(map_->learn(look_with({{2, leaf.name}})));
  ASSERT_TRUE(map_->learn(look_with({}, 200)));
  StartPlan later = plan();
  later.partition_roots.clear();
  map_->begin(later);
  EXPECT_EQ(map_->place(relation(7, "outbox_2025"))->kind, Kind::leaf);
  EXPECT_EQ(map_->place(relation(8, "outbox_2024"))->kind, Kind::leaf);
}

TEST_F(PartitionMapTest, TakesATableWithoutTheNeededColumnsForForeignUnasked) {
  make();
  EXPECT_EQ(map_->place(relation(1, "noise", {{"a", kInt4Oid}}))->kind, Kind::foreign);
  EXPECT_EQ(map_->place(relation(2, "noise", {{"id", kUuidOid}}))->kind, Kind::foreign);
}

TEST_F(PartitionMapTest, AsksAgainWhenTheLayoutOfAForeignTableChanges) {
  make();
  EXPECT_EQ(map_->place(relation(1, "noise", {{"id", kUuidOid}}))->kind, Kind::foreign);
  EXPECT_EQ(map_->place(relation(2, "noise"))->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, StopsLoudlyAtADroppedLeaf) {
  make();
  auto placed = map_->check_stranger(relation(1, "outbox_2023"), Lsn(), Lsn::from_wire(0x10));
  ASSERT_FALSE(placed);
  EXPECT_EQ(placed.error().kind, ErrorKind::fatal);
  EXPECT_NE(placed.error().message.find("outbox_2023"), std::string::npos);
  EXPECT_NE(placed.error().message.find("0/10"), std::string::npos);
  EXPECT_NE(placed.error().hint.find("source.former_partitions"), std::string::npos);
}

TEST_F(PartitionMapTest, StopsLoudlyAtADetachedLeaf) {
  make();
  EXPECT_FALSE(map_->check_stranger(relation(1, "outbox_2023"), Lsn(), Lsn()));
}

TEST_F(PartitionMapTest, StopsLoudlyAtALookalikeWhateverTheOrderOfColumns) {
  make();
  std::vector<Column> turned = {kColumns[1], kColumns[0]};
  EXPECT_FALSE(map_->check_stranger(relation(1, "outbox_2023", turned), Lsn(), Lsn()));
}

TEST_F(PartitionMapTest, StopsLoudlyAtALeafOfAnOlderShape) {
  make();
  std::vector<Column> older = {
      {"id", kTextOid}, {"payload", kJsonbOid}, {"since_dropped", kInt4Oid}};
  EXPECT_FALSE(map_->check_stranger(relation(1, "outbox_2023", older), Lsn(), Lsn()));
}

TEST_F(PartitionMapTest, TakesTheCopiesOfPgRepackAndPgSqueezeForForeign) {
  make();
  ASSERT_TRUE(map_->learn(look_with({{16410, kLeaf}})));
  EXPECT_EQ(map_->place({1, {"repack", "table_16410"}, kColumns})->kind, Kind::foreign);
  EXPECT_EQ(map_->place(relation(2, "tmp_16410"))->kind, Kind::foreign);
  EXPECT_EQ(map_->place(relation(3, "tmp_2023"))->kind, Kind::unknown);
  EXPECT_EQ(map_->place(relation(4, "table_16410"))->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, TakesAListedFormerPartitionForALeaf) {
  make({"public.outbox_2023"});
  auto placed = map_->place(relation(1, "outbox_2023"));
  ASSERT_TRUE(placed);
  EXPECT_EQ(placed->kind, Kind::leaf);
  EXPECT_EQ(*placed->root, kRoot);
}

TEST_F(PartitionMapTest, RefusesAFormerPartitionThatFitsNone) {
  make({"public.outbox_2023"});
  EXPECT_FALSE(map_->place(relation(1, "outbox_2023", {{"a", kInt4Oid}})));
}

TEST_F(PartitionMapTest, PlacesAFormerPartitionThatFitsSeveral) {
  make({"public.outbox_2023"});
  StartPlan two = plan();
  two.event_columns[QualifiedName{"public", "outbox_b"}] = kNeeded;
  map_->begin(two);
  EXPECT_EQ(map_->place(relation(2, "outbox_2023"))->kind, Kind::leaf);
}

TEST_F(PartitionMapTest, ForgetsLayoutsAtItsLimit) {
  make();
  for (std::uint64_t id = 1; id <= PartitionMap::kLayoutsMax + 1; ++id) {
    ASSERT_TRUE(map_->place(relation(id, "noise", {{"a", kInt4Oid}})));
  }
  // Layout 1 is forgotten: the same id is judged anew.
  EXPECT_EQ(map_->place(relation(1, "noise"))->kind, Kind::unknown);
  EXPECT_EQ(map_->place(relation(PartitionMap::kLayoutsMax + 1, "noise"))->kind, Kind::foreign);
}

TEST_F(PartitionMapTest, ATableThatJoinsAddsNoEventsToTransactionsAlreadyPassed) {
  make();
  const Relation loaded = relation(1, "loaded");
  map_->passed(Lsn::from_wire(50));
  ASSERT_TRUE(map_->learn(look_with({{2, loaded.name}})));
  EXPECT_EQ(map_->place(loaded, Lsn::from_wire(40), Lsn::from_wire(50))->kind, Kind::foreign);
  EXPECT_EQ(map_->place(loaded, Lsn::from_wire(40), Lsn::from_wire(60))->kind, Kind::leaf);
}

TEST_F(PartitionMapTest, KnowsTheTableByItsOidUnderAnyName) {
  make();
  ASSERT_TRUE(map_->learn(look_with({})));
  EXPECT_EQ(map_->place({1, {"attic", "events"}, kColumns, nullptr, 1})->kind, Kind::leaf);
  EXPECT_EQ(map_->place({2, {"attic", "outbox"}, kColumns, nullptr, 2})->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, TakesARowUnderAnOutdatedNameWhereTheLogHasItsTableAsTheOutbox) {
  make();
  CatalogFacts facts = look_with({});
  facts.checkpoint.recorded_since = Lsn::from_wire(10);
  facts.tables[0].past_members = {{7, kRoot, 1, {Lsn::from_wire(40), Lsn::from_wire(60)}}};
  ASSERT_TRUE(map_->learn(facts));
  const Relation staging{1, {"public", "next"}, kColumns, nullptr, 7};
  EXPECT_EQ(map_->place(staging, Lsn::from_wire(39))->kind, Kind::unknown);
  EXPECT_EQ(map_->place(staging, Lsn::from_wire(40))->kind, Kind::leaf);
  EXPECT_EQ(map_->place(staging, Lsn::from_wire(60))->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, WithoutTheLogAPartitionedTableThatIsGoneCountsUnderAnyName) {
  make();
  CatalogFacts facts = look_with({{7, kRoot}});
  facts.tables[0].kind = 'p';
  ASSERT_TRUE(map_->learn(facts));
  ASSERT_TRUE(map_->learn(look_with({}, 200)));
  const Relation staging{1, {"public", "next"}, kColumns, nullptr, 7};
  EXPECT_EQ(map_->place(staging, Lsn::from_wire(199))->kind, Kind::leaf);
  EXPECT_EQ(map_->place(staging, Lsn::from_wire(200))->kind, Kind::unknown);
}

TEST_F(PartitionMapTest, AsksForANewStreamIfASkippedTableHasJoinedUnderAnotherName) {
  make();
  CatalogFacts facts = look_with({});
  facts.checkpoint.recorded_since = Lsn::from_wire(10);
  ASSERT_TRUE(map_->learn(facts));
  const Relation staging{1, {"public", "next"}, kColumns, nullptr, 7};
  ASSERT_TRUE(map_->check_stranger(staging, Lsn::from_wire(20), Lsn::from_wire(30)));
  ASSERT_EQ(map_->place(staging, Lsn::from_wire(110), Lsn::from_wire(120))->kind, Kind::stranger);
  const Result<> learned = map_->learn(look_with({{7, kRoot}}, 200));
  ASSERT_FALSE(learned);
  EXPECT_EQ(learned.error().code, "FILTER_OUTDATED");
}

TEST_F(PartitionMapTest, SkipsALookalikeOnlyWhereTheEventTriggerHasListedAllMembers) {
  make();
  CatalogFacts facts = look_with({});
  facts.checkpoint.recorded_since = Lsn::from_wire(50);
  ASSERT_TRUE(map_->learn(facts));
  EXPECT_FALSE(map_->check_stranger(relation(1, "other"), Lsn::from_wire(49), Lsn()));
  EXPECT_TRUE(map_->check_stranger(relation(1, "other"), Lsn::from_wire(50), Lsn()));
}

TEST_F(PartitionMapTest, AsksForANewStreamUntilTheFilterNamesEveryMember) {
  PartitionMap map = *PartitionMap::create({});
  StartPlan narrow;
  narrow.event_columns[kRoot] = kNeeded;
  narrow.plugin_options = {{"add-tables", "public.outbox"}};
  const CatalogFacts facts = look_with({{2, {"o'brien", "t"}}});
  for (const bool covered : {false, true}) {
    map.begin(narrow);
    map.extend_filter(narrow);
    EXPECT_EQ(map.learn(facts).has_value(), covered);
  }
  EXPECT_EQ(narrow.plugin_options.front().second, "public.outbox,o\\'brien.t");
}

TEST_F(PartitionMapTest, LeavesOutUnrelatedTablesUntilAMemberTakesTheNameOfOne) {
  make();
  const std::vector<Column> unrelated = {{"body", kJsonbOid}};
  const std::vector<Relation> settled = {relation(0, "files", unrelated), relation(0, "staging"),
                                         relation(0, "outbox_2024", unrelated),
                                         relation(0, "*", unrelated)};
  StartPlan first = plan();
  map_->leave_out(settled, first);
  EXPECT_EQ(first.plugin_options.at(0).second, "public.files");
  EXPECT_TRUE(map_->is_filtered());
  EXPECT_FALSE(map_->learn(look_with({{2, {"public", "files"}}})));

  StartPlan second = plan();
  map_->begin(second);
  map_->leave_out(settled, second);
  EXPECT_TRUE(second.plugin_options.empty());
  EXPECT_TRUE(map_->learn(look_with({{2, {"public", "files"}}})));
}

TEST_F(PartitionMapTest, RefusesAFormerPartitionThatIsNoName) {
  EXPECT_FALSE(PartitionMap::create({"a.b.c.d"}));
}

}  // namespace
}  // namespace outrider
