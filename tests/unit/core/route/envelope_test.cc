#include "core/route/envelope.h"

#include <gtest/gtest.h>

#include <string>

#include "outbox_sample.h"

namespace outrider {
namespace {

TEST(Envelope, PutsFurtherColumnsIntoAnEnvelope) {
  OutboxConfig config;
  config.envelope = {{"event_type", "type"}, {"tenant", ""}};
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map({{"tenant", text("a\"b")}}));
  EXPECT_EQ(outbox.row.record.value,
            "{\"payload\":{\"a\": 1},\"type\":\"UserCreated\",\"tenant\":\"a\\\"b\"}");
  outbox.set_type("tenant", kFloat8Oid);
  ASSERT_TRUE(outbox.map({{"tenant", text("1e+300")}, {"payload", null()}}));
  EXPECT_EQ(outbox.row.record.value,
            "{\"payload\":null,\"type\":\"UserCreated\",\"tenant\":1e+300}");
  ASSERT_TRUE(outbox.map({{"tenant", text("-Infinity")}}));
  EXPECT_TRUE(outbox.row.record.value->ends_with("\"tenant\":\"-Infinity\"}"));
  outbox.set_type("tenant", kBoolOid);
  ASSERT_TRUE(outbox.map({{"tenant", text("f")}}));
  EXPECT_TRUE(outbox.row.record.value->ends_with("\"tenant\":false}"));
  outbox.set_type("payload", kByteaOid);
  EXPECT_TRUE(has(outbox.refused(), "bytea has no form in JSON"));
  config.envelope.push_back({"aggregate_id", "payload"});
  EXPECT_FALSE(make_record_mapper(config, {}));
}

TEST(Envelope, LeavesMissingColumnsOutIfTold) {
  OutboxConfig config = with_headers({{"tenant", ""}, {"event_type", "type"}});
  config.envelope = {{"tenant", ""}};
  Outbox strict(config);
  strict.drop("tenant");
  EXPECT_TRUE(has(strict.refused(), "no column \"tenant\" (outbox.headers)"));
  config.missing_columns = MissingColumn::ignore;
  Outbox outbox(config);
  outbox.drop("tenant");
  ASSERT_TRUE(outbox.map());
  EXPECT_EQ(header_of(outbox.row.record, "tenant"), "missing");
  EXPECT_EQ(header_of(outbox.row.record, "type"), "UserCreated");
  EXPECT_EQ(outbox.row.record.value, "{\"payload\":{\"a\": 1}}");
}

TEST(Envelope, MakesATombstoneOfAnEmptyPayloadIfTold) {
  OutboxConfig config;
  config.envelope = {{"tenant", ""}};
  config.empty_payload = EmptyPayload::tombstone;
  Outbox outbox(config);
  outbox.set_type("payload", kTextOid);
  for (const ColumnValue& empty : {text(""), text(" \t\n"), null()}) {
    ASSERT_TRUE(outbox.map({{"payload", empty}}));
    EXPECT_EQ(outbox.row.record.value, std::nullopt);
  }
  ASSERT_TRUE(outbox.map({{"payload", text("{}")}}));
  EXPECT_TRUE(outbox.row.record.value);
}

}  // namespace
}  // namespace outrider
