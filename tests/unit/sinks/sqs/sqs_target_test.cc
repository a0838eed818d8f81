#include "sinks/sqs/sqs_target.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

SqsConfig section_with(std::string url) {
  SqsConfig config;
  config.queue_url = std::move(url);
  config.aws_region = "eu-west-1";
  return config;
}

TEST(SqsTarget, TakesEndpointRegionAndKindFromTheUrl) {
  SqsConfig config = section_with("https://sqs.us-east-2.amazonaws.com/1/events.fifo");
  config.aws_region.clear();
  config.endpoint = "http://[::1]:9324/";
  const SqsTarget target = SqsTarget::of(config).value();
  EXPECT_EQ(target.endpoint, "http://[::1]:9324");
  EXPECT_EQ(target.region, "us-east-2");
  EXPECT_TRUE(target.fifo);
  EXPECT_FALSE(target.per_topic);
  EXPECT_EQ(target.queue_url("any"), config.queue_url);
}

TEST(SqsTarget, ATopicStaysWithinTheQueuesName) {
  const SqsTarget target = SqsTarget::of(section_with("http://127.0.0.1:1/1/a-${topic}")).value();
  EXPECT_EQ(target.endpoint, "http://127.0.0.1:1");
  EXPECT_EQ(target.queue_url("../b_c\".fifo"), "http://127.0.0.1:1/1/a----b_c--fifo");
  EXPECT_TRUE(target.queue_url(std::string(78, 't')));
  EXPECT_FALSE(target.queue_url(std::string(79, 't')));
}

TEST(SqsTarget, RefusesWhatIsNoQueueAndDoesNotQuoteIt) {
  for (const char* url : {"", "events", "ftp://h/1/q", "http://h", "http://h/", "http:///1/q",
                          "http://me:secret@h/1/q", "http://h:0/1/q", "http://h:70000/1/q",
                          "http://h/1/q?x", "http://h/1/a.b", "http://h/1/.fifo",
                          "http://h/${topic}/q", "http://${topic}/1/q", "http://h/1/${key}"}) {
    const auto checked = SqsTarget::of(section_with(url));
    ASSERT_FALSE(checked) << url;
    EXPECT_EQ(checked.error().message, "sqs.queue_url is not a queue URL");
  }
}

TEST(SqsTarget, RefusesAnEndpointWithAPathAndAGroupThatCannotWork) {
  SqsConfig config = section_with("http://h/1/q.fifo");
  config.message_group_id = "cdc-group";
  EXPECT_TRUE(SqsTarget::of(config));
  config.endpoint = "http://h/sqs";
  EXPECT_FALSE(SqsTarget::of(config));
  config.endpoint.clear();
  config.queue_url = "http://h/1/q";
  EXPECT_FALSE(SqsTarget::of(config));
  config.queue_url = "http://h/1/q.fifo";
  config.message_group_id = "two words";
  EXPECT_FALSE(SqsTarget::of(config));
}

}  // namespace
}  // namespace outrider
