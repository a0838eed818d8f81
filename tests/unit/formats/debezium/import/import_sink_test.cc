#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "base/text.h"
#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/syntax/amqp_uri.h"

namespace outrider::sink_import {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Optional;
using ::testing::Pair;
using ::testing::UnorderedElementsAre;

/// A "~" stands for the prefix of the sink's keys.
Result<ConnectorImport> try_server(const std::string& sink, const std::string& lines,
                                   const ImportRequest& how = {}) {
  return import_connector(
      "debezium.source.connector.class=io.debezium.connector.postgresql.PostgresConnector\n"
      "debezium.source.database.hostname=db\ndebezium.source.database.user=u\n"
      "debezium.source.database.dbname=shop\ndebezium.source.table.include.list=public.outbox\n"
      "debezium.transforms=outbox\n"
      "debezium.transforms.outbox.type=io.debezium.transforms.outbox.EventRouter\n"
      "debezium.sink.type=" +
          sink + "\n" + replace_all(lines, "~", "debezium.sink." + sink + "."),
      how);
}

ConnectorImport rabbit(const std::string& lines, const ImportRequest& how = {}) {
  return try_server("rabbitmq", lines, how).value();
}

std::string refusal_of(const ConnectorImport& import) {
  const Result<> checked = import.check();
  return checked ? "" : checked.error().message;
}

bool warns_of(const ConnectorImport& import, const std::string& key) {
  return std::ranges::any_of(import.keys, [&key](const ImportedKey& each) {
    return each.matters && each.key.ends_with(key);
  });
}

TEST(ImportSink, RabbitMqHasTheServersDefaultsAndNothingOfKafka) {
  const ConnectorImport import = rabbit(
      "debezium.sink.kafka.producer.bootstrap.servers=k:9092\n"
      "debezium.sink.kafka.producer.interceptor.classes=a.B\n"
      "debezium.source.topic.creation.default.partitions=3\n"
      "debezium.sink.sqs.region=eu-west-1\n");
  EXPECT_EQ(refusal_of(import), "");
  EXPECT_THAT(import.yaml,
              AllOf(HasSubstr(R"(hosts: "localhost")"), HasSubstr(R"(exchange: "${topic}")"),
                    HasSubstr(R"(routing_key: "")"), HasSubstr(R"(null_body: "default")"),
                    Not(HasSubstr("kafka:")), Not(HasSubstr("sqs:"))));
  EXPECT_TRUE(warns_of(import, "producer.bootstrap.servers"));
}

TEST(ImportSink, BrokersOnTheCommandLineKeepKafka) {
  ImportRequest how;
  how.bootstrap_servers = "k:9092";
  const ConnectorImport import = rabbit("~connection.uri=no uri\n~exchange=events\n", how);
  EXPECT_EQ(refusal_of(import), "");
  EXPECT_THAT(import.yaml, AllOf(HasSubstr("k:9092"), Not(HasSubstr("rabbitmq:"))));
  EXPECT_TRUE(warns_of(import, "debezium.sink.type"));
}

TEST(ImportSink, TheSourceDecidesTheRoutingKey) {
  EXPECT_THAT(rabbit("~routingKey=fixed\n~routingKey.source=topic\n").yaml,
              HasSubstr(R"(routing_key: "${topic}")"));
  EXPECT_EQ(refusal_of(rabbit("~routingKeyFromTopicName=true\n~routingKey.source=topic\n")), "");
  EXPECT_EQ(refusal_of(rabbit("~routingKeyFromTopicName=false\n")), "");
}

TEST(ImportSink, WhatWouldGoElsewhereIsRefusedByName) {
  for (const std::string line :
       {"routingKeyFromTopicName=true", "routingKey.source=Topic", "exchange=$${topic}",
        "routingKey=$${key}", "connection.port=0", "connection.uri=amqp://h:70000",
        "connection.uri=amqp://h?heartbeat=x", "connection.connection.heartbeat=-1",
        "connection.ssl.trust.store=/trust.jks\n~connection.ssl.enabled=true"}) {
    EXPECT_THAT(refusal_of(rabbit("~" + line)),
                HasSubstr("debezium.sink.rabbitmq." + line.substr(0, line.find('=')) + ": "));
  }
}

TEST(ImportSink, WhatIsNotDoneIsWarnedOf) {
  for (const std::string line :
       {"autoCreateRoutingKey=true", "deliveryMode=1", "connection.vhost=shop", "routingkey=a"}) {
    EXPECT_TRUE(warns_of(rabbit("~" + line), line.substr(0, line.find('=')))) << line;
  }
  EXPECT_FALSE(warns_of(rabbit("~deliveryMode=2"), "deliveryMode"));
  EXPECT_THAT(rabbit("~connection.uri=amqps://h").notices,
              Contains(HasSubstr("has to be trusted")));
  EXPECT_THAT(rabbit("~ackTimeout=0").yaml, Not(HasSubstr("timeout_ms")));
}

TEST(ImportSink, KeysWinOverTheUriAndItsPasswordIsNotShown) {
  const ConnectorImport import = rabbit(
      "~connection.host=::1\n~connection.connection.heartbeat=7\n"
      "~connection.uri=amqps://me:hunter%24%7Benv%3AX%7D@mq:5673/a%2Fb?heartbeat=5\n");
  EXPECT_THAT(import.yaml, AllOf(HasSubstr(R"(hosts: "[::1]:5673")"), HasSubstr(R"(vhost: "a/b")"),
                                 HasSubstr(R"(password: "hunter$${env:X}")"),
                                 HasSubstr("heartbeat_ms: 7000"), HasSubstr("tls: true")));
  EXPECT_THAT(import.shown_yaml,
              AllOf(HasSubstr("${env:RABBITMQ_PASSWORD}"), Not(HasSubstr("hunter"))));
  for (const char* line :
       {"~connection.password=hunter2", "~connection.uri=amqp://me:hunter/2@h"}) {
    EXPECT_THAT(rabbit(line).shown_yaml, Not(HasSubstr("hunter")));
  }
}

TEST(ImportSink, VariablesAndSpringsNamesFindTheirKeys) {
  ImportRequest how;
  how.environment = {{"DEBEZIUM_SINK_RABBITMQ_ROUTINGKEY", "orders"},
                     {"DEBEZIUM_SINK_RABBITMQ_CONNECTION_PASSWORD", "hunter2"}};
  const ConnectorImport import = rabbit(
      "DEBEZIUM_SINK_RABBITMQ_ACKTIMEOUT=500\n~connection.ssl.enabled=true\n"
      "~connection.ssl.trust-store=/ca.pem\n~connection.ssl.trust-store-type=pem\n",
      how);
  EXPECT_THAT(import.yaml,
              AllOf(HasSubstr(R"(routing_key: "orders")"), HasSubstr("confirm_timeout_ms: 500"),
                    HasSubstr("${env:DEBEZIUM_SINK_RABBITMQ_CONNECTION_PASSWORD}"),
                    HasSubstr(R"(ca_file: "/ca.pem")"), HasSubstr("tls_verify: true")));
}

TEST(ImportSink, RabbitMqIsVerifiedUnlessTheFileSaysOtherwise) {
  const std::string store =
      "~connection.ssl.trust.store=/ca.pem\n~connection.ssl.trust.store.type=pem\n";
  const std::string enabled = "~connection.ssl.enabled=true\n";
  for (const std::string& lines : {store, enabled, std::string("~connection.uri=amqps://mq\n")}) {
    EXPECT_THAT(rabbit(lines).yaml, AllOf(HasSubstr("tls: true"), HasSubstr("tls_verify: true")));
  }
  EXPECT_THAT(rabbit(store + "~connection.ssl.enabled=false\n").yaml, Not(HasSubstr("tls: true")));
  EXPECT_THAT(rabbit(enabled + "~connection.ssl.validate.server.certificate=false\n").yaml,
              HasSubstr("tls_verify: false"));
}

TEST(ImportSink, OnlyAFifoQueueHasTheOneGroup) {
  const std::string queue = "~queue.url=http://127.0.0.1:1/0/events";
  EXPECT_THAT(try_server("sqs", queue + ".fifo").value().yaml,
              HasSubstr(R"(message_group_id: "cdc-group")"));
  EXPECT_THAT(try_server("sqs", queue + ".fifo\n~fifo.message.group.id=").value().yaml,
              HasSubstr(R"(message_group_id: "")"));
  EXPECT_THAT(try_server("sqs", queue + "\n~fifo.message.group.id=g").value().yaml,
              Not(HasSubstr("message_group_id")));
  EXPECT_THAT(refusal_of(try_server("sqs", queue + "$${topic}").value()), HasSubstr("queue.url: "));
  const Result<ConnectorImport> without = try_server("sqs", "~region=eu-west-1");
  ASSERT_FALSE(without);
  EXPECT_THAT(without.error().message, HasSubstr("debezium.sink.sqs.queue.url"));
}

ConnectorImport http(const std::string& lines, const ImportRequest& how = {}) {
  return try_server("http", "~url=http://127.0.0.1:1/events\n" + lines, how).value();
}

TEST(ImportSink, HttpHasTheServersDefaults) {
  EXPECT_THAT(http("~batch.max-size=5").yaml,
              AllOf(HasSubstr(R"(format: "debezium")"), HasSubstr("timeout_ms: 60000"),
                    HasSubstr(R"(header_prefix: "X-DEBEZIUM-")"), HasSubstr("base64_headers: true"),
                    Not(HasSubstr("batch_events_max")), Not(HasSubstr("kafka:"))));
  const Result<ConnectorImport> without = try_server("http", "~retries=3");
  ASSERT_FALSE(without);
  EXPECT_THAT(without.error().message, HasSubstr("debezium.sink.http.url"));
}

TEST(ImportSink, KnativesVariableWinsOverTheUrl) {
  ImportRequest how;
  how.environment = {{"K_SINK", "http://127.0.0.1:2/"},
                     {"DEBEZIUM_SINK_HTTP_URL", "http://127.0.0.1:3/"}};
  EXPECT_THAT(http("", how).yaml, HasSubstr(R"(url: "http://127.0.0.1:2/")"));
}

TEST(ImportSink, AFileWithBrokersBesideItsSinkIsRefusedUnlessKafkaIsAskedFor) {
  const std::string brokers = "debezium.sink.kafka.producer.bootstrap.servers=k:9092\n";
  ImportRequest to_kafka;
  to_kafka.bootstrap_servers = "k:9092";
  for (const std::string sink : {"http", "nats-jetstream"}) {
    const Result<ConnectorImport> refused = try_server(sink, brokers);
    ASSERT_FALSE(refused) << sink;
    EXPECT_THAT(refused.error().message, HasSubstr("two destinations"));
    EXPECT_THAT(refused.error().hint, HasSubstr(R"(set "debezium.sink.type" to kafka)"));
    EXPECT_THAT(try_server(sink, brokers, to_kafka).value().yaml, HasSubstr("kafka:"));
  }
}

TEST(ImportSink, AWordThatDebeziumWouldRefuseIsRefused) {
  for (const std::string line : {
           "debezium.format.value.class=org.example.Converter",
           "debezium.source.field.name.adjustment.mode=other",
           "debezium.source.schema.name.adjustment.mode=other",
           "debezium.source.lsn.flush.mode=MANUAL",
           "debezium.transforms.outbox.table.json.payload.empty.array.behavior=keep",
           "debezium.transforms.outbox.tracing.span.context.format=xml",
       }) {
    EXPECT_THAT(refusal_of(rabbit(line + "\n")), HasSubstr(line.substr(0, line.find('='))));
  }
}

TEST(ImportSink, RequestsThatWouldDifferAreRefusedByName) {
  for (const std::string line :
       {"authentication.type=jwt", "authentication.type=basic", "url=http://127.0.0.1:1/$${topic}",
        "authentication.type=standard-webhooks", "timeout.ms=soon",
        "headers.prefix=", "authentication.type=oauth2\n~authentication.oauth2.client-id=relay",
        "batch.enabled=true\n~batch.max-size=1"}) {
    EXPECT_THAT(refusal_of(http("~" + line)),
                HasSubstr("debezium.sink.http." + line.substr(0, line.find('=')) + ": "));
  }
}

TEST(ImportSink, OnlyTheChosenLoginIsUsedAndItsSecretIsNotShown) {
  const std::string logins =
      "~authentication.webhook.secret=hunter1\n~authentication.oauth2.client-secret=hunter2\n"
      "~authentication.oauth2.client-id=relay\n~authentication.jwt.password=hunter3\n"
      "~authentication.oauth2.token-url=http://127.0.0.1:1/token\n";
  EXPECT_THAT(http(logins).yaml, Not(HasSubstr("hunter")));
  const ConnectorImport signs = http(logins + "~authentication.type=Standard-Webhooks");
  EXPECT_THAT(signs.yaml, AllOf(HasSubstr("hunter1"), Not(HasSubstr("oauth"))));
  EXPECT_THAT(signs.shown_yaml,
              AllOf(HasSubstr("${env:WEBHOOK_SECRET}"), Not(HasSubstr("hunter"))));
  const ConnectorImport logs_in = http(logins + "~authentication.type=oauth2");
  EXPECT_THAT(logs_in.yaml, AllOf(HasSubstr("hunter2"), Not(HasSubstr("hunter1"))));
  EXPECT_THAT(logs_in.shown_yaml, Not(HasSubstr("hunter")));
}

TEST(AmqpUri, HasOnlyThePartsThatAreWritten) {
  EXPECT_THAT(read_amqp_uri("AMQP://mq/"), Optional(UnorderedElementsAre(Pair("host", "mq"))));
  EXPECT_THAT(read_amqp_uri("amqp://a+b@[::1]:1/%2f?connection_timeout=9&channel_max=2"),
              Optional(UnorderedElementsAre(Pair("username", "a+b"), Pair("host", "[::1]"),
                                            Pair("port", "1"), Pair("virtual.host", "/"),
                                            Pair("connection.timeout", "9"))));
  for (const char* uri : {"", "mq:5672", "http://mq", "amqp:mq", "amqp://mq/a/b", "amqp://u:p%4@mq",
                          "amqp://u:p@w@mq", "amqp://u:1?w@mq", "amqp://mq:x"}) {
    EXPECT_FALSE(read_amqp_uri(uri)) << uri;
  }
}

}  // namespace
}  // namespace outrider::sink_import
