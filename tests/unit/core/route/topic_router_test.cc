#include "core/route/topic_router.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using ::testing::HasSubstr;

constexpr EventSource kTenantA{"tenant_a", "outbox"};
constexpr EventSource kTenantB{"tenant_b", "events"};

/// The topics of these sources, one after the other, or what is wrong.
std::string routed_by(const RouteConfig& route, std::initializer_list<EventSource> sources) {
  Result<TopicRouter> router = TopicRouter::create(route);
  if (!router) return router.error().message;
  std::string all;
  for (const EventSource& source : sources) {
    const auto topic =
        router->needs_value() ? router->route(source, "Paid") : router->route(source);
    EXPECT_TRUE(topic || topic.error().kind == ErrorKind::poison);
    EXPECT_TRUE(!topic || router->topics().add(*topic));
    all.append(all.empty() ? "" : " ").append(topic ? *topic : topic.error().message);
  }
  return all;
}

TEST(TopicRouter, FillsTheSourceIntoTheTopic) {
  EXPECT_EQ(routed_by({.topic = "x.${schema}.${table}"}, {kTenantA, kTenantB}),
            "x.tenant_a.outbox x.tenant_b.events");
}

TEST(TopicRouter, DoesNotRememberOneSourcesTopicForAnother) {
  const RouteConfig route{.topic = "", .replacement = "${schema}.${routedByValue}.${table}"};
  EXPECT_EQ(routed_by(route, {kTenantA, kTenantB, kTenantA}),
            "tenant_a.Paid.outbox tenant_b.Paid.events tenant_a.Paid.outbox");
  EXPECT_EQ(TopicRouter::create(route)->topics_of(kTenantA), "tenant_a.*.outbox");
}

TEST(TopicRouter, AGroupOfThatNameKeepsItsMeaning) {
  EXPECT_EQ(routed_by({.topic = "", .pattern = "(?<table>.*)", .replacement = "${schema}.${table}"},
                      {kTenantA}),
            "tenant_a.Paid");
}

TEST(TopicRouter, OtherDollarsStayText) {
  EXPECT_EQ(routed_by({.topic = "$${table}${other}${", .sink = SinkKind::rabbitmq}, {kTenantA}),
            "$outbox${other}${");
  EXPECT_EQ(routed_by({.topic = "${schema}", .sink = SinkKind::sqs}, {{"${table}", "t"}}),
            "${table}");
  EXPECT_THAT(routed_by({.topic = "${tenant}.events"}, {}), HasSubstr("is not a valid topic name"));
}

TEST(TopicRouter, ASourceFollowsTheRulesOfTopics) {
  EXPECT_THAT(routed_by({.topic = "${schema}"}, {{"a b", "t"}}),
              HasSubstr("is not a valid topic name"));
  EXPECT_THAT(routed_by({.topic = "${schema}", .topics_max = 1}, {kTenantA, kTenantB}),
              HasSubstr("route.topics_max"));
}

TEST(TopicRouter, DebeziumsPatternsKnowNoSource) {
  EXPECT_FALSE(TopicPattern::create("(.*)", "${schema}.$1"));
}

}  // namespace
}  // namespace outrider
