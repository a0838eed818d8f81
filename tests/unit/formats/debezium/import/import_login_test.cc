#include <gmock/gmock.h>

#include <map>
#include <string>

#include "formats/debezium/connector_import.h"

namespace outrider {
namespace {

ConnectorImport import_login(const std::map<std::string, std::string>& producer) {
  std::string text =
      "connector.class=io.debezium.connector.postgresql.PostgresConnector\n"
      "database.hostname=db\ndatabase.user=u\ndatabase.dbname=shop\ntopic.prefix=srv\n"
      "table.include.list=public.outbox\ntransforms=route\n"
      "transforms.route.type=io.debezium.transforms.outbox.EventRouter\n";
  for (const auto& [key, value] : producer) text += "producer.override." + key + "=" + value + "\n";
  ImportRequest how;
  how.bootstrap_servers = "k:9092";
  return import_connector(text, how).value();
}

constexpr char kBearerModule[] =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ";

TEST(ImportLogin, MskIamInBothOfItsForms) {
  const ConnectorImport own = import_login(
      {{"sasl.mechanism", "AWS_MSK_IAM"},
       {"sasl.jaas.config",
        "software.amazon.msk.auth.iam.IAMLoginModule required awsProfileName=\"prod\";"},
       {"sasl.client.callback.handler.class",
        "software.amazon.msk.auth.iam.IAMClientCallbackHandler"}});
  EXPECT_TRUE(own.check());
  EXPECT_THAT(own.yaml, ::testing::HasSubstr("aws_iam: true"));
  EXPECT_THAT(own.yaml, ::testing::HasSubstr("aws_profile: \"prod\""));
  EXPECT_THAT(own.yaml, ::testing::Not(::testing::HasSubstr("AWS_MSK_IAM")));

  const ConnectorImport bearer =
      import_login({{"sasl.mechanism", "OAUTHBEARER"},
                    {"sasl.jaas.config", std::string(kBearerModule) + ";"},
                    {"sasl.login.callback.handler.class",
                     "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler"}});
  EXPECT_TRUE(bearer.check());
  EXPECT_THAT(bearer.yaml, ::testing::HasSubstr("aws_iam: true"));
  EXPECT_THAT(bearer.yaml, ::testing::Not(::testing::HasSubstr("oidc")));
}

TEST(ImportLogin, OidcOfKafkaAndOfStrimziWithTheSecretHidden) {
  const ConnectorImport kafka = import_login(
      {{"sasl.mechanism", "OAUTHBEARER"},
       {"sasl.oauthbearer.token.endpoint.url", "https://idp/token"},
       {"sasl.login.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"},
       {"sasl.jaas.config", std::string(kBearerModule) +
                                "clientId='me' clientSecret=\"hunter2\" scope=\"a b\" "
                                "extension_logicalCluster=\"lkc\" extension_pool='p1';"}});
  EXPECT_THAT(kafka.yaml, ::testing::HasSubstr("extensions: \"logicalCluster=lkc,pool=p1\""));
  const ConnectorImport strimzi =
      import_login({{"sasl.jaas.config",
                     std::string(kBearerModule) +
                         "oauth.client.id=\"me\" oauth.client.secret=\"hunter2\" "
                         "oauth.scope=\"a b\" oauth.token.endpoint.uri=\"https://idp/token\";"}});
  for (const ConnectorImport& each : {kafka, strimzi}) {
    EXPECT_TRUE(each.check());
    for (const char* line : {"method: \"oidc\"", "client.id: \"me\"", "client.secret: \"hunter2\"",
                             "scope: \"a b\"", "token.endpoint.url: \"https://idp/token\""}) {
      EXPECT_THAT(each.yaml, ::testing::HasSubstr(std::string("sasl.oauthbearer.") + line));
    }
    EXPECT_THAT(each.shown_yaml, ::testing::Not(::testing::HasSubstr("hunter2")));
  }
  EXPECT_THAT(import_login({{"sasl.oauthbearer.token.endpoint.url", "file:///run/token"}}).yaml,
              ::testing::HasSubstr("token_file: \"/run/token\""));
}

TEST(ImportLogin, RefusesWhatWouldLogInAsSomebodyElse) {
  EXPECT_FALSE(import_login({{"sasl.jaas.config", "a.IAMLoginModule required awsRoleArn=\"arn\";"}})
                   .check());
  EXPECT_FALSE(import_login({{"sasl.jaas.config",
                              std::string(kBearerModule) + "oauth.refresh.token=\"t\";"}})
                   .check());
  EXPECT_FALSE(import_login({{"sasl.login.callback.handler.class", "com.shop.Own"}}).check());
}

}  // namespace
}  // namespace outrider
