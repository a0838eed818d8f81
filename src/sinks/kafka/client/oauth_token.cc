#include "sinks/kafka/client/oauth_token.h"

#include <unistd.h>

#include <array>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "base/json.h"
#include "base/parse_number.h"
#include "sinks/kafka/client/token_failure.h"
#include "sinks/kafka/record_time.h"

namespace outrider {
namespace {

constexpr char kSomeone[] = "outrider";
constexpr useconds_t kTokenPollUs = 10'000;
constexpr char kHint[] = "see what writes kafka.oauth.token_file, and that the relay may read it";

struct Claims final : JsonHandler {
  bool value(std::string_view key, const JsonValue& value) override {
    if (key == "sub" && value.kind == JsonKind::string) subject = value.text;
    if (key == "exp" && value.kind == JsonKind::number)
      expires_s = parse_number<double>(value.text);
    return true;
  }

  std::optional<double> expires_s;
  std::string subject;
};

/// Of a JWT; empty for any other text.
Claims read_claims(std::string_view token) {
  Claims claims;
  const std::size_t first = token.find('.');
  const std::size_t second = first == token.npos ? first : token.find('.', first + 1);
  if (second == token.npos) return claims;
  std::optional<std::string> body = decode_base64url(token.substr(first + 1, second - first - 1));
  if (!body) return claims;
  // The broker validates the token; claims read before a syntax error still count.
  std::string scratch;
  static_cast<void>(read_json_object(*body, scratch, claims));
  return claims;
}

Result<bool> set_token(rd_kafka_t* client, const OauthSource& source) {
  OUTRIDER_TRY(const std::optional<OauthToken> read, source.read(wall_ms(SystemClock().now())));
  if (!read) return false;
  const OauthToken& token = *read;
  std::vector<const char*> extensions;
  for (const auto& [name, value] : source.extensions) {
    extensions.push_back(name.c_str());
    extensions.push_back(value.c_str());
  }
  std::array<char, 512> why{};
  if (rd_kafka_oauthbearer_set_token(client, token.value.c_str(), token.expires_ms,
                                     token.principal.c_str(), extensions.data(), extensions.size(),
                                     why.data(), why.size()) != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return fail(ErrorKind::configuration,
                std::string("the token for OAUTHBEARER is not accepted: ") + why.data(),
                "check kafka.oauth.extensions and " + source.option);
  }
  return true;
}

// On the client's background thread, which may wait.
void renew_token(rd_kafka_t* client, const char* /*config*/, void* source) {
  while (!give_oauth_token(client, *static_cast<const OauthSource*>(source))) usleep(kTokenPollUs);
}

}  // namespace

Result<OauthToken> parse_oauth_token(std::string text, std::int64_t now_ms) {
  if (text.empty()) {
    return fail(ErrorKind::configuration, "the token for OAUTHBEARER is empty", kHint);
  }
  Claims claims = read_claims(text);
  OauthToken token;
  token.expires_ms = now_ms + std::chrono::milliseconds(kOpaqueLifetime).count();
  // Past this a number of seconds is no time, and would not fit either.
  constexpr double kSecondsMax = 1e12;
  if (claims.expires_s && *claims.expires_s > -kSecondsMax && *claims.expires_s < kSecondsMax) {
    token.expires_ms = static_cast<std::int64_t>(*claims.expires_s * 1'000);
  }
  if (token.expires_ms <= now_ms) {
    return fail(ErrorKind::configuration,
                "the token for OAUTHBEARER expired " +
                    std::to_string((now_ms - token.expires_ms) / 1'000) + " s ago",
                kHint);
  }
  token.value = std::move(text);
  token.principal = claims.subject.empty() ? kSomeone : std::move(claims.subject);
  return token;
}

bool give_oauth_token(rd_kafka_t* client, const OauthSource& source) {
  const Result<bool> given = set_token(client, source);
  if (!given) report_token_failure(client, given.error());
  return given.value_or(true);
}

void set_oauth_source(rd_kafka_conf_t* conf, OauthSource* source) {
  rd_kafka_conf_set_opaque(conf, source);
  rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, renew_token);
}

}  // namespace outrider
