#include <gtest/gtest.h>

#include "core/route/outbox_layout.h"
#include "outbox_sample.h"

namespace outrider {
namespace {

OutboxConfig key_from(const std::string& path) {
  OutboxConfig outbox;
  outbox.columns.aggregate_id = path;
  return outbox;
}

TEST(ColumnPath, ReadsArrowsWithAndWithoutQuotes) {
  for (const char* written : {"Doc->a->b-c", "\"Doc\" -> 'a' ->> 'b-c'", "Doc->>a->\"b-c\""}) {
    const std::optional<ColumnPath> path = parse_column_path(written);
    ASSERT_TRUE(path) << written;
    EXPECT_EQ(path->column, "Doc");
    EXPECT_EQ(path->members, (std::vector<std::string>{"a", "b-c"}));
  }
  EXPECT_EQ(parse_column_path("d->'it''s->$'").value().members.at(0), "it's->$");
  EXPECT_TRUE(parse_column_path("d->$").value().members.empty());
  for (const char* written : {"", "plain", "d->", "->a", "d->'a", "d->'a'b", "d->->a"}) {
    EXPECT_FALSE(parse_column_path(written)) << written;
  }
}

TEST(JsonMembers, AreTextNullOrJsonAsWritten) {
  Outbox outbox(key_from("tenant->a->k"));
  const std::initializer_list<std::pair<const char*, std::optional<std::string_view>>> cases = {
      {R"({"k": 0, "a": {"x": {"k": 1}, "k": "\u00e9"}})", "é"},
      {R"({"a": {"k": 1, "k": 1.50}})", "1.50"},
      {R"({"a": {"k": [1,  2]}})", "[1,  2]"},
      {R"({"a": {"k": ""}})", ""},
      {R"({"a": {"k": null}})", std::nullopt},
      {R"({"a": "{\"k\": 1}"})", std::nullopt},
      {R"({"a": [1]})", std::nullopt},
      {"null", std::nullopt},
      {"", std::nullopt}};
  for (const auto& [json, key] : cases) {
    ASSERT_TRUE(outbox.map({{"tenant", text(json)}})) << json;
    EXPECT_EQ(outbox.row.record.key, key) << json;
    EXPECT_EQ(outbox.row.event.aggregate_id, key.value_or(""));
  }
}

TEST(JsonMembers, FollowAChangedTable) {
  Outbox outbox(key_from("tenant->k"));
  ASSERT_TRUE(outbox.map({{"tenant", text("{\"k\":1}")}}));
  outbox.drop("aggregate_id");
  outbox.set_type("tenant", kByteaOid);
  ASSERT_TRUE(outbox.map({{"tenant", text("7b226b223a327d")}}));
  EXPECT_EQ(outbox.row.record.key, "2");
  outbox.set_type("tenant", kInt4Oid);
  EXPECT_TRUE(has(outbox.refused(), "holds no JSON object"));
}

TEST(JsonMembers, ABrokenColumnLeavesTheKeyForParking) {
  OutboxConfig config = key_from("tenant->k");
  config.columns.payload = "payload->body";
  Outbox outbox(config);
  const Error error = outbox.refused({{"payload", text("secret")}, {"tenant", text("{\"k\":1}")}});
  EXPECT_TRUE(has(error, "column \"payload\" of table public.outbox is not a valid JSON object"));
  EXPECT_FALSE(has(error, "secret"));
  EXPECT_EQ(outbox.row.event.aggregate_id, "1");
}

TEST(JsonMembers, KeepTheirTypeInAnEnvelopeAndGiveTheirName) {
  OutboxConfig config = with_headers({{"tenant->s", ""}});
  config.envelope = {{"tenant->$", ""}, {"tenant->s", ""}, {"tenant->n", "number"}};
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map({{"tenant", text(R"({"s":"1","n":1})")}}));
  EXPECT_EQ(outbox.row.record.value,
            R"({"payload":{"a": 1},"tenant":{"s":"1","n":1},"s":"1","number":1})");
  EXPECT_EQ(header_of(outbox.row.record, "s"), "1");
}

TEST(JsonMembers, AreNoIdAndYieldToAColumnOfThatName) {
  const std::vector<Column> columns = {{"id", kTextOid},   {"payload", kTextOid},
                                       {"Type", kTextOid}, {"type", kTextOid},
                                       {"a->b", kTextOid}, {"a", kTextOid}};
  OutboxConfig config = key_from("a->b");
  EXPECT_EQ(find_outbox_layout(columns, config, {}).value().used(),
            (std::vector<std::size_t>{0, 1, 3, 4}));
  config = key_from("a->c");
  EXPECT_EQ(find_outbox_layout(columns, config, {}).value().used(),
            (std::vector<std::size_t>{0, 1, 3, 5}));
  config.columns.id = "a->id";
  EXPECT_FALSE(find_outbox_layout(columns, config, {}));
}

TEST(JsonHeaders, NeverHideTheEventsId) {
  OutboxConfig config;
  config.columns.headers = "tenant";
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map({{"id", text("7")}, {"tenant", text(R"({"id":7,"a":null,"b":[1]})")}}));
  EXPECT_EQ(outbox.row.record.headers.size(), 3U);
  EXPECT_EQ(header_of(outbox.row.record, "a"), "null");
  EXPECT_EQ(header_of(outbox.row.record, "b"), "[1]");
  EXPECT_TRUE(has(outbox.refused({{"tenant", text(R"({"id":8})")}}), "not the event's id"));
  EXPECT_TRUE(has(outbox.refused({{"tenant", text(R"({"\u0000":8})")}}), "zero byte"));
  EXPECT_TRUE(has(outbox.refused({{"tenant", text("[1]")}}), "not a valid JSON object"));
}

TEST(JsonHeaders, LeaveTheLastOfANameAmongAnyNumber) {
  OutboxConfig config;
  config.columns.headers = "tenant";
  Outbox outbox(config);
  for (const std::size_t names : {2U, 100'000U}) {
    std::string json = R"({"h1": "first")";
    for (std::size_t i = 0; i < names; ++i) json += ",\"h" + std::to_string(i) + "\": 2";
    ASSERT_TRUE(outbox.map({{"tenant", text(json += "}")}}));
    ASSERT_EQ(outbox.row.record.headers.size(), 1 + names);
    EXPECT_EQ(outbox.row.record.headers[2].name, "h1");
    EXPECT_EQ(header_of(outbox.row.record, "h1"), "2");
  }
}

TEST(RecordKey, NoneSendsNoKeyAndParksNone) {
  OutboxConfig config;
  config.key = RecordKey::none;
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map());
  EXPECT_EQ(outbox.row.record.key, std::nullopt);
  EXPECT_EQ(outbox.row.event.aggregate_id, "");
  config.columns.aggregate_id = "tenant";
  EXPECT_FALSE(make_record_mapper(config, {}));
}

TEST(PayloadEncoding, Base64BecomesBytes) {
  OutboxConfig config;
  config.payload_encoding = PayloadEncoding::base64;
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map({{"payload", text("+/+/\nYQ==")}}));
  EXPECT_EQ(outbox.row.record.value, "\xfb\xff\xbf\x61");
  ASSERT_TRUE(outbox.map({{"payload", null()}}));
  EXPECT_EQ(outbox.row.record.value, std::nullopt);
  EXPECT_TRUE(has(outbox.refused(), "is no base64"));
  config.envelope = {{"tenant", ""}};
  EXPECT_FALSE(make_record_mapper(config, {}));
}

}  // namespace
}  // namespace outrider
