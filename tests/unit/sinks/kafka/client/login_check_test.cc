#include "sinks/kafka/client/kafka_login.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "sinks/kafka/pipeline_settings.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;

std::string login_fault(std::map<std::string, std::string> properties) {
  properties.try_emplace("security.protocol", "SASL_SSL");
  const Result<> checked = check_kafka_login(properties);
  return checked ? "" : checked.error().message;
}

std::string protocol_with(const std::map<std::string, std::string>& properties) {
  PipelineConfig config;
  config.kafka.bootstrap_servers.raw = "localhost:9092";
  for (const auto& [name, value] : properties) config.kafka.properties[name].raw = value;
  return producer_settings(config).value().properties["security.protocol"];
}

TEST(LoginCheck, ACertificateTurnsTlsOnUnlessAProtocolIsWritten) {
  for (const char* name : {"ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location",
                           "ssl.certificate.pem", "ssl.keystore.location"}) {
    EXPECT_EQ(protocol_with({{name, "a"}}), "ssl") << name;
    EXPECT_EQ(protocol_with({{name, "a"}, {"sasl.mechanism", "OAUTHBEARER"}}), "sasl_ssl") << name;
    EXPECT_EQ(protocol_with({{name, "a"}, {"security.protocol", "plaintext"}}), "plaintext");
    EXPECT_EQ(protocol_with({{name, ""}}), "") << name;
  }
  EXPECT_EQ(protocol_with({}), "");
}

TEST(LoginCheck, NamesWhatAMechanismLacks) {
  EXPECT_THAT(login_fault({{"sasl.mechanism", "SCRAM-SHA-256"}, {"sasl.username", "u"}}),
              HasSubstr("needs sasl.password"));
  EXPECT_THAT(login_fault({{"sasl.mechanisms", "PLAIN"}, {"sasl.password", "p"}}),
              HasSubstr("needs sasl.username"));
  EXPECT_THAT(login_fault({{"sasl.username", "u"}}), HasSubstr("the default sasl.mechanism"));
  EXPECT_THAT(login_fault({{"sasl.mechanism", "SCRAM"}}), HasSubstr("names no mechanism"));
  EXPECT_EQ(login_fault({{"security.protocol", "ssl"}, {"sasl.mechanism", "PLAIN"}}), "");
}

TEST(LoginCheck, KnowsWhatOidcNeeds) {
  std::map<std::string, std::string> oidc = {{"sasl.mechanism", "OAUTHBEARER"},
                                             {"sasl.oauthbearer.method", "OIDC"},
                                             {"sasl.oauthbearer.client.id", "relay"}};
  EXPECT_THAT(login_fault(oidc), HasSubstr("client.secret and sasl.oauthbearer.token.endpoint"));
  oidc["sasl.oauthbearer.token.endpoint.url"] = "https://127.0.0.1:1/";
  oidc["sasl.oauthbearer.assertion.file"] = "/assertion";
  EXPECT_EQ(login_fault(oidc), "");
  oidc["security.protocol"] = "ssl";
  EXPECT_THAT(login_fault(oidc), HasSubstr("without that login"));
}

TEST(LoginCheck, APasswordThatIsNotOnThisMachineIsSet) {
  PipelineConfig config;
  config.kafka.properties = {{"security.protocol", {"sasl_ssl"}},
                             {"sasl.mechanism", {"plain"}},
                             {"sasl.username", {"u"}},
                             {"sasl.password", {"${env:LOGIN_NOT_SET}"}}};
  PipelineCheck check;
  check_kafka_settings(config, check);
  EXPECT_TRUE(check.problems.empty()) << describe(check.problems.front());
  EXPECT_EQ(check.missing_secrets.size(), 1U);
}

TEST(LoginCheck, IamWithoutARegionStopsTheStart) {
  ::unsetenv("AWS_REGION");
  ::unsetenv("AWS_DEFAULT_REGION");
  PipelineConfig config;
  config.kafka.aws_iam = true;
  config.kafka.bootstrap_servers = {"127.0.0.1:1"};
  PipelineCheck check;
  check_kafka_settings(config, check);
  ASSERT_EQ(check.missing_secrets.size(), 1U);
  EXPECT_THAT(check.missing_secrets.front().hint, HasSubstr("kafka.aws_region"));

  ProducerSettings settings;
  settings.bootstrap_servers = "127.0.0.1:1";
  const Result<> added = add_kafka_login(config.kafka, settings);
  ASSERT_FALSE(added);
  EXPECT_EQ(added.error().kind, ErrorKind::configuration);
  EXPECT_THAT(added.error().message, HasSubstr("region"));
}

}  // namespace
}  // namespace outrider
