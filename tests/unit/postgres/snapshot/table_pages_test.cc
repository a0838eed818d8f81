#include "postgres/snapshot/table_pages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "postgres/snapshot/row_identity.h"

namespace outrider {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

PagedTable outbox() {
  PagedTable table;
  table.name = {"public", "outbox"};
  table.columns = {{"payload", kByteaOid}, {"id", kUuidOid}, {"Day \"x\"", kDateOid}};
  table.key = {2, 1};
  return table;
}

QueryResult columns(std::vector<std::vector<std::optional<std::string>>> rows) {
  for (auto& row : rows) row.emplace(row.begin(), "");
  return {{"cache", "number", "listed_children", "partitioned", "readable", "attname", "atttypid",
           "atttypmod", "key_position"},
          std::move(rows)};
}

TEST(TablePages, ReadsAPageInTheOrderOfTheKey) {
  const std::string sql = page_sql(outbox(), {{"2026-01-01", "it's"}, {"2026-02-01", "z"}});
  EXPECT_THAT(
      sql,
      HasSubstr("FROM public.outbox WHERE (\"outbox\".\"Day \"\"x\"\"\", \"outbox\".\"id\") > "
                "('2026-01-01', 'it''s') AND (\"outbox\".\"Day \"\"x\"\"\", \"outbox\".\"id\") <= "
                "('2026-02-01', 'z') ORDER BY \"outbox\".\"Day \"\"x\"\"\", \"outbox\".\"id\" "
                "LIMIT 1000"));
  EXPECT_THAT(sql, HasSubstr("< 1048576 ORDER BY c2, c1"));
}

TEST(TablePages, LeavesOutWhatHasNoBound) {
  PagedTable days = outbox();
  days.partitioned = true;
  EXPECT_EQ(count_sql(days, {}), "SELECT pg_catalog.count(*) AS count FROM public.outbox");
  EXPECT_EQ(last_key_sql(days),
            "SELECT \"outbox\".\"Day \"\"x\"\"\" AS k0, \"outbox\".\"id\" AS k1 FROM public.outbox "
            "ORDER BY "
            "\"outbox\".\"Day \"\"x\"\"\" DESC, \"outbox\".\"id\" DESC LIMIT 1");
  EXPECT_THAT(page_sql(days, {{}, {}, {"id = 1 -- one", "true"}}),
              HasSubstr("WHERE (id = 1 -- one\n) AND (true\n)"));
}

TEST(TablePages, ACursorNamesTheMemberAndAmongTwinsThePlace) {
  PagedTable table = outbox();
  table.shared_keys = true;
  const QueryResult page{{},
                         {{"", "7", "today", "16400", "(0,1)", "public.child"},
                          {"", "7", "today", "16400", std::nullopt, "public.child"}}};
  EXPECT_EQ(identity_of(table, page, 0), identity_of(table, page, 1));
  const SnapshotKey first = cursor_of(table, page, 0);
  const SnapshotKey last = cursor_of(table, page, 1);
  EXPECT_THAT(first, ElementsAre("today", "7", "16400", "(0,1)"));
  EXPECT_THAT(last, ElementsAre("today", "7", "16400"));
  EXPECT_THAT(cursor_for_new_snapshot(table, first), ElementsAre("today", "7", "16400", "(0,0)"));
  EXPECT_EQ(cursor_for_new_snapshot(table, last), last);
}

TEST(TablePages, AsksWhetherAConditionIsWholeWithinTwoKindsOfBrackets) {
  EXPECT_THAT(check_condition_sql(outbox(), "true -- all"),
              ElementsAre("EXPLAIN SELECT FROM public.outbox WHERE (true -- all\n)",
                          "EXPLAIN SELECT FROM public.outbox WHERE (ARRAY[true -- all\n]"
                          "::boolean[])[1]"));
}

TEST(TablePages, TakesColumnsAndKeyFromTheCatalogue) {
  const auto tables =
      take_paged_tables(columns({{"0", "", "f", "t", "payload", "25", "-1", std::nullopt},
                                 {"0", "", "f", "t", "id", "20", "-1", "2"},
                                 {"0", "", "f", "t", "day", "1082", "-1", "1"}}),
                        {{"public", "outbox"}});
  ASSERT_TRUE(tables) << tables.error().message;
  EXPECT_THAT(tables->front().columns,
              ElementsAre(Column{"payload", 25}, Column{"id", 20}, Column{"day", 1082}));
  EXPECT_THAT(tables->front().key, ElementsAre(2, 1));
}

TEST(TablePages, SaysWhatATableLacks) {
  const std::vector<QualifiedName> names = {{"public", "outbox"}};
  const auto missing = take_paged_tables(columns({}), names);
  ASSERT_FALSE(missing);
  EXPECT_THAT(missing.error().message, HasSubstr("does not exist"));
  QueryResult unreadable = columns({{"0", "", "f", "f", "id", "20", "-1", "1", "The relay"}});
  unreadable.columns.emplace_back("role");
  const auto hidden = take_paged_tables(unreadable, names);
  ASSERT_FALSE(hidden);
  EXPECT_THAT(hidden.error().hint, HasSubstr("GRANT SELECT ON public.outbox TO \"The relay\""));
  const auto no_key =
      take_paged_tables(columns({{"0", "", "f", "t", "id", "20", "-1", std::nullopt}}), names);
  ASSERT_FALSE(no_key);
  EXPECT_THAT(no_key.error().hint, HasSubstr("add a primary key"));
  for (const auto& error : {missing.error(), hidden.error(), no_key.error()}) {
    EXPECT_EQ(error.kind, ErrorKind::configuration);
  }
}

TEST(TablePages, GivesValuesInTheStreamsText) {
  const QueryResult page{{"c0", "c1", "c2"}, {{"\\x00ff", std::nullopt, "2026-01-01"}}};
  std::vector<ColumnValue> values;
  values_of(outbox(), page, 0, values);
  ASSERT_EQ(values.size(), 3U);
  EXPECT_EQ(values[0].text, "00ff") << "bytea without its prefix, as both decoders give it";
  EXPECT_EQ(values[1].state, ColumnValue::State::null);
  EXPECT_EQ(values[2].text, "2026-01-01");
  EXPECT_THAT(key_of(outbox(), page, 0), ElementsAre("2026-01-01", ""));
}

}  // namespace
}  // namespace outrider
