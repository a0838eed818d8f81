#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "formats/debezium/connector_import.h"

namespace outrider::keys_avro_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

ConnectorImport imported(const std::string& more) {
  ImportRequest request;
  request.bootstrap_servers = "kafka:9092";
  Result<ConnectorImport> import = import_connector(
      "connector.class=io.debezium.connector.postgresql.PostgresConnector\n"
      "database.hostname=db\ndatabase.user=u\ndatabase.dbname=shop\ntopic.prefix=shop\n"
      "table.include.list=public.outbox\ntransforms=outbox\n"
      "transforms.outbox.type=io.debezium.transforms.outbox.EventRouter\n"
      "key.converter=io.confluent.connect.avro.AvroConverter\n"
      "value.converter=io.confluent.connect.avro.AvroConverter\n" +
          more,
      request);
  EXPECT_TRUE(import) << import.error().message;
  return import.value_or(ConnectorImport{});
}

std::string refusal(const std::string& more) {
  const Result<> checked = imported(more).check();
  return checked ? "" : checked.error().message;
}

TEST(AvroKeys, SecretsAreLoadedAndNotShown) {
  const ConnectorImport import = imported(
      "value.converter.schema.registry.url=https://me:hunter1@registry\n"
      "value.converter.basic.auth.credentials.source=USER_INFO\n"
      "value.converter.schema.registry.basic.auth.user.info=me:hunter2\n"
      "value.converter.request.header.X-Key=hunter3\n"
      "value.converter.schema.registry.ssl.key.password=hunter4\n"
      "value.converter.bearer.auth.client.secret=hunter5\n");
  EXPECT_THAT(import.shown_yaml, Not(HasSubstr("hunter")));
  EXPECT_THAT(import.shown_yaml, HasSubstr("${env:SCHEMA_REGISTRY_USER_INFO}"));
  for (const char* secret : {"hunter1", "hunter2", "hunter3", "hunter4"}) {
    EXPECT_THAT(import.yaml, HasSubstr(secret));
  }
}

TEST(AvroKeys, WhatCannotBeHonouredIsRefusedByName) {
  const std::string looks_up = "value.converter.auto.register.schemas=false\n";
  for (const std::string line :
       {"key.converter.schema.registry.url=http://other",
        "value.converter.basic.auth.credentials.source=SASL_INHERIT",
        "value.converter.bearer.auth.credentials.source=OAUTHBEARER",
        "value.converter.schema.registry.ssl.truststore.location=/trust.jks",
        "value.converter.use.latest.version=true", "value.converter.proxy.host=proxy",
        "header.converter=io.confluent.connect.avro.AvroConverter"}) {
    EXPECT_THAT(refusal(looks_up + "value.converter.schema.registry.url=http://one\n" + line),
                HasSubstr(line.substr(0, line.find('='))));
  }
  EXPECT_EQ(refusal("value.converter.use.latest.version=true"), "");
  EXPECT_EQ(refusal(looks_up + "value.converter.use.latest.version=false"), "");
}

}  // namespace
}  // namespace outrider::keys_avro_test
