#include "core/route/event_filter.h"

#include <fnmatch.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "outbox_sample.h"

namespace outrider {
namespace {

std::vector<std::string> all_texts(const std::string& letters, std::size_t length_max) {
  std::vector<std::string> texts = {""};
  for (std::size_t i = 0; texts[i].size() < length_max; ++i) {
    for (const char letter : letters) texts.push_back(texts[i] + letter);
  }
  return texts;
}

OutboxConfig filtering(FilterConfig filter, std::string type_column = "") {
  OutboxConfig outbox;
  outbox.filter = std::move(filter);
  outbox.columns.event_type = std::move(type_column);
  return outbox;
}

TEST(EventFilter, EveryShortPatternMatchesAsInAShell) {
  const std::vector<std::string> types = all_texts("ab", 5);
  for (const std::string& pattern : all_texts("ab*", 5)) {
    for (const std::string& type : types) {
      const bool matches = fnmatch(pattern.c_str(), type.c_str(), 0) == 0;
      ASSERT_EQ(selects({{pattern}, {}}, type), matches) << pattern << " " << type;
      ASSERT_NE(selects({{"*"}, {pattern}}, type), matches) << pattern << " " << type;
    }
  }
}

TEST(EventFilter, TheDigestFollowsPatternsAndColumnButNotTheOrder) {
  const std::uint32_t digest = filter_digest(filtering({{"a", "b"}, {}}));
  EXPECT_EQ(filter_digest(filtering({}, "kind")), 0U);
  EXPECT_EQ(filter_digest(filtering({{"b", "a"}, {}})), digest);
  EXPECT_NE(filter_digest(filtering({{"a"}, {"b"}})), digest);
  EXPECT_NE(filter_digest(filtering({{"a", "b"}, {}}, "kind")), digest);
}

TEST(EventFilter, ARowThatIsLeftOutNeedNotBeMappable) {
  Outbox outbox(filtering({{"User*"}, {}}));
  EXPECT_EQ(outbox.map(), MapOutcome::event);
  EXPECT_EQ(outbox.map({{"event_type", text("no\ttopic")}}), MapOutcome::filtered);
  EXPECT_EQ(outbox.map({{"event_type", null()}}), MapOutcome::filtered);
  outbox.drop("payload");
  EXPECT_EQ(outbox.map({{"event_type", text("Other")}}), MapOutcome::filtered);
  outbox.refused();
}

TEST(EventFilter, ARowWhoseTypeCannotBeReadIsRefused) {
  RouteConfig route;
  route.topic = "one";
  Outbox without(filtering({{"User*"}, {}}), route);
  without.drop("event_type");
  without.refused();

  Outbox inside(filtering({{"User*"}, {}}, "payload->type"), route);
  EXPECT_EQ(inside.map({{"payload", text(R"({"type": "UserMade"})")}}), MapOutcome::event);
  EXPECT_EQ(inside.map({{"payload", text(R"({"type": "Other"})")}}), MapOutcome::filtered);
  inside.refused({{"payload", text(R"({"type": )")}});
}

}  // namespace
}  // namespace outrider
