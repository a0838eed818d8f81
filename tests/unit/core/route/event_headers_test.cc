#include "core/route/event_headers.h"

#include <gtest/gtest.h>

#include <string>

#include "outbox_sample.h"

namespace outrider {
namespace {

TEST(EventHeaders, MakesACloudEvent) {
  OutboxConfig config;
  config.cloudevents.source = "/shop";
  RouteConfig route;
  route.topic = "events";
  Outbox outbox(config, route);
  outbox.context.commit_time = WallTime(std::chrono::seconds(1));
  ASSERT_TRUE(outbox.map());
  const KafkaRecord& record = outbox.row.record;
  EXPECT_EQ(header_of(record, "ce_specversion"), "1.0");
  EXPECT_EQ(header_of(record, "ce_id"), "da8d6de6-3b77-45ff-8f44-57db55a7a06c");
  EXPECT_EQ(header_of(record, "ce_type"), "UserCreated");
  EXPECT_EQ(header_of(record, "ce_source"), "/shop");
  EXPECT_EQ(header_of(record, "ce_time"), "1970-01-01T00:00:01.000Z");
  EXPECT_EQ(header_of(record, "ce_subject"), "10711fa5");
  EXPECT_EQ(header_of(record, "content-type"), "application/json");
  ASSERT_TRUE(outbox.map({{"payload", null()}, {"aggregate_id", null()}}));
  EXPECT_EQ(header_of(record, "content-type"), "missing");
  EXPECT_EQ(header_of(record, "ce_subject"), "missing");
  EXPECT_TRUE(has(outbox.refused({{"event_type", text("")}}), "a CloudEvent needs one"));
}

std::string type_sent(const RouteConfig& route, const OutboxConfig& config = {}) {
  Outbox outbox(config, route);
  EXPECT_TRUE(outbox.map());
  return header_of(outbox.row.record, "outrider.event_type");
}

TEST(EventHeaders, TellsTheTypeUnlessTheDefaultTopicDoes) {
  EXPECT_EQ(type_sent({}), "missing");
  EXPECT_EQ(type_sent({.topic = "events"}), "UserCreated");
  EXPECT_EQ(type_sent({.topic = "", .by = "tenant"}), "UserCreated");
  EXPECT_EQ(type_sent({.topic = "", .by = "aggregate_type"}), "UserCreated");
  EXPECT_EQ(type_sent({.topic = "", .pattern = "(?<routedByValue>User).*"}), "UserCreated");
  EXPECT_EQ(type_sent({.topic = "", .replacement = "shop.$1"}), "UserCreated");
}

TEST(EventHeaders, TheTypeIsNotRepeatedAndDisplacesNoHeader) {
  const RouteConfig route{.topic = "events"};
  EXPECT_EQ(type_sent(route, with_headers({{"event_type", "kind"}})), "missing");
  EXPECT_EQ(type_sent(route, with_headers({{"tenant", "outrider.event_type"}})), "acme");
  EXPECT_EQ(type_sent({.topic = "events", .sink = SinkKind::webhook}), "missing");
}

TEST(EventHeaders, TellsThePosition) {
  OutboxConfig config;
  config.position_headers = true;
  Outbox outbox(config);
  outbox.context = {77, Lsn::from_wire(0x16B3748), {}, 3};
  ASSERT_TRUE(outbox.map());
  EXPECT_EQ(header_of(outbox.row.record, "outrider.xid"), "77");
  EXPECT_EQ(header_of(outbox.row.record, "outrider.commit_lsn"), "0/16B3748");
  EXPECT_EQ(header_of(outbox.row.record, "outrider.index"), "3");
}

}  // namespace
}  // namespace outrider
