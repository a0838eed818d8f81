#include "postgres/client/query_result.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(QueryResult, TellsNullFromEmptyText) {
  QueryResult rows{{"a", "b"}, {{std::string("x"), std::nullopt}}};
  EXPECT_EQ(rows.column("b"), 1U);
  EXPECT_EQ(rows.value(0, "a"), "x");
  EXPECT_FALSE(rows.value(0, "b").has_value());
  EXPECT_EQ(rows.text(0, "b"), "");
}

TEST(QueryResult, NullIsNeitherTrueNorFalse) {
  const QueryResult rows{{"a"}, {{std::string("t")}, {std::string("f")}, {std::nullopt}}};
  EXPECT_TRUE(rows.is_true(0, "a"));
  EXPECT_FALSE(rows.is_false(0, "a"));
  EXPECT_FALSE(rows.is_true(1, "a"));
  EXPECT_TRUE(rows.is_false(1, "a"));
  EXPECT_FALSE(rows.is_true(2, "a"));
  EXPECT_FALSE(rows.is_false(2, "a"));
}

TEST(QueryResultDeathTest, AColumnWeDidNotAskForIsOurBug) {
  QueryResult rows{{"a"}, {}};
  EXPECT_DEATH((void)rows.column("b"), "names this column");
}

}  // namespace
}  // namespace outrider
