#include "core/route/table_rule.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace outrider {
namespace {

Result<TableRule> rule_of(std::vector<std::string> tables, std::vector<std::string> excluded = {}) {
  OutboxConfig outbox;
  outbox.tables = std::move(tables);
  outbox.exclude_tables = std::move(excluded);
  return TableRule::create(outbox);
}

TEST(TableRule, NamesKeepTheirMeaning) {
  const TableRule rule = rule_of({"Outbox", R"("a*"."b?")"}).value();
  EXPECT_FALSE(rule.has_patterns());
  EXPECT_EQ(rule.names(), (std::vector<QualifiedName>{{"public", "outbox"}, {"a*", "b?"}}));
  EXPECT_TRUE(rule.matches({"a*", "b?"}));
  EXPECT_FALSE(rule.matches({"ax", "bx"}));
}

TEST(TableRule, WildcardsStayWithinTheirPart) {
  const TableRule rule = rule_of({"Tenant_*.outbox", R"("Shop ""A"?."Events")", "box_*"}).value();
  EXPECT_TRUE(rule.matches({"tenant_", "outbox"}));
  EXPECT_TRUE(rule.matches({"tenant_Ü1", "outbox"}));
  EXPECT_TRUE(rule.matches({"Shop \"Aü", "Events"}));
  EXPECT_TRUE(rule.matches({"public", "box_1"}));
  EXPECT_FALSE(rule.matches({"Tenant_a", "outbox"}));
  EXPECT_FALSE(rule.matches({"tenant_a", "outbox_old"}));
  EXPECT_FALSE(rule.matches({"tenant_a", "x.outbox"}));
  EXPECT_FALSE(rule.matches({"other", "box_1"}));
  EXPECT_FALSE(rule.lists({"tenant_a", "outbox"}));
  EXPECT_EQ(rule.scopes(),
            (std::vector<QualifiedName>{{"", "outbox"}, {"", "Events"}, {"public", ""}}));
}

TEST(TableRule, TheSchemasOfMatchesAreNarrowedOnlyWhereThatIsCertain) {
  EXPECT_EQ(rule_of({"a?.outbox", "box_*"}).value().schema_regex(), "(?s)^(?:a[^.]|public)$");
  EXPECT_EQ(rule_of({R"("a.b".c*)"}).value().schema_regex(), "(?s)^(?:.*)$");
  EXPECT_EQ(rule_of({"/a.b/"}).value().schema_regex(), "(?s)^(?:.*)$");
}

TEST(TableRule, ExclusionsApplyToPatternsOnly) {
  const TableRule rule = rule_of({"*.*", "b.listed"}, {"a.template", "b.*", "/.*_old/"}).value();
  EXPECT_TRUE(rule.matches({"a", "outbox"}));
  EXPECT_TRUE(rule.matches({"b", "listed"}));
  for (const QualifiedName& name : std::vector<QualifiedName>{{"a", "template"},
                                                              {"b", "outbox"},
                                                              {"a", "outbox_old"},
                                                              {"pg_temp_3", "outbox"},
                                                              {"outrider", "dead_letters"}}) {
    EXPECT_FALSE(rule.matches(name)) << name.schema << '.' << name.table;
  }
}

TEST(TableRule, AnExpressionMatchesTheWholeNameInEitherCase) {
  const TableRule rule = rule_of({R"(/(?!t0)t\d{1,2}\.(out|in)[a-c_]ox/)", "/x.y|z.z/"}).value();
  EXPECT_TRUE(rule.matches({"T12", "OutBox"}));
  EXPECT_TRUE(rule.matches({"t1", "in_ox"}));
  EXPECT_TRUE(rule.matches({"z", "z"}));
  EXPECT_FALSE(rule.matches({"t123", "outbox"}));
  EXPECT_FALSE(rule.matches({"t01", "outbox"}));
  EXPECT_FALSE(rule.matches({"t1", "outbox2"}));
  EXPECT_FALSE(rule.matches({"x", "yy"}));
}

TEST(TableRule, WhatTheDatabaseWouldReadDifferentlyIsRefused) {
  for (const char* entry : {R"(/\bx/)", R"(/\p{L}/)", "/(?<n>a)/", "/a*+/", "/a{256}/", "/[a&&b]/",
                            "/[[:alpha:]]/", "/[Z-a]/", "/(a/", "/a)|(b/", "/(?=a)*/", "/[a/",
                            "/a{/", "a.b.*", "*.", "\"a.*", R"(tenant_.*\.outbox)"}) {
    const Result<TableRule> rule = rule_of({entry});
    ASSERT_FALSE(rule) << entry;
    EXPECT_NE(rule.error().message.find(entry), std::string::npos) << rule.error().message;
    EXPECT_FALSE(is_table_pattern(entry));
  }
}

}  // namespace
}  // namespace outrider
