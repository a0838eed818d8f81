#include "config/sink_choice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "config/changes.h"
#include "config_samples.h"

namespace outrider {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kRabbitLine[] = "    rabbitmq: {hosts: mq}\n";
constexpr char kSqsLine[] = "    sqs: {queue_url: \"https://h/1/q\"}\n";

SinkKind sink_in(const std::string& text, const LoadRequest& request = {}) {
  const Result<LoadedConfig> loaded = load_config_text("o.yaml", text, request);
  EXPECT_TRUE(loaded) << loaded.error().message;
  return loaded ? loaded->config.pipelines.at(0).sink() : SinkKind::kafka;
}

TEST(SinkChoice, IsTheSectionThatIsWritten) {
  EXPECT_EQ(sink_in(minimal_file()), SinkKind::kafka);
  EXPECT_EQ(sink_in(sinkless_file(kRabbitLine)), SinkKind::rabbitmq);
  EXPECT_EQ(sink_in(sinkless_file(kSqsLine)), SinkKind::sqs);
  EXPECT_EQ(sink_in(sinkless_file(kSqsLine) + "    kafka: {}\n"), SinkKind::sqs);
}

TEST(SinkChoice, AVariableOrAFlagNamesOneToo) {
  LoadRequest request;
  request.environment = {{"OUTRIDER_PIPELINES__0__RABBITMQ__HOSTS", "a,b:1"}};
  EXPECT_EQ(sink_in(sinkless_file(), request), SinkKind::rabbitmq);
  request.sets = {"pipelines.0.kafka.properties.linger.ms=5"};
  EXPECT_THAT(problem_of(sinkless_file(), request),
              HasSubstr("environment OUTRIDER_PIPELINES__0__RABBITMQ__HOSTS: "
                        "pipelines[0].rabbitmq.hosts: names a second sink beside kafka (--set "));
}

TEST(SinkChoice, TwoAreRefusedWithBothPlaces) {
  EXPECT_THAT(problem_of(minimal_file(kSqsLine)),
              HasSubstr("o.yaml:6:22: pipelines[0].sqs.queue_url: names a second sink beside kafka "
                        "(o.yaml:5:32)"));
}

TEST(SinkChoice, NoneIsRefusedWithAllThree) {
  EXPECT_THAT(problem_of(sinkless_file()),
              AllOf(HasSubstr("kafka.bootstrap_servers"), HasSubstr("names no sink"),
                    HasSubstr("rabbitmq.hosts, sqs.queue_url, webhook.url or nats.servers")));
}

TEST(SinkChoice, AMistakeInASectionDoesNotAskForKafka) {
  for (const char* section : {"{host: mq}", "{}", "{heartbeat_ms: soon}", "{vhost: a}"}) {
    EXPECT_THAT(problem_of(sinkless_file(std::string("    rabbitmq: ") + section + "\n")),
                AllOf(HasSubstr("rabbitmq.hosts: is required"), Not(HasSubstr("kafka"))));
  }
}

TEST(SinkChoice, OptionsThatTheSinkIgnoresAreRefused) {
  for (const char* line : {"delivery: {position_topic: p}", "delivery: {on_expired: stop}",
                           "delivery: {transaction_ms: 5}", "outbox: {columns: {partition: p}}"}) {
    const std::string more = std::string("    ") + line + "\n";
    EXPECT_EQ(problem_of(minimal_file(more)), "");
    EXPECT_THAT(problem_of(sinkless_file(kSqsLine + more)), HasSubstr("has no effect with SQS"));
  }
  const std::string table = "    delivery: {checkpoint_dsn: host=other}\n";
  EXPECT_EQ(problem_of(sinkless_file(kSqsLine + table)), "");
  EXPECT_THAT(problem_of(minimal_file(table)), HasSubstr("has no effect with Kafka"));
  EXPECT_THAT(problem_of(sinkless_file("    rabbitmq: {hosts: mq, tls: false, ca_file: ca.pem}\n")),
              HasSubstr("ca_file: has no effect while rabbitmq.tls is false"));
}

TEST(SinkChoice, KafkasTopicRulesHoldOnlyForKafka) {
  const std::string more =
      "    route: {topic: outrider.positions}\n    dead_letters: {topic: \"dead:letters\"}\n";
  EXPECT_THAT(problem_of(minimal_file(more)), HasSubstr("2 problems"));
  EXPECT_EQ(problem_of(sinkless_file(kRabbitLine + more)), "");
}

TEST(SinkChoice, PrintShowsOneSinkAndNoPassword) {
  const Result<LoadedConfig> loaded =
      load_config_text("o.yaml", sinkless_file("    rabbitmq: {hosts: mq, password: hunter2}\n"));
  ASSERT_TRUE(loaded) << loaded.error().message;
  EXPECT_THAT(effective_config_text(*loaded),
              AllOf(HasSubstr("password: \"***\""), Not(HasSubstr("hunter2")),
                    Not(HasSubstr("kafka:")), Not(HasSubstr("sqs:"))));
}

TEST(SinkChoice, AnotherSinkWaitsForARestart) {
  const auto changes = compare_configs(load_config_text("o.yaml", minimal_file())->config,
                                       load_config_text("o.yaml", sinkless_file(kSqsLine))->config)
                           .pipelines;
  ASSERT_EQ(changes.size(), 1U);
  EXPECT_EQ(changes[0].kind, PipelineChange::Kind::restarted);
  ASSERT_EQ(changes[0].settings.size(), 2U);
  EXPECT_EQ(changes[0].settings[1], "sqs.queue_url");
}

}  // namespace
}  // namespace outrider
