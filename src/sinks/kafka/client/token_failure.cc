#include "sinks/kafka/client/token_failure.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/base64.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "sinks/kafka/client/client_conf.h"

namespace outrider {
namespace {

constexpr std::string_view kPackedMark = "outrider-token-failure\t";
// The prefixes of librdkafka's token error messages (rdkafka_sasl_oauthbearer.c and
// rdkafka_sasl_oauthbearer_oidc.c).
constexpr std::string_view kNoTokenEvent = "Failed to acquire SASL OAUTHBEARER token: ";
constexpr std::string_view kNoTokenLine = "Failed to retrieve OIDC token from \"";
constexpr std::size_t kAnswerBytesMax = 300;

std::string printable(std::string text) {
  const auto unprintable = [](char c) { return c < ' ' || c > '~'; };
  std::ranges::replace_if(text, unprintable, ' ');
  return std::string(trim(text, " "));
}

}  // namespace

// A timestamp makes each error text unique, because librdkafka raises no event for a repeated text.
std::string pack_token_failure(const Error& error) {
  return std::string(kPackedMark) + to_string(error.kind) + "\t" +
         replace_all(error.message, "\t", " ") + "\t" + error.hint + "\t" +
         std::to_string(std::chrono::steady_clock::now().time_since_epoch().count());
}

std::optional<Error> unpack_token_failure(std::string_view text) {
  const std::size_t mark = text.find(kPackedMark);
  if (mark == text.npos) return std::nullopt;
  std::vector<std::string_view> parts = split_at(text.substr(mark + kPackedMark.size()), '\t');
  parts.resize(3);  // Fields may be missing, because librdkafka truncates long texts.
  const bool passes = parts[0] == to_string(ErrorKind::transient);
  return caused_by(ErrorCause::login, {passes ? ErrorKind::transient : ErrorKind::configuration,
                                       std::string(parts[1]), std::string(parts[2]), kNoTokenCode});
}

void report_token_failure(rd_kafka_t* client, const Error& error) {
  // The result is ignored: the call fails only for a client that does not use OAUTHBEARER.
  static_cast<void>(
      rd_kafka_oauthbearer_set_token_failure(client, pack_token_failure(error).c_str()));
}

std::optional<OidcFailures> OidcFailures::of(const rd_kafka_conf_t* conf) {
  if (get_property(conf, "sasl.oauthbearer.method") != "oidc") return std::nullopt;
  const std::string secret = get_property(conf, "sasl.oauthbearer.client.secret");
  const std::string login = get_property(conf, "sasl.oauthbearer.client.id") + ":" + secret;
  return OidcFailures({base64(login, Base64::standard), secret});
}

OidcFailures::OidcFailures(std::vector<std::string> secrets) : secrets_(std::move(secrets)) {
  std::erase(secrets_, "");
}

Error OidcFailures::classify(std::string_view answer, int status) const {
  std::string shown(answer);
  for (const std::string& secret : secrets_) shown = replace_all(shown, secret, "***");
  shown = printable(shown.substr(0, kAnswerBytesMax));
  Error error{ErrorKind::transient,
              "no token from the OIDC token endpoint: " +
                  (status > 0 ? "HTTP " + std::to_string(status) + ": " : "") + shown,
              "the relay retries by itself; if this lasts, check "
              "sasl.oauthbearer.token.endpoint.url, the identity provider and the network between",
              ""};
  if (status >= 400 && status < 500 && status != 408 && status != 425 && status != 429) {
    error.kind = ErrorKind::configuration;
    error.hint =
        "check the client's id, secret and scope and the endpoint's URL: sasl.oauthbearer.* in "
        "kafka.properties";
  } else if (status <= 0 && shown.find(" certificate ") != shown.npos) {
    error.kind = ErrorKind::configuration;
    error.hint = "name the endpoint's CA in https.ca.location, or in SSL_CERT_FILE";
  }
  return error;
}

bool OidcFailures::take(rd_kafka_t* client, rd_kafka_event_t* event) {
  if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_ERROR) {
    return take_error(client, rd_kafka_event_error_string(event));
  }
  const char* facility = nullptr;
  const char* line = nullptr;
  int level = 0;
  return rd_kafka_event_type(event) == RD_KAFKA_EVENT_LOG &&
         rd_kafka_event_log(event, &facility, &line, &level) == 0 && line != nullptr &&
         take_log_line(client, line);
}

// Parses librdkafka's log line `… token from "URL": ANSWER (STATUS)`. The HTTP status is cut off if
// the answer is long.
bool OidcFailures::take_log_line(rd_kafka_t* client, std::string_view line) {
  const std::size_t begin = line.find(kNoTokenLine);
  const std::size_t url_end = line.find("\": ", begin);
  if (url_end == line.npos) return false;
  std::string_view answer = line.substr(url_end + 3);
  int status = 0;
  if (const std::size_t open = answer.rfind(" ("); open != answer.npos && answer.ends_with(')')) {
    status = parse_number<int>(answer.substr(open + 2, answer.size() - open - 3)).value_or(0);
    answer = answer.substr(0, open);
  }
  logged_ = answer.substr(0, kAnswerBytesMax);
  report_token_failure(client, classify(answer, status));
  return true;
}

bool OidcFailures::take_error(rd_kafka_t* client, std::string_view text) {
  if (!text.starts_with(kNoTokenEvent)) return false;
  text.remove_prefix(kNoTokenEvent.size());
  if (text.starts_with(kPackedMark)) return false;
  if (text.substr(0, kAnswerBytesMax) != logged_) report_token_failure(client, classify(text, 0));
  return true;
}

}  // namespace outrider
