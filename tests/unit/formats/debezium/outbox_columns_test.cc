#include "formats/debezium/outbox_columns.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(OutboxColumns, ComeFromDebeziumsPropertiesOrDefaults) {
  PipelineConfig pipeline;
  EXPECT_EQ(with_native_columns(pipeline).outbox.columns.id, "") << "a native router keeps its own";
  pipeline.route.router = RouterKind::debezium;
  const PipelineConfig plain = with_native_columns(pipeline);
  EXPECT_EQ(plain.outbox.columns.aggregate_id, "aggregateid");
  EXPECT_EQ(plain.route.by, "aggregatetype");
  EXPECT_EQ(plain.outbox.router_columns.size(), 5U);
  pipeline.debezium.properties = {
      {"transforms", "rename,route"},
      {"transforms.route.type", "io.debezium.transforms.outbox.EventRouter"},
      {"transforms.route.table.field.event.id", "event_id"},
      {"transforms.route.table.field.event.timestamp", "at"},
      {"transforms.route.table.field.event.schema.version", "v"},
      {"transforms.route.table.fields.additional.placement", "type:header:t , p:partition"},
      {"transforms.route.table.field.additional.missing", "ignore"}};
  using Kind = RouterColumn::Kind;
  const std::string placement = "table.fields.additional.placement";
  const PipelineConfig mapped = with_native_columns(pipeline);
  EXPECT_EQ(mapped.outbox.columns.id, "event_id");
  EXPECT_EQ(
      mapped.outbox.router_columns,
      (std::vector<RouterColumn>{{"event_id", "table.field.event.id"},
                                 {"aggregatetype", "route.by.field", Kind::text},
                                 {"aggregateid", "table.field.event.key"},
                                 {"type", "table.field.event.type", Kind::text, true},
                                 {"payload", "table.field.event.payload"},
                                 {"at", "table.field.event.timestamp", Kind::timestamp},
                                 {"v", "table.field.event.schema.version", Kind::integer, true},
                                 {"type", placement, Kind::any, true},
                                 {"p", placement, Kind::integer, true}}));
  pipeline.debezium.properties["transforms"] = "decode,route";
  pipeline.debezium.properties["transforms.decode.type"] =
      "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent";
  EXPECT_TRUE(with_native_columns(pipeline).outbox.router_columns.front().may_miss)
      << "messages have members that no table has";
}

}  // namespace
}  // namespace outrider
