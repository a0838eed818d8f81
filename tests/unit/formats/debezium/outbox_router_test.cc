#include "formats/debezium/outbox_router.h"

#include <gtest/gtest.h>

#include "formats/debezium/connect/json_document.h"
#include "formats/debezium/transform_chain.h"

namespace outrider {
namespace {

ConnectSchemaPtr plain(ConnectType type, bool optional) {
  ConnectSchema schema;
  schema.type = type;
  schema.optional = optional;
  return std::make_shared<const ConnectSchema>(schema);
}

ConnectStruct event(const std::string& type, const std::string& payload) {
  static const ConnectSchemaPtr kSchema = [] {
    ConnectSchema schema;
    schema.type = ConnectType::structure;
    schema.name = "srv.public.outbox.Value";
    for (const char* name : {"id", "aggregatetype", "aggregateid", "type", "payload"}) {
      schema.fields.push_back({name, plain(ConnectType::string, true)});
    }
    return std::make_shared<const ConnectSchema>(schema);
  }();
  return {kSchema, {{std::string("1")}, {type}, {std::string("k")}, {std::string("t")}, {payload}}};
}

std::string refusal(const DebeziumProperties& properties) {
  const auto router = OutboxRouter::create(properties);
  if (router) return "";
  EXPECT_EQ(router.error().kind, ErrorKind::configuration);
  EXPECT_FALSE(router.error().hint.empty());
  return router.error().message;
}

TEST(OutboxRouter, RefusesAtStartWhatDebeziumFindsAtTheFirstRow) {
  const std::string placement = "table.fields.additional.placement";
  for (const char* entry : {"type:topic", "type::x", "type", "", "a:b:c:d", "x:header,,y:header",
                            "type:envelope:payload", "a:envelope:x,b:envelope:x"}) {
    EXPECT_NE(refusal({{placement, entry}}).find(placement), std::string::npos) << entry;
  }
  EXPECT_NE(refusal({{"route.topic.replacement", "${nope}"}}).find("route.topic.replacement"),
            std::string::npos);
  EXPECT_NE(refusal({{"route.topic.regex", "["}}).find("route.topic.regex"), std::string::npos);
  EXPECT_NE(refusal({{"table.op.invalid.behavior", "skip"}}).find("skip"), std::string::npos);
  EXPECT_EQ(refusal({{placement, " type : HEADER : x ,"}, {"table.whatever", "x"}}), "");
}

TEST(OutboxRouter, KeepsTheNameOfTheFirstAggregateTypeInItsSchemas) {
  auto router = OutboxRouter::create({{"table.fields.additional.placement", "type:envelope"}});
  ASSERT_TRUE(router);
  RoutedRecord record;
  for (const char* type : {"User", "Order"}) {
    const ConnectStruct row = event(type, "{}");
    OutboxChange change;
    change.after = &row;
    ASSERT_TRUE(router->route(change, record).value_or(false));
    EXPECT_EQ(record.topic, std::string("outbox.event.") + type);
    EXPECT_EQ(record.value.schema->name, "srv.public.outbox.User.Value");
  }
}

TEST(OutboxRouter, ExpandsNoPayloadOfMillionsOfValues) {
  auto router = OutboxRouter::create({{"table.expand.json.payload", "true"}});
  ASSERT_TRUE(router);
  std::string payload = "{\"a\":[0";  // With these two and the object three values.
  for (std::size_t i = 3; i < kJsonValuesMax; ++i) payload += ",0";
  RoutedRecord record;
  const ConnectStruct largest = event("User", payload + "]}");
  EXPECT_TRUE(router->route({'c', &largest, {}, {}}, record));
  EXPECT_EQ(record.value.schema->type, ConnectType::structure);
  const ConnectStruct larger = event("User", payload + ",0]}");
  EXPECT_FALSE(router->route({'c', &larger, {}, {}}, record));
}

TEST(OutboxRouter, PutsAnArrayIntoTheEnvelopeAsText) {
  auto router =
      OutboxRouter::create({{"table.expand.json.payload", "true"},
                            {"table.fields.additional.placement", "type:envelope:eventType"}});
  ASSERT_TRUE(router);
  const std::string payload = "[{\"a\":1}]";
  const ConnectStruct row = event("User", payload);
  RoutedRecord record;
  ASSERT_TRUE(router->route({'c', &row, {}, {}}, record));
  EXPECT_EQ(record.value.value->get<ConnectStruct>()->values.front(), ConnectValue{payload});
}

TEST(OutboxRouter, DropsUpdatesAndDeletesOrFails) {
  const ConnectStruct row = event("User", "{}");
  RoutedRecord record;
  auto router = OutboxRouter::create({});
  ASSERT_TRUE(router);
  for (char operation : {'u', 'd'}) {
    EXPECT_FALSE(router->route({operation, &row, {}, {}}, record).value());
  }
  EXPECT_FALSE(router->route({'t', nullptr, {}, {}}, record));
  router = OutboxRouter::create({{"table.op.invalid.behavior", " Fatal "}});
  ASSERT_TRUE(router);
  EXPECT_FALSE(router->route({'u', &row, {}, {}}, record));
}

TEST(OutboxRouter, SendsATraceContextOnWhereTelemetryRuns) {
  const DebeziumProperties with = {{kTelemetryKey, "true"}, {"tracing.span.context.field", "type"}};
  const std::string parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  ConnectStruct row = event("User", "{}");
  const auto headers = [&](const DebeziumProperties& properties, const std::string& context) {
    row.values[3].data = context;
    auto router = OutboxRouter::create(properties);
    RoutedRecord record;
    EXPECT_TRUE(router && router->route({'c', &row, {}, {}}, record).value_or(false));
    std::string all;
    for (const ConnectHeader& header : record.headers) {
      all += std::string(header.name) + "=" + std::get<std::string>(header.datum.value->data) + ";";
    }
    return all;
  };
  const std::string context = "#Thu\ntraceparent=" + parent + "\ntracestate=vendor\\=x\n";
  EXPECT_EQ(headers(with, context), "traceparent=" + parent + ";tracestate=vendor=x;id=1;");
  EXPECT_EQ(headers(with, "garbage"), "id=1;");
  EXPECT_EQ(headers(with, "traceparent=" + parent + "0"), "id=1;");
  EXPECT_EQ(headers({{"tracing.span.context.field", "type"}}, context), "id=1;");

  DebeziumProperties json = with;
  json["tracing.span.context.format"] = " JSON";
  const std::string object = R"({"baggage":"a=b","tracestate":1,"traceparent":")" + parent + "\"}";
  EXPECT_EQ(headers(json, object), "traceparent=" + parent + ";baggage=a=b;id=1;");
  EXPECT_EQ(headers(json, context), "id=1;");
  EXPECT_EQ(headers(json, "[1]"), "id=1;");
}

TEST(TransformChain, RenamesTopicsAfterTheRouter) {
  const std::string router = "io.debezium.transforms.outbox.EventRouter";
  const std::string regex = "org.apache.kafka.connect.transforms.RegexRouter";
  auto chain = TransformChain::create({{"transforms", "outbox, rr"},
                                       {"transforms.outbox.type", router},
                                       {"transforms.rr.type", regex},
                                       {"transforms.rr.regex", "outbox\\.event\\.(.*)"},
                                       {"transforms.rr.replacement", "events.$1"}});
  ASSERT_TRUE(chain) << chain.error().message;
  const ConnectStruct row = event("User", "{}");
  RoutedRecord record;
  ASSERT_TRUE(chain->apply({'c', &row, {}, {}}, record).value_or(false));
  EXPECT_EQ(record.topic, "events.User");
  EXPECT_FALSE(TransformChain::create({{"transforms", "x"}, {"transforms.x.type", "Filter"}}));
  EXPECT_FALSE(TransformChain::create({}));
}

}  // namespace
}  // namespace outrider
