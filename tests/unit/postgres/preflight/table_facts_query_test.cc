#include "postgres/preflight/table_facts_query.h"

#include <gmock/gmock.h>

namespace outrider {
namespace {

using ::testing::HasSubstr;

const QueryResult kAnswer = {
    {"place", "known", "not_null", "in_key", "default_expression", "depth", "modifier", "oid",
     "typname", "typtype", "typcategory", "labels", "element_oid", "element_typname",
     "element_typtype", "element_typcategory", "element_labels"},
    {{"0", "t", "t", "t", "gen_random_uuid()", "0", "-1", "2950", "uuid", "b", "U", std::nullopt,
      std::nullopt, std::nullopt, std::nullopt, std::nullopt, std::nullopt},
     {"1", "t", "f", "f", std::nullopt, "2", "655366", "1700", "numeric", "b", "N", std::nullopt,
      std::nullopt, std::nullopt, std::nullopt, std::nullopt, std::nullopt},
     {"2", "f", std::nullopt, std::nullopt, std::nullopt, "0", "-1", "16384", "_kind", "b", "A",
      std::nullopt, "16385", "kind", "e", "E", "red,green"}}};

Relation relation() {
  return Relation{
      1, {"public", "o'utbox"}, {{"id", kUuidOid}, {"amount", 16'500, 7}, {"kinds", 1}}};
}

TEST(TableFactsQuery, AsksForEachColumnByNameTypeAndModifier) {
  const std::string sql = table_facts_sql(relation());
  EXPECT_THAT(sql, HasSubstr("c.relname = 'o''utbox'"));
  EXPECT_THAT(sql, HasSubstr("(1, 'amount', '16500'::oid, 7)"));
}

TEST(TableFactsQuery, KeepsTheOrderOfTheRelation) {
  const TableFacts facts = take_table_facts(relation(), kAnswer);
  ASSERT_EQ(facts.columns.size(), 3U);
  EXPECT_TRUE(facts.columns[0].not_null && facts.columns[0].in_key);
  EXPECT_EQ(facts.columns[0].default_expression, "gen_random_uuid()");
  EXPECT_TRUE(facts.columns[1].is_domain);
  EXPECT_EQ(facts.columns[1].type_modifier, 655'366);
  EXPECT_FALSE(facts.columns[2].known);
  EXPECT_EQ(facts.columns[2].element->enum_labels, "red,green");
}

TEST(TableFactsQuery, ATableThatIsGoneHasColumnsWithoutFacts) {
  const TableFacts facts = take_table_facts(relation(), QueryResult{kAnswer.columns, {}});
  ASSERT_EQ(facts.columns.size(), 3U);
  EXPECT_FALSE(facts.columns[0].known);
}

}  // namespace
}  // namespace outrider
