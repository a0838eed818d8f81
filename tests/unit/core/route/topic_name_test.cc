#include "core/route/topic_name.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace outrider {
namespace {

TEST(TopicName, AllowsWhatKafkaAllows) {
  const std::vector<std::string> topics = {"a", "outbox.event.User",  "A-B_c.9", "...",
                                           "_", std::string(249, 'x')};
  for (const std::string& topic : topics) {
    EXPECT_EQ(topic_name_fault(topic, SinkKind::kafka), "") << topic;
  }
}

TEST(TopicName, NamesTheReasonAndTheCharacterAsCode) {
  struct Case {
    std::string topic;
    std::string reason;
  };
  const std::vector<Case> cases = {
      {"", "empty"},
      {".", "reserved names"},
      {"..", "reserved names"},
      {std::string(250, 'x'), "250 bytes"},
      {"a b", "a space after \"a\""},
      {"a/b", "'/'"},
      {std::string("a\0b", 3), "U+0000"},
      {"Ünï", "U+00DC at the start"},
      {"a\u2028", "U+2028"},
      {"\U0001F600", "U+1F600"},
      {"a\xff", "byte 0xFF"},
      {"a\xc3", "byte 0xC3"},
      {"a\x80", "byte 0x80"},
      {"a\xe2\x80", "byte 0xE2"},
  };
  for (const Case& item : cases) {
    EXPECT_NE(topic_name_fault(item.topic, SinkKind::kafka).find(item.reason), std::string::npos)
        << item.reason << ": " << topic_name_fault(item.topic, SinkKind::kafka);
  }
}

TEST(TopicName, ShowsTextEscapedAndCut) {
  EXPECT_EQ(shown("a\"\\\n\xff"), "a\\x22\\x5C\\x0A\\xFF");
  EXPECT_EQ(shown(std::string(81, 'x')), std::string(80, 'x') + "...");
}

TEST(TopicSet, OnlyAddedNamesTakeAPlace) {
  TopicSet topics(1, SinkKind::kafka);
  for (int i = 0; i < 10; ++i) {
    EXPECT_TRUE(topics.check("t" + std::to_string(i)));
  }
  ASSERT_TRUE(topics.add("a"));
  EXPECT_TRUE(topics.check("a"));
  EXPECT_EQ(topics.check("b").error().code, kTooManyTopics);
  topics.remove("a");
  EXPECT_TRUE(topics.add("b"));
  EXPECT_FALSE(topics.check("a"));
}

TEST(TopicSet, RefusesOneTopicMoreThanTheLimit) {
  TopicSet topics(2, SinkKind::kafka);
  ASSERT_TRUE(topics.add("a"));
  ASSERT_TRUE(topics.add("b"));
  auto third = topics.add("c");
  ASSERT_FALSE(third);
  EXPECT_EQ(third.error().kind, ErrorKind::poison);
  EXPECT_NE(third.error().message.find("route.topics_max"), std::string::npos);
  EXPECT_TRUE(topics.add("a")) << "known topics go on";
}

TEST(TopicSet, AMisspeltNameDoesNotDisplaceTheRightOne) {
  TopicSet topics(9, SinkKind::kafka);
  ASSERT_TRUE(topics.add("user_created"));
  EXPECT_TRUE(topics.add("user.created"));
}

TEST(TopicSet, OtherSinksTakeAnyPrintableName) {
  for (const SinkKind sink : {SinkKind::rabbitmq, SinkKind::sqs}) {
    TopicSet topics(9, sink);
    for (const std::string& name : {std::string("a.b"), std::string("a_b"), std::string(".."),
                                    std::string("shop:größe 1"), std::string(255, 'x')}) {
      EXPECT_TRUE(topics.add(name)) << name;
    }
    for (const std::string& name : {std::string(), std::string("a\nb"), std::string("a\0b", 3),
                                    std::string("\xff"), std::string(256, 'x')}) {
      const Result<> added = topics.add(name);
      ASSERT_FALSE(added) << name;
      EXPECT_EQ(added.error().kind, ErrorKind::poison);
      EXPECT_EQ(describe(added.error()).find("Kafka"), std::string::npos);
    }
  }
}

TEST(TopicSet, ForgetsRefusedNames) {
  TopicSet topics(1, SinkKind::kafka);
  EXPECT_FALSE(topics.add("a b"));
  EXPECT_FALSE(topics.add(""));
  EXPECT_TRUE(topics.add("a"));
}

}  // namespace
}  // namespace outrider
