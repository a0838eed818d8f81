#include "core/route/field_number.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <vector>

#include "outbox_sample.h"

namespace outrider {
namespace {

TEST(FieldNumber, TakesTheTimestampFromAColumn) {
  OutboxConfig config;
  config.columns.timestamp = "tenant";
  config.timestamp_is_utc = true;
  Outbox outbox(config);
  outbox.context.commit_time = WallTime(std::chrono::seconds(5));
  for (auto [type, value, expected] : std::vector<std::tuple<std::uint32_t, const char*, int>>{
           {kTimestamptzOid, "1970-01-01 01:00:01.2345+01", 1234},
           {kTimestampOid, "1970-01-01 00:00:02", 2000},
           {kInt8Oid, "7", 7}}) {
    outbox.set_type("tenant", type);
    ASSERT_TRUE(outbox.map({{"tenant", text(value)}}));
    EXPECT_EQ(outbox.row.record.timestamp_ms, expected);
    EXPECT_EQ(outbox.row.record.committed_ms, 5000);
  }
  ASSERT_TRUE(outbox.map({{"tenant", null()}}));
  EXPECT_EQ(outbox.row.record.timestamp_ms, 5000);
  EXPECT_TRUE(has(outbox.refused({{"tenant", text("0")}}), "is not after 1970"));
  outbox.set_type("tenant", kTimestamptzOid);
  EXPECT_TRUE(has(outbox.refused({{"tenant", text("infinity")}}), "does not hold a finite date"));
  outbox.set_type("tenant", kUuidOid);
  EXPECT_TRUE(has(outbox.refused(), "is no timestamptz, timestamp or bigint"));
}

TEST(FieldNumber, RefusesATimeWithoutAZone) {
  OutboxConfig config;
  config.columns.timestamp = "payload->at";
  Outbox in_member(config);
  EXPECT_TRUE(has(in_member.refused({{"payload", text(R"({"at":"2026-01-02 03:04:05"})")}}),
                  "a time without a zone"));
  config.columns.timestamp = "tenant";
  Outbox in_column(config);
  in_column.set_type("tenant", kTimestampOid);
  EXPECT_TRUE(has(in_column.refused(), "has no time zone"));
}

TEST(FieldNumber, TakesThePartitionFromAColumn) {
  OutboxConfig config;
  config.columns.partition = "tenant";
  Outbox outbox(config);
  outbox.set_type("tenant", kInt2Oid);
  ASSERT_TRUE(outbox.map({{"tenant", text("3")}}));
  EXPECT_EQ(outbox.row.record.partition, 3);
  ASSERT_TRUE(outbox.map({{"tenant", null()}}));
  EXPECT_EQ(outbox.row.record.partition, std::nullopt);
  outbox.set_type("tenant", kInt8Oid);
  EXPECT_TRUE(has(outbox.refused({{"tenant", text("-1")}}), "is not a valid partition number"));
  EXPECT_TRUE(has(outbox.refused({{"tenant", text("2147483648")}}), "is not a valid partition"));
}

}  // namespace
}  // namespace outrider
