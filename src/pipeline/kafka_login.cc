#include "pipeline/kafka_login.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "outrider/aws/tokens.h"
#include "outrider/base/text.h"
#include "outrider/config/secrets.h"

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
    OUTRIDER_TRY(const std::string found, find_aws_region(region, broker, "kafka.aws_region"));
    OUTRIDER_TRY(const std::optional<AwsCredentials> credentials, poll_aws_credentials(profile));
    if (!credentials) return std::optional<OauthToken>();
    OUTRIDER_TRY(AwsToken token,
                 sign_msk_token(*credentials, found, WallTime(milliseconds(now_ms))));
    const auto end = std::chrono::floor<milliseconds>(token.expires_at).time_since_epoch();
    return std::optional(OauthToken{std::move(token.value), "outrider", end.count()});
  }

  std::string broker;
  std::string region;
  std::string profile;
};

}  // namespace

Result<> add_kafka_login(const KafkaConfig& config, ProducerSettings& settings) {
  settings.oauth.extensions = config.oauth.extensions;
  if (!config.oauth.token_file.empty()) settings.oauth.read = TokenFile{config.oauth.token_file};
  if (!config.aws_iam) return {};

  const std::string& servers = settings.bootstrap_servers;
  settings.oauth.option = "kafka.aws_iam";
  settings.oauth.read =
      MskSigner{servers.substr(0, servers.find(',')), config.aws_region, config.aws_profile};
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
  return require_aws_library(settings.oauth.option);
}

}  // namespace outrider
