#include "sinks/sqs/sqs_entry.h"

#include <gtest/gtest.h>

#include <map>

#include "base/base64.h"
#include "base/json.h"

namespace outrider {
namespace {

using namespace std::string_view_literals;

class SqsEntryTest : public ::testing::Test {
 protected:
  using Attributes = std::map<std::string, std::string>;

  SqsEntryTest() {
    target_.fifo = target_.per_topic = true;
    record_.topic = "orders";
    record_.key = "k";
    record_.value = "v";
  }

  JsonDom entry() const {
    return JsonDom::parse("{" + make_sqs_entry(record_, "same", target_).members + "}").value();
  }

  /// A Binary one as "binary:" and its base64.
  Attributes attributes() const {
    Attributes all;
    for (const auto& [name, value] : entry()["MessageAttributes"].members()) {
      const bool binary = value["DataType"].text() == "Binary";
      all[name] = binary ? "binary:" + value["BinaryValue"].text() : value["StringValue"].text();
    }
    return all;
  }

  SqsTarget target_;
  Record record_;
};

TEST_F(SqsEntryTest, YieldingBaggageTakesNoOtherHeadersAttribute) {
  record_.baggage_yields = true;
  constexpr std::string_view kNames = "abcdefghijkl";
  for (std::size_t count = 1; count <= kNames.size(); ++count) {
    record_.headers.push_back({kNames.substr(count - 1, 1), "v"});
    Attributes expected = attributes();
    if (count < 10) expected["baggage"] = "a=1";
    record_.headers.insert(record_.headers.begin(), {"baggage", "a=1"});
    EXPECT_EQ(attributes(), expected) << count;
    record_.headers.erase(record_.headers.begin());
  }
}

TEST_F(SqsEntryTest, AYieldingTypeTakesNoOtherHeadersAttribute) {
  record_.type_header_yields = true;
  constexpr std::string_view kNames = "abcdefghijkl";
  for (std::size_t count = 1; count <= kNames.size(); ++count) {
    record_.headers.push_back({kNames.substr(count - 1, 1), "v"});
    Attributes expected = attributes();
    if (count < 10) expected["outrider.event_type"] = "Paid";
    if (count > 10) {
      std::string& packed = expected["outrider.headers"];
      packed.insert(packed.size() - 1, R"(,{"name":"outrider.event_type","value":"Paid"})");
    }
    record_.headers.insert(record_.headers.begin(), {"outrider.event_type", "Paid"});
    EXPECT_EQ(attributes(), expected) << count;
    record_.headers.erase(record_.headers.begin());
  }
}

TEST_F(SqsEntryTest, TextGoesAsItIs) {
  const std::string text = "{\"a\":\"\\\"}\t\r\n\x7F\xC2\x85\xEF\xBF\xBD\xF0\x9F\x98\x80";
  record_.value = text;
  record_.headers = {{"id", "1"}, {"__debezium.context.taskId", "0"}, {"raw", "\0\xFF"sv}};
  EXPECT_EQ(entry()["MessageBody"].text(), text);
  EXPECT_EQ(entry()["MessageGroupId"].text(), "k");
  EXPECT_EQ(entry()["MessageDeduplicationId"].text(), "same");
  EXPECT_EQ(attributes(),
            (Attributes{{"id", "1"}, {"__debezium.context.taskId", "0"}, {"raw", "binary:AP8="}}));
}

TEST_F(SqsEntryTest, AnyOtherBodyIsEncodedAndMarked) {
  for (const std::string_view bytes :
       {"\0"sv, "a\x1F"sv, "\xFF"sv, "\xED\xA0\x80"sv, "\xEF\xBF\xBE"sv, "a\xEF\xBF\xBF"sv}) {
    record_.value = bytes;
    EXPECT_EQ(decode_base64(entry()["MessageBody"].text(), Base64::standard), std::string(bytes));
    EXPECT_EQ(attributes(), (Attributes{{"outrider.body", "base64"}}));
  }
  record_.value = "";
  EXPECT_EQ(entry()["MessageBody"].text(), "empty");
  EXPECT_EQ(attributes(), (Attributes{{"outrider.body", "empty"}}));
  record_.value.reset();
  EXPECT_EQ(entry()["MessageBody"].text(), "null");
  EXPECT_EQ(attributes(), (Attributes{{"outrider.body", "null"}}));
}

TEST_F(SqsEntryTest, AKeyThatIsNoGroupIdIsHashedAndKept) {
  const std::string longest(128, 'k');
  record_.key = longest;
  EXPECT_EQ(entry()["MessageGroupId"].text(), longest);
  for (const std::string& key : {longest + "k", std::string("a b"), std::string("\xC3\xA4")}) {
    record_.key = key;
    EXPECT_TRUE(entry()["MessageGroupId"].text().starts_with("sha256:"));
    EXPECT_EQ(attributes(), (Attributes{{"outrider.key", key}}));
  }
  record_.key = "";
  EXPECT_EQ(entry()["MessageGroupId"].text(),
            "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  record_.key.reset();
  EXPECT_EQ(entry()["MessageGroupId"].text(), "same");
}

TEST_F(SqsEntryTest, WhatGroupAndQueueDoNotTellIsAnAttribute) {
  target_.per_topic = false;
  target_.config.message_group_id = "all";
  const Attributes both = {{"outrider.key", "k"}, {"outrider.topic", "orders"}};
  EXPECT_EQ(entry()["MessageGroupId"].text(), "all");
  EXPECT_EQ(attributes(), both);
  target_.fifo = false;
  EXPECT_FALSE(entry().has("MessageGroupId") || entry().has("MessageDeduplicationId"));
  EXPECT_EQ(attributes(), both);
}

TEST_F(SqsEntryTest, ATopicThatTheQueuesNameCannotSpellIsAnAttribute) {
  record_.topic = "orders/é";
  EXPECT_EQ(attributes(), (Attributes{{"outrider.topic", "orders/é"}}));
}

TEST_F(SqsEntryTest, HeadersThatAreNoAttributesShareOne) {
  record_.headers = {{"id", "1"},
                     {"id", "2"},
                     {"none", std::nullopt},
                     {"none", "3"},
                     {"empty", ""},
                     {"Aws.x", "4"},
                     {"a..b", "5"},
                     {"a b", "\xFF"},
                     {"\xFF", "6"},
                     {"outrider.body", "null"}};
  EXPECT_EQ(attributes(),
            (Attributes{
                {"id", "1"},
                {"outrider.headers", R"([{"name":"id","value":"2"},{"name":"none","value":null},)"
                                     R"({"name":"none","value":"3"},{"name":"empty","value":""},)"
                                     R"({"name":"Aws.x","value":"4"},{"name":"a..b","value":"5"},)"
                                     R"({"name":"a b","value_base64":"/w=="},)"
                                     R"({"name_base64":"/w==","value":"6"},)"
                                     R"({"name":"outrider.body","value":"null"}])"}}));
}

TEST_F(SqsEntryTest, ThereAreNeverMoreThanTenAttributes) {
  constexpr std::string_view kNames = "abcdefghijk";
  for (std::size_t i = 0; i < 10; ++i) record_.headers.push_back({kNames.substr(i, 1), "x"});
  EXPECT_EQ(attributes().size(), 10U);
  EXPECT_FALSE(attributes().contains("outrider.headers"));
  record_.value.reset();
  EXPECT_EQ(attributes().size(), 10U);
  EXPECT_EQ(attributes()["outrider.headers"],
            R"([{"name":"i","value":"x"},{"name":"j","value":"x"}])");
}

TEST_F(SqsEntryTest, TheLimitCountsAttributesAndEncoding) {
  record_.headers = {{"id", "1"}};
  std::string value(kSqsMessageBytesMax - "idString1"sv.size(), 'x');
  value.front() = '"';  // Its escape does not count.
  record_.value = value;
  EXPECT_TRUE(fits_sqs(record_, target_));
  record_.value = value += 'x';
  EXPECT_FALSE(fits_sqs(record_, target_));
  record_.value = value.assign(kSqsMessageBytesMax * 3 / 4, '\0');
  EXPECT_FALSE(fits_sqs(record_, target_));
}

}  // namespace
}  // namespace outrider
