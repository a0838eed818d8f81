#include "core/route/impossible_entries.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <utility>
#include <vector>

#include "core/route/table_rule.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;

OutboxConfig one_entry(const std::string& entry, std::vector<std::string> excluded) {
  OutboxConfig outbox;
  outbox.tables = {entry};
  outbox.exclude_tables = std::move(excluded);
  return outbox;
}

/// Empty if the entry may match.
std::string obstacle_to(const std::string& entry, std::vector<std::string> excluded = {}) {
  const auto cause = why_entry_cannot_match(entry, one_entry(entry, std::move(excluded)));
  return cause ? cause->message : "";
}

TEST(ImpossibleEntries, AnExpressionNeedsASchemaPart) {
  for (const char* entry : {"/outbox/", "/^outbox$/", R"(/\w+_outbox/)", "/(in|out)box[0-9]{2,}/",
                            "/[^.]*/", "/ausgänge/"}) {
    EXPECT_THAT(obstacle_to(entry), HasSubstr("no schema part")) << entry;
  }
  for (const char* entry : {R"(/public\./)", R"(/\.outbox/)", R"(/public\.^outbox/)",
                            R"(/public$\.outbox/)", R"(/(?!public)public\.outbox/)"}) {
    EXPECT_THAT(obstacle_to(entry), HasSubstr("fits no name")) << entry;
  }
}

TEST(ImpossibleEntries, ExclusionsMayLeaveNothing) {
  const auto excluded = HasSubstr("left out by outbox.exclude_tables");
  EXPECT_THAT(obstacle_to("tenant_*.outbox", {"*.outbox"}), excluded);
  EXPECT_THAT(obstacle_to("tenant_*.outbox", {"/TENANT.*/"}), excluded);
  EXPECT_THAT(obstacle_to(R"(/(a|b)\.outbox/)", {R"(/a\..*/)", R"(/b\..*/)"}), excluded);
  EXPECT_THAT(obstacle_to("shop_*.outbox", {"/(?!tenant_).*/"}), excluded);
}

TEST(ImpossibleEntries, PatternsReachNeitherReservedSchemasNorLongNames) {
  EXPECT_THAT(obstacle_to("outrider.*"), HasSubstr("must be listed by name"));
  EXPECT_THAT(obstacle_to("pg_*.outbox"), HasSubstr("must be listed by name"));
  EXPECT_THAT(obstacle_to("*." + std::string(64, 'x')), HasSubstr("63 bytes"));
}

TEST(ImpossibleEntries, WhatCanMatchIsNeverReported) {
  for (const char* entry : {"outbox", "outrider.outbox", "outbox*", "/out.ox/", "/.*outbox/",
                            "/outbox.*/", R"(/outbox|public\.outbox/)", R"(/ü\.ä+/)"}) {
    EXPECT_EQ(obstacle_to(entry), "") << entry;
  }
  EXPECT_EQ(obstacle_to("public.outbox", {"*.*"}), "");
  EXPECT_EQ(obstacle_to("tenant_*.outbox", {"tenant_a*.outbox"}), "");
  EXPECT_EQ(obstacle_to(R"(/.\.a/)", {R"(/[^ü]\.a/)"}), "");
}

TEST(ImpossibleEntries, ASearchThatIsTooLargeProvesNothing) {
  EXPECT_EQ(obstacle_to("/((((a{99}){99}){99}){99})/"), "");
  EXPECT_EQ(obstacle_to("/[ab]*a[ab]{40}/"), "");
}

std::string random_expression(std::mt19937& random, int depth) {
  const auto one_of = [&random](const std::vector<std::string>& all) {
    return all[random() % all.size()];
  };
  std::string regex;
  for (std::size_t terms = 1 + random() % 3; terms > 0; --terms) {
    const std::size_t kind = random() % (depth > 0 ? 12 : 9);
    if (kind == 8) {
      regex += one_of({"^", "$", "|"});
    } else if (kind == 11) {
      regex += one_of({"(?!", "(?="});
      regex += random_expression(random, depth - 1) + ")";
    } else {
      regex += kind > 8 ? "(" + random_expression(random, depth - 1) + ")"
                        : one_of({"a", "b", ".", "\\.", "[^a]", "[^.]"});
      regex += one_of({"", "", "", "*", "+", "?", "{2}", "{0,2}"});
    }
  }
  return regex;
}

TEST(ImpossibleEntries, NoReportedEntryMatchesAnyShortName) {
  std::vector<std::string> parts;
  for (const char first : {'a', 'b', 'c', '.'}) {
    parts.push_back({first});
    for (const char second : {'a', 'b', 'c', '.'}) parts.push_back({first, second});
  }
  std::mt19937 random(95);
  int reported = 0;
  for (int round = 0; round < 300; ++round) {
    const std::string entry = "/" + random_expression(random, 2) + "/";
    const OutboxConfig outbox = one_entry(entry, {"/" + random_expression(random, 2) + "/"});
    if (!why_entry_cannot_match(entry, outbox)) continue;
    ++reported;
    const TableRule rule = TableRule::create(outbox).value();
    for (const std::string& schema : parts) {
      for (const std::string& table : parts) {
        ASSERT_FALSE(rule.matches({schema, table})) << rule.regex() << schema << " " << table;
      }
    }
  }
  EXPECT_GT(reported, 50);
  EXPECT_LT(reported, 250);
}

}  // namespace
}  // namespace outrider
