#include "formats/debezium/import/import_login.h"

#include <cstddef>
#include <span>
#include <string_view>

#include "base/text.h"
#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/import/syntax/jaas_line.h"

namespace outrider {
namespace {

constexpr char kJaasKey[] = "sasl.jaas.config";

struct JaasMapping {
  const char* option;
  const char* property;
  /// For a secret JAAS option, a name such as "kafka.password"; otherwise null. The generated
  /// configuration reads the secret from an environment variable named after this string.
  const char* secret = nullptr;
};

constexpr JaasMapping kPasswordOptions[] = {
    {"username", "sasl.username"},
    {"password", "sasl.password", "kafka.password"},
};

// Maps the OIDC JAAS options of Apache Kafka's and Strimzi's login handlers to librdkafka
// properties.
constexpr JaasMapping kOidcOptions[] = {
    {"clientId", "sasl.oauthbearer.client.id"},
    {"clientSecret", "sasl.oauthbearer.client.secret", "kafka.client.secret"},
    {"scope", "sasl.oauthbearer.scope"},
    {"oauth.client.id", "sasl.oauthbearer.client.id"},
    {"oauth.client.secret", "sasl.oauthbearer.client.secret", "kafka.client.secret"},
    {"oauth.scope", "sasl.oauthbearer.scope"},
    {"oauth.token.endpoint.uri", "sasl.oauthbearer.token.endpoint.url"},
};

// JAAS options that the import rejects, since without them the relay would fail to log in to Kafka,
// or log in as a different principal.
constexpr const char* kUnsupportedOptions[] = {
    "unsecuredLogin",         "oauth.access.token",   "oauth.refresh.token",
    "oauth.client.assertion", "oauth.password.grant", "oauth.audience",
};

Result<> set_client_property(ImportDraft& draft, const JaasMapping& to, const std::string& value,
                             const char* key) {
  OUTRIDER_TRY(NativeYaml::Secret secret, import_secret(to.secret ? to.secret : key, value));
  if (to.secret == nullptr) secret.shown = secret.raw;
  draft.yaml.set_entry("kafka.properties", to.property, secret, key);
  return {};
}

Result<> map_options(ImportDraft& draft, const JaasLine& line,
                     std::span<const JaasMapping> mappings) {
  for (const JaasMapping& mapping : mappings) {
    const std::string value = line.option(mapping.option);
    if (value.empty()) continue;
    OUTRIDER_TRY(set_client_property(draft, mapping, value, kJaasKey));
  }
  return {};
}

KeyVerdict verdict_of(const Result<>& taken, KeyBin bin, const char* note) {
  return taken ? KeyVerdict{bin, note} : KeyVerdict{kRejected, taken.error().message};
}

void use_oidc(ImportDraft& draft, const char* key) {
  draft.yaml.set_entry("kafka.properties", "sasl.oauthbearer.method", {"oidc", "oidc"}, key);
}

KeyVerdict use_aws_iam(ImportDraft& draft, const char* key) {
  draft.yaml.set_plain("kafka.aws_iam", "true", key);
  return {kMapped, "kafka.aws_iam"};
}

KeyVerdict take_aws_options(ImportDraft& draft, const JaasLine& line) {
  const std::string profile = line.option("awsProfileName");
  if (line.has_option_like("awsRoleArn") || has_reference(profile)) {
    return {kRejected,
            "names a role, or a profile by a reference; write role_arn into an AWS profile, and "
            "name that in awsProfileName"};
  }
  if (!profile.empty()) draft.yaml.set_text("kafka.aws_profile", profile, kJaasKey);
  return use_aws_iam(draft, kJaasKey);
}

Result<> map_oidc_options(ImportDraft& draft, const JaasLine& line) {
  constexpr std::string_view kExtension = "extension_";
  OUTRIDER_TRY(map_options(draft, line, kOidcOptions));
  if (line.has_option_like("oauth.token.endpoint.uri")) use_oidc(draft, kJaasKey);
  std::string extensions;
  for (const auto& [option, value] : line.options) {
    if (!option.starts_with(kExtension)) continue;
    extensions += (extensions.empty() ? "" : ",") + option.substr(kExtension.size()) + "=" + value;
  }
  if (extensions.empty()) return {};
  return set_client_property(draft, {"", "sasl.oauthbearer.extensions"}, extensions, kJaasKey);
}

}  // namespace

KeyVerdict take_sasl_mechanism(ImportDraft& draft, const std::string& value) {
  constexpr char kKey[] = "sasl.mechanism";
  if (to_upper(value) == "AWS_MSK_IAM") return use_aws_iam(draft, kKey);
  return verdict_of(
      set_client_property(draft, {"", kKey}, has_reference(value) ? value : to_upper(value), kKey),
      kHonoured, "");
}

KeyVerdict take_jaas(ImportDraft& draft, const std::string& value) {
  const JaasLine line = JaasLine::parse(value);
  const bool is_bearer = line.module.ends_with("OAuthBearerLoginModule");
  if (!line.option("username").empty() && !line.option("password").empty() && !is_bearer) {
    return verdict_of(map_options(draft, line, kPasswordOptions), kMapped,
                      "sasl.username and sasl.password in kafka.properties");
  }
  if (line.module.ends_with("IAMLoginModule") || line.has_option_like("awsProfileName") ||
      line.has_option_like("awsRoleArn")) {
    return take_aws_options(draft, line);
  }
  if (!is_bearer) {
    return {kRejected,
            "has no username and password; for a token set kafka.oauth.token_file, for Kerberos "
            "sasl.kerberos.keytab and sasl.kerberos.principal in kafka.properties"};
  }
  for (const char* option : kUnsupportedOptions) {
    if (line.has_option_like(option)) {
      return {kRejected, std::string("has ") + option +
                             "; only client credentials are taken over, for another token set "
                             "kafka.oauth.token_file"};
    }
  }
  return verdict_of(map_oidc_options(draft, line), kMapped,
                    "sasl.oauthbearer.* in kafka.properties");
}

KeyVerdict take_callback_handler(ImportDraft& draft, const std::string& value) {
  if (value.starts_with("software.amazon.msk.auth.iam.")) {
    return use_aws_iam(draft, "sasl.*.callback.handler.class");
  }
  if ((value.starts_with("org.apache.kafka.") &&
       value.ends_with(".OAuthBearerLoginCallbackHandler")) ||
      value == "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler") {
    return {kMapped, "librdkafka fetches the tokens"};
  }
  return {kRejected, "is Java code; for its tokens set kafka.oauth.token_file"};
}

KeyVerdict take_token_endpoint(ImportDraft& draft, const std::string& value) {
  constexpr char kKey[] = "sasl.oauthbearer.token.endpoint.url";
  constexpr std::string_view kFile = "file:";
  if (value.starts_with(kFile)) {
    const std::size_t path = kFile.size() + (value.starts_with("file://") ? 2 : 0);
    draft.yaml.set_text("kafka.oauth.token_file", value.substr(path), kKey);
    return {kMapped, "kafka.oauth.token_file"};
  }
  use_oidc(draft, kKey);
  return verdict_of(set_client_property(draft, {"", kKey}, value, kKey), kHonoured, "");
}

}  // namespace outrider
