#include "service/pipeline/pipeline_check.h"

#include <gtest/gtest.h>

#include <string>

#include "service/pipeline/pipeline_sink.h"

namespace outrider {
namespace {

PipelineConfig good() {
  PipelineConfig config;
  config.name = "shop";
  config.source.dsn = {"postgresql://u:${env:OUTRIDER_TEST_NOT_SET}@h/d"};
  config.kafka.bootstrap_servers = {"k:9092"};
  return config;
}

bool tells(const PipelineCheck& check, const std::string& what) {
  for (const Error& error : check.problems) {
    if (describe(error).find(what) != std::string::npos) {
      return true;
    }
  }
  return false;
}

TEST(CheckPipeline, AMissingSecretIsNoProblem) {
  PipelineConfig config = good();
  config.kafka.properties["sasl.password"] = {"${file:/nowhere/at/all}"};
  const PipelineCheck check = check_pipeline(config);
  EXPECT_TRUE(check.problems.empty()) << describe(check.problems.front());
  EXPECT_EQ(check.missing_secrets.size(), 2U);
}

TEST(CheckPipeline, JudgesRabbitMqWithoutItsSecretsOrSaysThatTheBuildLacksIt) {
  PipelineConfig config = good();
  config.route.sink = SinkKind::rabbitmq;
  config.rabbitmq.hosts = {"${env:OUTRIDER_TEST_NOT_SET}"};
  config.rabbitmq.password = {"${file:/nowhere/at/all}"};
  const PipelineCheck check = check_pipeline(config);
  EXPECT_EQ(check.missing_secrets.size(), 3U);
  const bool built_in = rabbitmq_driver().library_version().find("not built") == std::string::npos;
  EXPECT_EQ(check.problems.size(), built_in ? 0U : 1U);
  EXPECT_EQ(tells(check, "rabbitmq-c, which this build lacks"), !built_in);
}

TEST(CheckPipeline, DeadLettersNeedAQueueOfTheirOwn) {
  PipelineConfig config = good();
  config.route.sink = SinkKind::sqs;
  config.sqs.queue_url = "http://127.0.0.1:1/1/events.fifo";
  config.sqs.aws_region = "eu-west-1";
  config.dead_letters.topic = "dead";
  EXPECT_TRUE(tells(check_pipeline(config), "would arrive among the events"));
  config.sqs.queue_url = "http://127.0.0.1:1/1/${topic}.fifo";
  EXPECT_TRUE(check_pipeline(config).problems.empty());
}

TEST(CheckPipeline, TellsEverythingAtOnce) {
  PipelineConfig config = good();
  config.source.dsn = {"host=h password=top secret"};
  config.outbox.tables = {"a..b"};
  config.route.pattern = "([";
  config.kafka.properties["acks"] = {"0"};
  config.kafka.properties["no.such.property"] = {"1"};
  const PipelineCheck check = check_pipeline(config);
  EXPECT_EQ(check.problems.size(), 5U);
  for (const char* what : {"source.dsn", "a..b", "route.pattern", "acks", "no.such.property"}) {
    EXPECT_TRUE(tells(check, what)) << what;
  }
  EXPECT_FALSE(tells(check, "secret"));
}

TEST(CheckPipeline, ChecksTheDsnAlsoWithoutItsSecret) {
  PipelineConfig config = good();
  config.source.dsn = {"postgresql://u:${env:OUTRIDER_TEST_NOT_SET}@h/d?no_such=1"};
  EXPECT_TRUE(tells(check_pipeline(config), "source.dsn"));
  config.source.dsn = {"${env:OUTRIDER_TEST_NOT_SET}"};
  EXPECT_TRUE(check_pipeline(config).problems.empty());
}

}  // namespace
}  // namespace outrider
