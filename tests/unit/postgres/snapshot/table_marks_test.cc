#include "postgres/snapshot/table_marks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using testing::HasSubstr;

TEST(TableMarks, AsksForEachTableWithWhatIsKnownOfIt) {
  const std::string sql =
      table_marks_sql({{"public", "outbox"}, {"Shop", "it's"}}, {{"16400", "-42", "id 20"}});
  EXPECT_THAT(sql, HasSubstr("(0, 'public', 'outbox', 'public.outbox', '16400'::pg_catalog.oid), "
                             "(1, 'Shop', 'it''s', '\"Shop\".\"it''s\"', NULL::pg_catalog.oid)"));
}

TEST(TableMarks, ATableThatTheSnapshotDoesNotSeeIsNotIntact) {
  const QueryResult rows{{"number", "newest", "files", "known", "intact", "has_members"},
                         {{"1", "16400", "-42", "7", "t", "f"}}};
  const std::vector<SeenTable> seen = take_table_marks(rows, 2);
  ASSERT_EQ(seen.size(), 2U);
  EXPECT_FALSE(seen[0].intact);
  EXPECT_TRUE(seen[1].intact);
  EXPECT_EQ(seen[1].mark, (TableMark{"16400", "-42", {}}));
  EXPECT_EQ(seen[1].known, "7");
}

}  // namespace
}  // namespace outrider
