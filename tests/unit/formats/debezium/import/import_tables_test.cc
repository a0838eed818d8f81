// Which tables the imported configuration relays, now and later.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "base/json.h"
#include "core/route/table_rule.h"
#include "core/route/topic_pattern.h"
#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/regex_rest.h"

namespace outrider {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ImportTables : public ::testing::Test {
 protected:
  /// `settings`: lines of a properties file.
  Result<> import(const std::string& settings) {
    request_.bootstrap_servers = "k:9092";
    request_.find_tables = [this](const TableSearch&) { return found_; };
    OUTRIDER_TRY(
        const ConnectorImport made,
        import_connector("connector.class=io.debezium.connector.postgresql.PostgresConnector\n"
                         "database.hostname=db\ndatabase.user=u\ndatabase.dbname=shop\n"
                         "topic.prefix=my.srv\ntransforms=route\n"
                         "transforms.route.type=io.debezium.transforms.outbox.EventRouter\n" +
                             settings,
                         request_));
    notices_ = made.notices;
    outbox_.tables = list_in(made.yaml, " tables: ");
    outbox_.exclude_tables = list_in(made.yaml, " exclude_tables: ");
    OUTRIDER_TRY(rule_, TableRule::create(outbox_));
    return made.check();
  }

  static std::vector<std::string> list_in(const std::string& yaml, const std::string& key) {
    std::vector<std::string> items;
    const std::size_t at = yaml.find(key);
    if (at == std::string::npos) return items;
    const std::size_t begin = at + key.size();
    const JsonDom list = JsonDom::parse(yaml.substr(begin, yaml.find('\n', at) - begin)).value();
    for (const JsonDom& item : list.elements()) items.push_back(item.text());
    return items;
  }

  static std::string predicate(const std::string& pattern) {
    return "transforms.route.predicate=p\npredicates=p\n"
           "predicates.p.type=org.apache.kafka.connect.transforms.predicates.TopicNameMatches\n"
           "predicates.p.pattern=" +
           pattern + "\n";
  }

  ImportRequest request_;
  std::vector<FoundTable> found_ = {{{"tenant_a", "outbox"}, {}}};
  std::vector<std::string> notices_;
  OutboxConfig outbox_;
  TableRule rule_;
};

TEST_F(ImportTables, APatternStaysOneAndMayWaitForItsFirstMatch) {
  found_.clear();
  ASSERT_TRUE(import("table.include.list=tenant_.*[.]outbox"));
  EXPECT_THAT(outbox_.tables, ElementsAre("/tenant_.*[.]outbox/"));
  EXPECT_TRUE(rule_.matches({"Tenant_B", "outbox"}));
}

TEST_F(ImportTables, AllListsHoldForLaterTables) {
  ASSERT_TRUE(
      import("table.include.list=.*[.]outbox\ntable.exclude.list=.*_old[.].*\n"
             "schema.include.list=^tenant_.*$|shop\nschema.exclude.list=tenant_t"));
  for (const char* schema : {"tenant_b", "tenant_test", "shop"}) {
    EXPECT_TRUE(rule_.matches({schema, "outbox"})) << schema;
  }
  for (const char* schema : {"tenant_old", "tenant_t", "shopping", "public"}) {
    EXPECT_FALSE(rule_.matches({schema, "outbox"})) << schema;
  }
}

TEST_F(ImportTables, ThePredicateHoldsForLaterTables) {
  for (const char* pattern : {"my.srv.tenant_.*.outbox", ".*(outbox|events)", "^.+box$|other"}) {
    ASSERT_TRUE(import(predicate(pattern))) << pattern;
    EXPECT_TRUE(rule_.matches({"tenant_b", "outbox"})) << pattern;
    EXPECT_FALSE(rule_.matches({"tenant_b", "orders"})) << pattern;
  }
  ASSERT_TRUE(import(predicate(".*orders") + "transforms.route.negate=true"));
  EXPECT_TRUE(rule_.matches({"tenant_b", "outbox"}));
  EXPECT_FALSE(rule_.matches({"tenant_b", "orders"}));
}

TEST_F(ImportTables, ANameStaysANameUnlessItsTableIsMissing) {
  ASSERT_TRUE(
      import("table.include.list=Tenant_A.outbox,tenant_b.outbox,public.signals\n"
             "signal.data.collection=public.signals"));
  EXPECT_THAT(outbox_.tables, ElementsAre("tenant_a.outbox", "/tenant_b\\.outbox/"));
  EXPECT_THAT(outbox_.exclude_tables, IsEmpty());
}

TEST_F(ImportTables, AlternativesOfNamesAreNames) {
  ASSERT_TRUE(import("table.include.list=tenant_(a|b).outbox"));
  EXPECT_THAT(outbox_.tables, ElementsAre("tenant_a.outbox", "/tenant_b\\.outbox/"));
  ASSERT_TRUE(import("table.include.list=tenant_(a|b)+.outbox"));
  EXPECT_THAT(outbox_.tables, ElementsAre("/tenant_(a|b)+.outbox/"));
}

TEST_F(ImportTables, ExcludesOtherTablesButNoDamagedOutbox) {
  found_.push_back({{"tenant_a", "orders"}, {}, false});
  found_.push_back({{"tenant_b", "orders"}, {}, false});
  found_.push_back({{"tenant_b", "outbox"}, {}, false});
  found_.push_back({{"tenant_c", "events"}, {}, false, false, true});
  found_.push_back({{"tenant_c", "Log"}, {}, false});
  found_.push_back({{"tenant_c", "log_1"}, {{"tenant_c", "Log"}}, false});
  ASSERT_TRUE(import("table.include.list=tenant_.*"));
  EXPECT_THAT(outbox_.exclude_tables, ElementsAre("tenant_c.\"Log\"", "tenant_c.log_1", "*.orders",
                                                  R"(/(?!.*\.(?:[^.]*outbox[^.]*|events)$).*/)"));
  EXPECT_THAT(notices_, Contains(HasSubstr("tenant_b.outbox, like 1 more, lacks a column")));
  EXPECT_THAT(notices_, Contains(HasSubstr("outboxes: tenant_a.orders, tenant_b.orders, ")));
}

TEST_F(ImportTables, RefusesAPatternThatMatchesOnlyOtherTables) {
  found_ = {{{"tenant_a", "orders"}, {}, false}};
  EXPECT_THAT(import("table.include.list=tenant_.*").error().message, HasSubstr("no table"));
}

TEST_F(ImportTables, ResolvesOtherSyntaxOnceAndSaysSo) {
  ASSERT_TRUE(import("table.include.list=tenant_.++"));
  EXPECT_THAT(outbox_.tables, ElementsAre("tenant_a.outbox"));
  EXPECT_THAT(notices_, Contains(HasSubstr("a table that matches later are skipped")));
}

TEST_F(ImportTables, TheFlagTakesAPattern) {
  request_.tables = {"tenant_*.outbox", "Outbox"};
  ASSERT_TRUE(import(""));
  EXPECT_THAT(outbox_.tables, ElementsAre("tenant_*.outbox", "public.outbox"));
}

bool matches_whole(const std::string& regex, const std::string& text) {
  Result<TopicPattern> pattern = TopicPattern::create("(?:" + regex + ")", "!");
  return pattern && pattern->apply(text).value_or("").find('!') != std::string_view::npos;
}

TEST(RegexRest, AgreesWithTheWholeExpressionOnRandomInput) {
  const std::vector<std::string> parts = {
      "a", "b",   ".",    ".*",   "\\.", "*",   "+",   "?",      "(",  ")", "|", "^",
      "$", "\\w", "[ab]", "[^a]", "{2}", "(?:", "(?=", "(a|b.)", "\\", "[", "]", "\\b"};
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): a failure has to repeat.
  int matched = 0;
  for (int round = 0; round < 5000; ++round) {
    std::string regex;
    for (auto count = 1 + random() % 7; count > 0; --count) regex += parts[random() % parts.size()];
    const auto rests = regex_rest(regex, "a.");
    if (!rests || !TopicPattern::create(regex, "!")) continue;
    for (const std::string text : {"a", "b", "ab", "b.a", "bb"}) {
      const bool whole = matches_whole(regex, "a." + text);
      const auto matches = [&text](const std::string& rest) { return matches_whole(rest, text); };
      ASSERT_EQ(std::ranges::any_of(*rests, matches), whole) << regex << " on " << text;
      matched += whole ? 1 : 0;
    }
  }
  EXPECT_GT(matched, 100);
}

}  // namespace
}  // namespace outrider
