// What a logical message becomes: the reader's parts by way of the mapper, which is all that is
// seen.
#include "core/route/message_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/route/record_mapper.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class Messages {
 public:
  explicit Messages(RouteConfig route = {}, bool non_transactional = false) {
    OutboxConfig outbox;
    outbox.messages = {{"outrider", "shop"}, non_transactional};
    mapper_ = std::move(make_record_mapper(outbox, route).value());
  }

  Result<MapOutcome> map(std::string_view content, std::string_view prefix = "outrider",
                         bool transactional = true) {
    content_ = content;
    return mapper_->map_message(
        LogicalMessage{transactional, Lsn::from_wire(7), prefix, content_},
        RowContext{1, Lsn::from_wire(8), WallTime{std::chrono::hours(1)}, 0}, row);
  }
  /// "topic key value name=value …", or the error.
  std::string record(std::string_view content) {
    const auto mapped = map(content);
    if (!mapped) {
      return describe(mapped.error());
    }
    std::string text(*mapped == MapOutcome::annotation ? "annotates" : row.record.topic);
    if (*mapped == MapOutcome::event) {
      text.append(" ").append(row.record.key.value_or("null"));
      text.append(" ").append(row.record.value.value_or("null"));
    }
    for (const RecordHeader& header : row.record.headers) {
      text.append(" ").append(header.name).append("=").append(header.value.value_or("null"));
    }
    return text;
  }

  MappedRow row;

 private:
  std::string content_;
  std::unique_ptr<RecordMapper> mapper_;
};

TEST(MessageReader, AMessageBecomesTheRecordThatARowWould) {
  Messages messages;
  EXPECT_EQ(messages.record(R"({"id": "e1", "event_type": "Placed", "aggregate_type": null,
              "aggregate_id": "17", "payload": "{\"total\": 4990}", "headers": {"tenant": "é"}})"),
            "outbox.event.Placed 17 {\"total\": 4990} id=e1 tenant=é");
  EXPECT_EQ(messages.row.event.table, "message:outrider");
  EXPECT_EQ(messages.row.event.event_id, "e1");
  EXPECT_EQ(messages.row.event.event_type, "Placed");
  EXPECT_EQ(messages.row.event.aggregate_id, "17");
  EXPECT_EQ(messages.row.record.timestamp_ms, 3'600'000);
}

TEST(MessageReader, EachKindOfValueHasItsText) {
  RouteConfig route;
  route.topic = "t";
  Messages messages(route);
  const auto payload = [&](const std::string& json) {
    return messages.record("{\"id\": 7, \"aggregate_id\": null, \"payload\": " + json + "}");
  };
  EXPECT_EQ(payload("null"), "t null null id=7");
  EXPECT_EQ(payload("\"\""), "t null  id=7");
  EXPECT_EQ(payload("1.50"), "t null 1.50 id=7");
  EXPECT_EQ(payload("true"), "t null true id=7");
  EXPECT_EQ(payload("  {\"b\" : [1,  \"\\u00e9\"] }"), "t null {\"b\" : [1,  \"\\u00e9\"] } id=7")
      << "as it stands in the message";
  EXPECT_EQ(payload("[ ]"), "t null [ ] id=7");
}

TEST(MessageReader, APayloadMayBeNestedUpToTheLimit) {
  Messages messages;
  const auto nested = [](std::size_t depth) {
    return R"({"id":1,"event_type":"t","aggregate_id":1,"payload":)" + std::string(depth, '[') +
           std::string(depth, ']') + "}";
  };
  EXPECT_TRUE(messages.map(nested(32)));
  EXPECT_FALSE(messages.map(nested(33)));
}

TEST(MessageReader, KnowsMembersByTheNamesThatColumnsHave) {
  Messages messages;
  EXPECT_EQ(messages.record(R"({"type": "no", "aggregateid": 1, "event_type": "yes",
                                "eventtype": "no", "id": 1, "payload": 1, "other": [[]]})"),
            "outbox.event.yes 1 1 id=1");
  RouteConfig route;
  route.by = "region";
  Messages by_member(route);
  EXPECT_EQ(by_member.record(R"({"id":1,"aggregate_id":1,"payload":1,"region":"eu"})"),
            "outbox.event.eu 1 1 id=1");
}

TEST(MessageReader, AnAnnotationIsNoEvent) {
  Messages messages;
  EXPECT_EQ(messages.record(R"({"annotate": {"actor": "anna", "n": 1, "none": null}})"),
            "annotates actor=anna n=1 none=null");
}

TEST(MessageReader, OthersMessagesAreNone) {
  Messages messages;
  EXPECT_EQ(messages.map("\xFF{", "other").value(), MapOutcome::not_outbox);
  EXPECT_EQ(messages.map("x", "outrider.left").value(), MapOutcome::not_outbox);
  EXPECT_EQ(messages.map("x", "outrider", false).value(), MapOutcome::not_outbox);
  EXPECT_FALSE(Messages({}, true).map("x", "outrider", false));
  EXPECT_FALSE(messages.map("x", "shop"));
}

TEST(MessageReader, MalformedContentIsPoisonAndNeverShown) {
  Messages messages;
  for (const char* bad :
       {"", "secret", "[1]", "{\"secret\"", "{\"id\": 1} secret", "\xFFsecret",
        R"({"event_type": "secret", "aggregate_id": 1, "payload": 1})",
        R"({"id": null, "event_type": "secret", "aggregate_id": 1, "payload": 1})",
        R"({"id": 1, "event_type": "secret", "aggregate_id": 1, "paylaod": 1})",
        R"({"id": 1, "event_type": "secret", "payload": 1})",
        R"({"id": 1, "aggregate_id": "secret", "payload": 1})",
        R"({"id": 1, "event_type": "t", "aggregate_id": 1, "payload": 1, "headers": "secret"})",
        R"({"id": 1, "event_type": "t", "aggregate_id": 1, "payload": 1, "headers": {"id": 2}})",
        R"({"id": 1, "event_type": "t", "aggregate_id": 1, "payload": "secret", "annotate": null})",
        R"({"annotate": ["secret"]})", R"({"annotate": {"id": "secret"}})"}) {
    const auto mapped = messages.map(bad);
    ASSERT_FALSE(mapped) << bad;
    EXPECT_EQ(mapped.error().kind, ErrorKind::poison) << bad;
    EXPECT_THAT(describe(mapped.error()), HasSubstr("logical message of prefix \"outrider\" "));
    EXPECT_THAT(describe(mapped.error()), Not(HasSubstr("secret"))) << bad;
    EXPECT_EQ(messages.row.event.table, "message:outrider") << bad;
  }
  const std::string deep = "{\"id\": " + std::string(40, '[') + std::string(40, ']') + "}";
  EXPECT_FALSE(messages.map(deep));
}

}  // namespace
}  // namespace outrider
