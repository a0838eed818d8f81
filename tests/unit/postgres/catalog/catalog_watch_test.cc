#include "postgres/catalog/catalog_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fake_catalog.h"

namespace outrider {
namespace {

using Kind = CatalogReport::Kind;
using ::testing::HasSubstr;
using ::testing::Not;

Row healthy() { return healthy_catalog_row(); }

SourceConfig source_config() {
  SourceConfig source;
  source.slot = "orders";
  source.publication = "orders";
  return source;
}

OutboxConfig outbox_config() {
  OutboxConfig outbox;
  outbox.tables = {"public.outbox"};
  return outbox;
}

/// Takes a look, again if its tables become suspects, and reports its doubts if it has any.
CatalogReport take_and_settle(CatalogWatch& watch, const QueryResult& rows) {
  CatalogReport report = watch.take(rows);
  if (watch.statement().find("NULL AS written_members") == std::string::npos) {
    report = watch.take(rows);
  }
  const std::vector<TableDoubt> doubts = watch.take_doubts();
  return doubts.empty() ? report : report_on(Kind::doubt, doubts);
}

class CatalogWatchTest : public ::testing::Test {
 protected:
  CatalogWatchTest() : watch_(source_config(), outbox_config()) {
    begin(Plugin::pgoutput);
  }

  void begin(Plugin plugin, bool new_slot = false) {
    watch_.begin({plugin, 150020, Lsn::from_wire(0x500), new_slot});
  }
  CatalogReport look(const Row& row) { return take_and_settle(watch_, rows_of({row})); }
  /// A good look, then this one at 0/2000.
  CatalogReport then(Row row) {
    EXPECT_EQ(look(healthy()).kind, Kind::nothing);
    row["lsn"] = "0/2000";
    row["oldest_xid"] = "950";
    row["next_xid"] = "951";
    return look(row);
  }

  CatalogWatch watch_;
};

TEST_F(CatalogWatchTest, HasNothingToSayWhenNothingChanged) {
  EXPECT_EQ(then(healthy()).kind, Kind::nothing);
  EXPECT_EQ(watch_.last_good(), Lsn::from_wire(0x2000));
}

TEST_F(CatalogWatchTest, NamesBoundsAndRepairWhenTheTableLeftThePublication) {
  Row row = healthy();
  row["member"] = row["member_xmin"] = std::nullopt;
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.what, HasSubstr("public.outbox is not in publication \"orders\""));
  EXPECT_THAT(report.rows, HasSubstr("written after 0/1000 may never arrive"));
  EXPECT_THAT(report.rows, HasSubstr("still in force at 0/2000"));
  EXPECT_THAT(report.hint, HasSubstr("ALTER PUBLICATION orders ADD TABLE public.outbox"));
  EXPECT_THAT(report.rows, testing::EndsWith("age(xmin) <= age('900'::xid)"));
  EXPECT_EQ(watch_.last_good(), Lsn::from_wire(0x1000));
}

TEST_F(CatalogWatchTest, FindsATableThatWasOutAndBackBetweenTwoLooks) {
  Row row = healthy();
  row["member"] = "16502";
  row["member_xmin"] = "940";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.what, HasSubstr("taken out of publication \"orders\" and added again "
                                     "(16501 -> 16502)"));
  EXPECT_THAT(report.rows, HasSubstr("after 0/1000 and before 0/2000 may never arrive"));
  EXPECT_THAT(report.rows,
              HasSubstr("age(xmin) <= age('900'::xid) AND age(xmin) > age('951'::xid)"));
}

TEST_F(CatalogWatchTest, KeepsTheLowerBoundWhileSomebodyChangesTheCatalogue) {
  EXPECT_EQ(look(healthy()).kind, Kind::nothing);
  Row busy = healthy();
  busy["lsn"] = "0/1800";
  busy["oldest_xid"] = "920";
  busy["xmaxes"] = "0,0,0,0,920";
  EXPECT_EQ(look(busy).kind, Kind::nothing);
  EXPECT_EQ(watch_.last_good(), Lsn::from_wire(0x1000));
  busy["xmaxes"] = "0,0,0,0,919";  // Rolled back.
  EXPECT_EQ(look(busy).kind, Kind::nothing);
  EXPECT_EQ(watch_.last_good(), Lsn::from_wire(0x1800));
}

TEST_F(CatalogWatchTest, StopsForARowFilterAndPrintsTheTransactionThatTakesItAway) {
  Row row = healthy();
  row["member"] = "16502";
  row["has_filter"] = "t";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.what, HasSubstr("row filter for public.outbox"));
  EXPECT_THAT(report.hint, HasSubstr("BEGIN; ALTER PUBLICATION orders DROP TABLE public.outbox; "
                                     "ALTER PUBLICATION orders ADD TABLE public.outbox; COMMIT"));
}

TEST(CatalogWatchOfAFilteredTable, AcceptsTheFilterAndDoubtsItsReplacement) {
  SourceConfig source = source_config();
  source.allow_row_filter = true;
  CatalogWatch watch(source, outbox_config());
  watch.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x500), false});
  Row row = healthy();
  row["has_filter"] = "t";
  EXPECT_EQ(watch.take(rows_of({row})).kind, Kind::nothing);
  row["member"] = "16502";
  EXPECT_EQ(take_and_settle(watch, rows_of({row})).kind, Kind::doubt);
}

TEST_F(CatalogWatchTest, ARowFilterDoesNotCountWhenTheSchemaIsPublished) {
  Row row = healthy();
  row["schema_member"] = "16600";
  EXPECT_EQ(look(row).kind, Kind::nothing);
  row["has_filter"] = "t";
  row["member"] = "16502";
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, DoubtsASwapWhoseNewTableJoinedLater) {
  Row row = healthy();
  row["oid"] = "16700";
  row["type_xmin"] = "940";
  row["member"] = "16502";
  row["member_xmin"] = "941";
  row["moved_table"] = "outbox_old";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.what, HasSubstr("replaced by another table (16400 -> 16700)"));
  row["member"] = std::nullopt;
  EXPECT_THAT(look(row).what, HasSubstr("is not in publication"));
}

TEST_F(CatalogWatchTest, GoesOnAfterASwapWithinOneTransaction) {
  Row row = healthy();
  row["oid"] = "16700";
  row["type_xmin"] = row["member_xmin"] = "940";
  row["member"] = "16502";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::changed);
  EXPECT_THAT(report.what, HasSubstr("replaced by another table"));
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, ASwapUnderAPublicationOfAllTablesMissesNothing) {
  Row row = healthy();
  row["puballtables"] = "t";
  row["member"] = row["member_xmin"] = std::nullopt;
  EXPECT_EQ(look(row).kind, Kind::nothing);
  row["oid"] = "16700";
  row["type_xmin"] = "940";
  EXPECT_EQ(look(row).kind, Kind::changed);
}

TEST_F(CatalogWatchTest, RenamedAwayAndBackLeavesATrace) {
  for (Plugin plugin : {Plugin::pgoutput, Plugin::wal2json}) {
    watch_ = CatalogWatch(source_config(), outbox_config());
    begin(plugin);
    Row row = healthy();
    row["type_xmin"] = "940";
    CatalogReport report = then(row);
    EXPECT_EQ(report.kind, Kind::doubt);
    EXPECT_THAT(report.what, HasSubstr("another name or schema for a while"));
  }
}

TEST_F(CatalogWatchTest, SaysWhereARenamedTableIs) {
  begin(Plugin::wal2json);
  Row row = healthy();
  row["oid"] = row["type_xmin"] = std::nullopt;
  row["moved_table"] = "my events";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.what, HasSubstr("(public.outbox -> public.\"my events\")"));
  EXPECT_THAT(report.hint, HasSubstr("ALTER TABLE public.\"my events\" RENAME TO outbox;"));
}

TEST_F(CatalogWatchTest, BringsATableBackFromAnotherSchemaAndName) {
  Row row = healthy();
  row["oid"] = std::nullopt;
  row["moved_schema"] = "attic";
  row["moved_table"] = "old";
  EXPECT_THAT(then(row).hint, HasSubstr("ALTER TABLE attic.old RENAME TO outbox; "
                                        "ALTER TABLE attic.outbox SET SCHEMA public;"));
  row["moved_schema"] = row["moved_table"] = std::nullopt;
  EXPECT_THAT(look(row).what, HasSubstr("does not exist any more"));
}

TEST_F(CatalogWatchTest, Wal2jsonDoesNotCareForPublications) {
  begin(Plugin::wal2json);
  Row row = healthy();
  row["publication"] = row["member"] = row["member_xmin"] = std::nullopt;
  EXPECT_EQ(then(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, AnotherOwnerMayCoverARenameOnlyUnderWal2json) {
  for (const auto& [plugin, kind] :
       {std::pair(Plugin::pgoutput, Kind::changed), std::pair(Plugin::wal2json, Kind::doubt)}) {
    watch_ = CatalogWatch(source_config(), outbox_config());
    begin(plugin);
    Row row = healthy();
    row["owner"] = "11";
    row["type_xmin"] = "940";
    EXPECT_EQ(then(row).kind, kind);
    row["type_xmin"] = "941";  // To a third owner and back.
    row["written_with_indexes"] = "t";
    EXPECT_EQ(look(row).kind, kind);
    row["type_xmin"] = row["schema_xmin"] = "942";  // SET SCHEMA writes the indexes too.
    EXPECT_EQ(look(row).kind, Kind::doubt);
  }
}

TEST_F(CatalogWatchTest, ASwapThatPublishesInASavepointOrBeforehandDoesNotStop) {
  Row row = healthy();
  row["oid"] = "16700";
  row["type_xmin"] = "940";
  row["member"] = "16502";
  row["member_xmin"] = "941";
  row["member_command"] = "3";
  EXPECT_EQ(then(row).kind, Kind::doubt);
  row["oid"] = "16800";
  row["type_xmin"] = "960";
  row["member"] = "16503";
  row["member_xmin"] = "945";
  EXPECT_EQ(look(row).kind, Kind::changed);
}

TEST_F(CatalogWatchTest, AnAttachedPartitionIsNoDriftButAnUnloggedOneIs) {
  Row row = healthy();
  row["relkind"] = "p";
  row["leaves"] = "2 (aa)";
  EXPECT_EQ(look(row).kind, Kind::nothing);
  row["leaves"] = "3 (bb)";
  CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::changed);
  EXPECT_THAT(report.what, HasSubstr("(2 (aa) -> 3 (bb))"));
  row["bad_leaf"] = "public.outbox_3";
  EXPECT_EQ(look(row).kind, Kind::drift);
}

TEST_F(CatalogWatchTest, FlippingTheRootMattersForPartitionedTablesOnly) {
  Row row = healthy();
  row["pubviaroot"] = "f";
  row["publication_xmin"] = "940";
  EXPECT_EQ(then(row).kind, Kind::doubt);
  row["relkind"] = "p";
  CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.hint, HasSubstr("publish_via_partition_root = true"));
}

struct Flaw {
  const char* name;
  const char* field;
  const char* value;
  const char* what;
};

class CatalogFlaw : public CatalogWatchTest, public ::testing::WithParamInterface<Flaw> {};

TEST_P(CatalogFlaw, IsDriftWithItsOwnWords) {
  Row row = healthy();
  row[GetParam().field] =
      GetParam().value == nullptr ? std::optional<std::string>() : std::string(GetParam().value);
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.what, HasSubstr(GetParam().what));
  EXPECT_THAT(report.hint, HasSubstr("put it back: "));
}

INSTANTIATE_TEST_SUITE_P(
    All, CatalogFlaw,
    ::testing::Values(Flaw{"Unlogged", "relpersistence", "u", "became unlogged"},
                      Flaw{"Partition", "relispartition", "t", "became a partition"},
                      Flaw{"View", "relkind", "v", "no longer a table"},
                      Flaw{"NoInsert", "pubinsert", "f", "does not publish inserts"},
                      Flaw{"NoPublication", "publication", nullptr, "does not exist any more"}),
    [](const auto& flaw) { return std::string(flaw.param.name); });

TEST_F(CatalogWatchTest, ReportsAPublicationThatWasDroppedAndMadeAgain) {
  Row row = healthy();
  row["publication"] = "16900";
  row["publication_xmin"] = row["member_xmin"] = "940";
  row["member"] = "16901";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.what, HasSubstr("dropped and made again (16500 -> 16900)"));
  row["publication"] = "17000";
  row["publication_xmin"] = "960";
  row["member_xmin"] = "961";
  EXPECT_EQ(look(row).kind, Kind::doubt);
  row["member"] = "17001";
  row["member_xmin"] = "960";
  row["column_list"] = "id, payload";
  EXPECT_EQ(look(row).kind, Kind::drift);
}

TEST_F(CatalogWatchTest, DoubtsButGoesOnAfterAnAlterThatShowsNothing) {
  Row row = healthy();
  row["publication_xmin"] = "940";
  CatalogReport report = then(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.rows, HasSubstr("after 0/1000 and before 0/2000"));
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, RemembersAcrossStreams) {
  EXPECT_EQ(look(healthy()).kind, Kind::nothing);
  begin(Plugin::pgoutput);
  Row row = healthy();
  row["member"] = "16502";
  EXPECT_EQ(look(row).kind, Kind::doubt);
}

TEST_F(CatalogWatchTest, AFirstLookThatIsBadHasTheStreamsStartAsItsBound) {
  Row row = healthy();
  row["member"] = std::nullopt;
  row["catalog_xmin"] = "690";
  CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::drift);
  EXPECT_THAT(report.rows, HasSubstr("written after 0/500"));
}

// The start: a relay without memory -----------------------------------------------------------

TEST_F(CatalogWatchTest, WarnsAtTheStartOfAMembershipYoungerThanTheSlotsCatalogue) {
  Row row = healthy();
  row["catalog_xmin"] = "705";
  row["restart_lsn"] = "0/400";
  CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.what, HasSubstr("added to publication \"orders\" by transaction 710"));
  EXPECT_THAT(report.rows, HasSubstr("after 0/400 and before 0/1000"));
  EXPECT_THAT(report.rows, HasSubstr("age('705'::xid)"));
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

// The number that the slot begins with may be an older slot's (its catalog_xmin is the least of
// all).
TEST_F(CatalogWatchTest, DoesNotWarnOfWhatTheProcessBeforeHasSeenGood) {
  Row row = healthy();
  row["catalog_xmin"] = "705";
  EXPECT_EQ(look(row).kind, Kind::doubt);
  const std::string seen(watch_.seen());
  EXPECT_FALSE(seen.empty());

  watch_ = CatalogWatch(source_config(), outbox_config());
  begin(Plugin::pgoutput);
  watch_.remember(seen, false, {});
  EXPECT_EQ(look(row).kind, Kind::nothing);

  watch_ = CatalogWatch(source_config(), outbox_config());
  begin(Plugin::pgoutput);
  watch_.remember(seen, false, {});
  row["member"] = "16502";  // Out and back, while no relay ran.
  row["member_xmin"] = "720";
  EXPECT_EQ(look(row).kind, Kind::doubt);
  EXPECT_NE(watch_.seen(), seen);
}

TEST_F(CatalogWatchTest, TellsTheInitialSetupFromALaterChangeWhenTheSlotsXminMayBeInherited) {
  for (const bool unused : {true, false}) {
    for (const bool added_later : {false, true}) {
      watch_ = CatalogWatch(source_config(), outbox_config());
      begin(Plugin::pgoutput);
      watch_.remember("", unused, {});
      Row row = healthy();
      row["catalog_xmin"] = "600";
      row["other_slots"] = unused ? "f" : "t";
      row["member_xmin"] = added_later ? "720" : "710";
      EXPECT_EQ(look(row).kind, added_later ? Kind::doubt : Kind::nothing);
    }
  }
}

TEST_F(CatalogWatchTest, TakesOverWhatAnotherRelayHasSeenSince) {
  look(healthy());
  CatalogWatch other(source_config(), outbox_config());
  other.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x2000), false});
  Row row = healthy();
  row["lsn"] = "0/3000";
  row["member"] = "16502";
  other.take(rows_of({row}));
  watch_.end_tenure();
  begin(Plugin::pgoutput);
  watch_.remember(other.seen(), false, {});
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, DoesNotWarnOfATableThatJoinedAtItsBirth) {
  Row row = healthy();
  row["catalog_xmin"] = "705";
  row["publication_xmin"] = "600";
  row["type_xmin"] = "710";
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, WarnsAtTheStartOfATableNamedSinceUnderWal2json) {
  begin(Plugin::wal2json);
  Row row = healthy();
  row["catalog_xmin"] = "700";
  row["created_xmin"] = "650";
  CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.what, HasSubstr("was renamed, moved"));
}

TEST_F(CatalogWatchTest, ComparesTransactionsAsTheServerDoes) {
  EXPECT_TRUE(xid_precedes(5, 6));
  EXPECT_FALSE(xid_precedes(6, 6));
  EXPECT_TRUE(xid_precedes(4'294'967'290U, 10));  // Around the end of the numbers.
  EXPECT_FALSE(xid_precedes(10, 4'294'967'290U));
  EXPECT_TRUE(xid_precedes(2, 4'294'967'290U));  // Frozen: before all.
  Row row = healthy();
  row["catalog_xmin"] = "4294967290";
  row["next_xid"] = "4294967299";  // With an epoch: 3.
  row["type_xmin"] = row["publication_xmin"] = "3000000000";
  row["member_xmin"] = "1";
  EXPECT_EQ(look(row).kind, Kind::nothing);
  watch_ = CatalogWatch(source_config(), outbox_config());
  begin(Plugin::pgoutput);
  row["next_xid"] = "4294967310";
  row["member_xmin"] = "4";
  EXPECT_EQ(look(row).kind, Kind::doubt);
}

TEST_F(CatalogWatchTest, TakesANumberFromTheFutureForAnOldOne) {
  Row row = healthy();
  row["catalog_xmin"] = "890";
  row["member_xmin"] = "2000000000";  // Frozen, more than half of all numbers ago.
  EXPECT_EQ(look(row).kind, Kind::nothing);
}

TEST_F(CatalogWatchTest, AsksForTheSlotAtTheFirstLookOnlyAndNotForANewSlot) {
  EXPECT_THAT(watch_.statement(), HasSubstr("WHERE true AND slot_name = 'orders'"));
  begin(Plugin::pgoutput, true);
  EXPECT_THAT(watch_.statement(), HasSubstr("WHERE false AND slot_name"));
  begin(Plugin::pgoutput);
  look(healthy());
  EXPECT_THAT(watch_.statement(), HasSubstr("WHERE false AND slot_name"));
  EXPECT_THAT(watch_.statement(), HasSubstr(R"('{"16400"}'::oid[])"));
}

TEST_F(CatalogWatchTest, AsksFourteenOnlyForWhatItHas) {
  watch_.begin({Plugin::pgoutput, 140010, Lsn(), false});
  EXPECT_THAT(watch_.statement(), Not(HasSubstr("prqual")));
  EXPECT_THAT(watch_.statement(), Not(HasSubstr("pg_publication_namespace")));
  watch_.begin({Plugin::pgoutput, 180000, Lsn(), false});
  EXPECT_THAT(watch_.statement(), HasSubstr("pg_publication_namespace"));
}

TEST_F(CatalogWatchTest, AGapThatTheSlotHasPassedBeginsAtTheStoredCheckpoint) {
  look(healthy());
  const std::string seen(watch_.seen());
  watch_ = CatalogWatch(source_config(), outbox_config());
  watch_.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x3000), false});
  watch_.remember(seen, false, {});
  Row row = healthy();
  row["lsn"] = row["restart_lsn"] = "0/3000";
  row["catalog_xmin"] = row["oldest_xid"] = row["next_xid"] = "960";
  row["member_xmin"] = "940";
  const CatalogReport report = look(row);
  EXPECT_EQ(report.kind, Kind::doubt);
  EXPECT_THAT(report.rows, HasSubstr("after 0/1000 and before 0/3000"));
  EXPECT_THAT(report.rows, HasSubstr("age(xmin) <= age('900'::xid)"));
}

TEST_F(CatalogWatchTest, KeepsWhatWasStoredUntilItsFirstLook) {
  watch_.remember("", true, {});
  look(healthy());
  const std::string seen(watch_.seen());
  watch_ = CatalogWatch(source_config(), outbox_config());
  begin(Plugin::pgoutput);
  watch_.remember(seen, false, {});
  EXPECT_EQ(watch_.seen(), seen);
}

TEST_F(CatalogWatchTest, TrustsTheEventTriggerOnlyWhileItsLogIsUnbroken) {
  Row row = healthy();
  row["traces"] = "t16400,g720";
  row["log"] = "1";
  row["recorded_since"] = "0/300";
  EXPECT_EQ(look(row).kind, Kind::repeat);
  EXPECT_EQ(look(row).kind, Kind::nothing);
  row["member"] = "16502";
  EXPECT_EQ(look(row).kind, Kind::nothing);
  row["member"] = "16503";
  row["recorded_since"] = "0/900";
  EXPECT_EQ(look(row).kind, Kind::doubt);
}

TEST_F(CatalogWatchTest, AProbeSufficesOnlyWithAnUnbrokenLogOfTheTrigger) {
  const auto suffices = [this](const char* log, const char* since, const char* xmaxes) {
    Row row = healthy();
    row["log"] = log;
    row["recorded_since"] = since;
    row["xmaxes"] = xmaxes;
    look(row);
    look(row);
    return watch_.probe_suffices();
  };
  EXPECT_FALSE(suffices("0", "0/300", "0"));
  EXPECT_FALSE(suffices("1", "", "0"));
  EXPECT_FALSE(suffices("1", "0/300", "900")) << "DDL is in progress";
  EXPECT_TRUE(suffices("1", "0/300", "0"));
  CatalogFacts probed;
  probed.lsn = Lsn::from_wire(0x5000);
  int probes = 0;
  for (; watch_.probe_suffices(); ++probes) watch_.unchanged(probed);
  EXPECT_EQ(probes, 20);
  EXPECT_EQ(watch_.last_good(), probed.lsn);
}

// Patterns ------------------------------------------------------------------------------------

class CatalogPatternTest : public ::testing::Test {
 protected:
  CatalogPatternTest() : watch_(source_config(), pattern_config()) {
    watch_.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x500), true});
    watch_.remember("", true, {});
    EXPECT_EQ(look({}).kind, Kind::nothing);
  }

  static OutboxConfig pattern_config() {
    OutboxConfig outbox;
    outbox.tables = {"*.outbox"};
    return outbox;
  }

  /// Created and published by one transaction after the first look.
  static Row tenant() {
    Row row = healthy();
    row["listed"] = "f";
    row["type_xmin"] = row["created_xmin"] = row["member_xmin"] = "900";
    row["joined_before_inserts"] = "t";
    return row;
  }

  CatalogReport look(std::vector<Row> rows) {
    Row patterns = tenant();
    patterns["oid"] = patterns["traces"] = patterns["member"] = std::nullopt;
    patterns["schema_name"] = patterns["table_name"] = "";
    rows.push_back(patterns);
    return take_and_settle(watch_, rows_of(rows));
  }

  CatalogWatch watch_;
};

TEST_F(CatalogPatternTest, AMatchComesAndGoesWithoutAWord) {
  EXPECT_EQ(look({tenant()}).kind, Kind::nothing);
  EXPECT_TRUE(watch_.state().relays("16400"));
  EXPECT_EQ(look({}).kind, Kind::nothing);
}

TEST_F(CatalogPatternTest, AnUnpublishedMatchStopsNothingAndIsAGapOnceItIsPublished) {
  Row row = tenant();
  row["member"] = row["member_xmin"] = std::nullopt;
  EXPECT_EQ(look({row}).kind, Kind::nothing);
  ASSERT_EQ(watch_.unrelayed().size(), 1U);
  EXPECT_THAT(watch_.unrelayed()[0].repair, HasSubstr("ADD TABLE public.outbox"));
  EXPECT_FALSE(watch_.state().relays("16400"));
  EXPECT_EQ(look({tenant()}).kind, Kind::doubt);
}

TEST_F(CatalogPatternTest, ATableThatGotItsNameOrMembershipLaterIsInDoubt) {
  int oid = 16400;
  for (const char* later : {"type_xmin", "member_xmin"}) {
    Row row = tenant();
    row["oid"] = std::to_string(++oid);
    row["traces"] = "t" + std::to_string(oid);
    row[later] = "901";
    row["joined_before_inserts"] = std::nullopt;
    EXPECT_EQ(look({row}).kind, Kind::doubt) << later;
  }
}

TEST_F(CatalogPatternTest, TheNextProcessHasTheGapAndRaisesNoSecond) {
  Row seeded = tenant();
  seeded["joined_before_inserts"] = "f";
  EXPECT_EQ(look({seeded}).kind, Kind::doubt);
  ASSERT_EQ(watch_.gaps().gaps().size(), 1U);

  CatalogWatch next(source_config(), pattern_config());
  next.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x500), false});
  next.remember(watch_.seen(), false, {});
  EXPECT_EQ(take_and_settle(next, rows_of({seeded})).kind, Kind::nothing);
  EXPECT_EQ(next.gaps().gaps(), watch_.gaps().gaps());
}

TEST_F(CatalogWatchTest, AGapSpansTheTimeBetweenTwoLooksAndKnowsOfATruncate) {
  Row row = healthy();
  row["member"] = "16502";
  row["now_ms"] = row["time_ms"] = "5000";
  then(row);
  row["member"] = "16503";
  row["now_ms"] = "9000";
  row["traces"] = "t16400,v17000";
  look(row);
  const std::vector<Gap>& gaps = watch_.gaps().gaps();
  ASSERT_EQ(gaps.size(), 2U);
  EXPECT_EQ(gaps[0].table, "public.outbox");
  EXPECT_EQ(gaps[0].from, WallTime(std::chrono::milliseconds(999)));
  EXPECT_EQ(gaps[0].until, WallTime(std::chrono::milliseconds(5'000)));
  EXPECT_FALSE(gaps[0].rows_may_be_gone);
  EXPECT_TRUE(gaps[1].rows_may_be_gone);
}

TEST_F(CatalogWatchTest, ARewriteAtAHandOverEmptiesNoTableWithoutACrash) {
  begin(Plugin::wal2json);
  Row row = healthy();
  row["server_run"] = "7";
  look(row);
  const std::string seen(watch_.seen());
  row["lsn"] = "0/2000";
  row["traces"] = "t16400,r940";
  for (const bool has_crashed : {false, true}) {
    watch_ = CatalogWatch(source_config(), outbox_config());
    begin(Plugin::wal2json);
    watch_.remember(seen, false, {});
    row["server_run"] = has_crashed ? "8" : "7";
    look(row);
    ASSERT_EQ(watch_.gaps().gaps().size(), 1U);
    EXPECT_EQ(watch_.gaps().gaps()[0].rows_may_be_gone, has_crashed);
  }
}

TEST_F(CatalogWatchTest, ATableThatNeverHadARowHasNoGap) {
  Row row = healthy();
  row["member"] = "16502";
  row["written_members"] = "[]";
  EXPECT_EQ(then(row).kind, Kind::changed);
  EXPECT_TRUE(watch_.gaps().gaps().empty());
}

TEST_F(CatalogWatchTest, ATableThatAPublicationOfAllTablesExceptsIsDrift) {
  Row row = healthy();
  row["puballtables"] = "t";
  row["excepted"] = "public.outbox";
  EXPECT_EQ(then(row).kind, Kind::drift);
  EXPECT_EQ(watch_.gaps().gaps().size(), 1U);
}

TEST(CatalogReport, NamesNoTransactionsForRowsOfAnyAge) {
  std::vector<TableDoubt> settled(2);
  settled[0].table = {"a", "outbox"};
  settled[0].finding.older_rows = true;
  settled[1].table = {"b", "outbox"};
  for (TableDoubt& each : settled) each.span.from_xid = 900;
  const CatalogReport report = report_on(Kind::doubt, settled);
  EXPECT_THAT(report.rows, Not(HasSubstr("xmin")));
  EXPECT_THAT(report.hint, HasSubstr("outrider repair --apply"));
}

}  // namespace
}  // namespace outrider
