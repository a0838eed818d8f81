#include "sinks/kafka/client/kafka_login.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/aws/tokens.h"
#include "base/text.h"
#include "config/secrets.h"

namespace outrider {
namespace {

struct TokenFile {
  Result<std::optional<OauthToken>> operator()(std::int64_t now_ms) const {
    OUTRIDER_TRY(std::string text, read_secret_file(path));
    OUTRIDER_TRY(OauthToken token, parse_oauth_token(std::move(text), now_ms));
    return std::optional(std::move(token));
  }

  std::string path;
};

struct MskSigner {
  Result<std::optional<OauthToken>> operator()(std::int64_t now_ms) const {
    using std::chrono::milliseconds;
    OUTRIDER_TRY(const std::optional<AwsCredentials> credentials, poll_aws_credentials(profile));
    if (!credentials) return std::optional<OauthToken>();
    OUTRIDER_TRY(AwsToken token,
                 sign_msk_token(*credentials, region, WallTime(milliseconds(now_ms))));
    const auto end = std::chrono::floor<milliseconds>(token.expires_at).time_since_epoch();
    return std::optional(OauthToken{std::move(token.value), "outrider", end.count()});
  }

  std::string region;
  std::string profile;
};

using LoginProperties = std::map<std::string, std::string>;

std::string login_value(const LoginProperties& properties, const char* name,
                        const char* otherwise) {
  const auto found = properties.find(name);
  return found == properties.end() ? otherwise : found->second;
}

bool has_property_like(const LoginProperties& properties, std::string_view prefix) {
  return std::ranges::any_of(properties,
                             [prefix](const auto& each) { return each.first.starts_with(prefix); });
}

Result<> require_properties(const LoginProperties& properties, const std::string& login,
                            std::initializer_list<const char*> names) {
  std::vector<std::string> missing;
  for (const char* name : names) {
    if (!properties.contains(name)) missing.emplace_back(name);
  }
  if (missing.empty()) return {};
  return fail(ErrorKind::configuration,
              "a Kafka login by " + login + " needs " + join(missing, " and "),
              "add what is missing to kafka.properties");
}

Result<> check_oidc_login(const LoginProperties& properties) {
  // librdkafka 2.11 and later can get an OIDC token without a client secret or an endpoint URL.
  if (has_property_like(properties, "sasl.oauthbearer.metadata.")) return {};
  if (has_property_like(properties, "sasl.oauthbearer.assertion.") ||
      has_property_like(properties, "sasl.oauthbearer.client.credentials.")) {
    return require_properties(properties, "OIDC", {"sasl.oauthbearer.token.endpoint.url"});
  }
  return require_properties(properties, "OIDC",
                            {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret",
                             "sasl.oauthbearer.token.endpoint.url"});
}

// A Kerberos login needs a keytab for librdkafka's default kinit command, unless the operator has
// changed that command or how often it runs.
Result<> check_kerberos_login(const LoginProperties& properties) {
  if (properties.contains("sasl.kerberos.keytab") ||
      properties.contains("sasl.kerberos.kinit.cmd") ||
      properties.contains("sasl.kerberos.min.time.before.relogin")) {
    return {};
  }
  return fail(ErrorKind::configuration,
              "a Kafka login by GSSAPI, the default sasl.mechanism, needs sasl.kerberos.keytab",
              "set sasl.mechanism in kafka.properties to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or "
              "OAUTHBEARER, or add the keytab");
}

// librdkafka's default is plain text, whatever certificates its properties name.
void imply_security_protocol(const KafkaConfig& config, LoginProperties& properties) {
  const auto is_given = [&](const char* name) {
    // check-config leaves out a property whose secret it cannot read.
    return config.properties.contains(name) &&
           !login_value(properties, name, kUnknownProperty).empty();
  };
  const auto certificates = {"ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location",
                             "ssl.certificate.pem", "ssl.keystore.location"};
  const auto logins = {"sasl.mechanism", "sasl.mechanisms", "sasl.username", "sasl.kerberos.keytab",
                       "sasl.oauthbearer.method"};
  if (config.properties.contains("security.protocol") ||
      std::ranges::none_of(certificates, is_given)) {
    return;
  }
  properties["security.protocol"] = std::ranges::any_of(logins, is_given) ? "sasl_ssl" : "ssl";
}

}  // namespace

Result<std::string> find_msk_region(const KafkaConfig& config, const std::string& servers) {
  return find_aws_region(config.aws_region, servers.substr(0, servers.find(',')),
                         "kafka.aws_region");
}

Result<> add_kafka_login(const KafkaConfig& config, ProducerSettings& settings) {
  // Upper-case the SASL mechanism: unlike other enumerated values, librdkafka matches it by case.
  for (auto& [name, value] : settings.properties) {
    if (name == "sasl.mechanism" || name == "sasl.mechanisms") value = to_upper(value);
  }
  settings.oauth.extensions = config.oauth.extensions;
  if (!config.oauth.token_file.empty()) settings.oauth.read = TokenFile{config.oauth.token_file};
  if (!config.aws_iam) {
    imply_security_protocol(config, settings.properties);
    return {};
  }

  settings.oauth.option = "kafka.aws_iam";
  auto& properties = settings.properties;
  const char* const key =
      properties.contains("sasl.mechanisms") ? "sasl.mechanisms" : "sasl.mechanism";
  const std::string& mechanism = properties.try_emplace(key, "OAUTHBEARER").first->second;
  const std::string& protocol =
      properties.try_emplace("security.protocol", "sasl_ssl").first->second;
  if (mechanism != "OAUTHBEARER" || !to_lower(protocol).starts_with("sasl_")) {
    return fail(ErrorKind::configuration,
                "kafka.aws_iam would not be used with this security.protocol and sasl.mechanism",
                "remove both from kafka.properties: they default to sasl_ssl and OAUTHBEARER");
  }
  OUTRIDER_TRY(std::string region, find_msk_region(config, settings.bootstrap_servers));
  settings.oauth.read = MskSigner{std::move(region), config.aws_profile};
  return require_aws_library(settings.oauth.option);
}

Result<> check_kafka_login(const LoginProperties& properties) {
  const std::string protocol = to_lower(login_value(properties, "security.protocol", "plaintext"));
  const bool oidc = to_lower(login_value(properties, "sasl.oauthbearer.method", "")) == "oidc";
  if (protocol == kUnknownProperty) return {};
  if (!protocol.starts_with("sasl_")) {
    if (!oidc) return {};
    return fail(
        ErrorKind::configuration,
        "sasl.oauthbearer.method is oidc, but without SASL in security.protocol the relay "
        "would connect to Kafka without that login",
        "set security.protocol: sasl_ssl in kafka.properties, or remove sasl.oauthbearer.*");
  }
  const std::string mechanism = login_value(
      properties, properties.contains("sasl.mechanisms") ? "sasl.mechanisms" : "sasl.mechanism",
      "GSSAPI");
  if (mechanism == kUnknownProperty) return {};
  if (mechanism == "GSSAPI") return check_kerberos_login(properties);
  if (mechanism == "OAUTHBEARER") return oidc ? check_oidc_login(properties) : Result<>();
  for (const char* known : {"PLAIN", "SCRAM-SHA-1", "SCRAM-SHA-256", "SCRAM-SHA-512"}) {
    if (mechanism == known) {
      return require_properties(properties, known, {"sasl.username", "sasl.password"});
    }
  }
  return fail(ErrorKind::configuration, "kafka property \"sasl.mechanism\" names no mechanism",
              "write PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI; for Amazon MSK "
              "set kafka.aws_iam");
}

}  // namespace outrider
