#include "sinks/kafka/client/login_check.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "outrider/base/text.h"

namespace outrider {
namespace {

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

}  // namespace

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
