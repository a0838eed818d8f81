#include "sinks/webhook/webhook_access.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/base64.h"
#include "base/net/curl_setup.h"
#include "base/net/http_url.h"
#include "base/percent_encoding.h"
#include "base/text.h"

namespace outrider {
namespace {

constexpr std::string_view kTopicPlace = "${topic}";
constexpr std::string_view kBlanks = " \t\r\n";
/// Headers that frame or sign a request, which only the sink may set.
constexpr std::string_view kOwnHeaders[] = {
    "connection", "content-length",    "content-type",      "expect",        "transfer-encoding",
    "webhook-id", "webhook-signature", "webhook-timestamp", "outrider-batch"};
/// Further headers that the prefix must keep a row from naming.
constexpr std::string_view kGuardedHeaders[] = {
    "authorization",       "content-encoding", "cookie",      "host",
    "proxy-authorization", "upgrade",          "outrider-id", "outrider-type",
    "outrider-key",        "outrider-topic",   "te",          "outrider-tombstone"};

tl::unexpected<Error> bad_setting(std::string what, std::string hint) {
  return fail(ErrorKind::configuration, "webhook." + std::move(what), std::move(hint));
}

Result<> read_url(WebhookAccess& access, std::string_view text) {
  access.url = trim(text, kBlanks);
  const std::optional<HttpUrl> url = split_http_url(access.url);
  const std::string plain = replace_all(url ? url->path : "", kTopicPlace, "");
  if (!url || (url->user_info + plain).find("${") != std::string::npos) {
    return bad_setting("url is not an HTTP URL",
                       "write https://host:port/path, percent-encoded, and ${topic} only in the "
                       "path or the query");
  }
  access.origin = url->origin();
  access.per_topic = plain.size() != url->path.size();
  access.topic_in_path = url->path.find(kTopicPlace) < url->path.find('?');
  return {};
}

Result<> check_certificate_use(const WebhookAccess& access) {
  const bool has_tls =
      access.origin.starts_with("https:") || access.token_origin.starts_with("https:");
  if (has_tls || (access.config.ca_file + access.tls.certificate_file).empty()) return {};
  return bad_setting("url begins with http://, so the certificate options have no effect",
                     "write https://, or remove them");
}

Result<> read_signing_keys(WebhookAccess& access, std::string secrets) {
  std::ranges::replace_if(secrets, is_space, ',');
  bool valid = true;
  for (std::string_view secret : split_at(secrets, ',')) {
    if (secret.empty()) continue;
    if (secret.starts_with("whsec_")) secret.remove_prefix(6);
    std::string key = decode_base64(secret, Base64::standard).value_or("");
    valid = valid && key.size() >= 24 && key.size() <= 64;
    access.signing_keys.push_back(std::move(key));
  }
  // An empty variable or file must not switch the signature off.
  if (valid && access.signing_keys.empty() == access.config.secret.empty()) return {};
  return bad_setting("secret is not whsec_ and the base64 of 24 to 64 bytes",
                     "make one with: echo whsec_$(openssl rand -base64 32)");
}

Result<> read_headers(WebhookAccess& access, const WebhookSecrets& resolve) {
  const WebhookConfig& config = access.config;
  const std::string prefix = to_lower(config.header_prefix);
  const auto is_reached = [&prefix](std::string_view name) { return name.starts_with(prefix); };
  bool reaches = std::ranges::any_of(kOwnHeaders, is_reached) ||
                 std::ranges::any_of(kGuardedHeaders, is_reached);
  for (const auto& [name, secret] : config.headers) {
    OUTRIDER_TRY(const std::string value, resolve(secret));
    const std::string lower = to_lower(name);
    if (name.empty() || !is_alnum_or(name, "-_.") || !is_header_text(value) ||
        trim(value, " ").empty()) {
      return bad_setting("headers has an entry that is not a valid HTTP header",
                         "use letters, digits and - in a name, and one line of ASCII as a value");
    }
    if (std::ranges::count(kOwnHeaders, lower) > 0 ||
        (lower == "authorization" && !config.oauth.token_url.empty())) {
      return bad_setting("headers has \"" + name + "\", which the relay sets itself", "remove it");
    }
    reaches = reaches || is_reached(lower);
    access.headers.append(name).append(": ").append(value).append("\n");
  }
  if (reaches || !is_alnum_or(prefix, "-_.")) {
    return bad_setting("header_prefix is invalid, or lets a row name a header of the request's own",
                       "choose a longer one of letters, digits and -, such as X-Event-");
  }
  if (is_header_text(config.content_type)) return {};
  return bad_setting("content_type is not one line of ASCII", "write one such as application/json");
}

// RFC 6749, 2.3.1 and 4.4.2.
Result<> read_oauth(WebhookAccess& access, const WebhookSecrets& resolve) {
  const WebhookOauthConfig& oauth = access.config.oauth;
  if (oauth.token_url.empty()) return {};
  OUTRIDER_TRY(access.token_url, resolve(oauth.token_url));
  const std::optional<HttpUrl> url = split_http_url(access.token_url);
  if (!url) return bad_setting("oauth.token_url is not an HTTP URL", "write https://host/path");
  access.token_origin = url->origin();
  OUTRIDER_TRY(const std::string id, resolve(oauth.client_id));
  OUTRIDER_TRY(const std::string secret, resolve(oauth.client_secret));
  const auto add = [&form = access.token_form](std::string_view name, std::string_view value) {
    if (!value.empty()) form += "&" + percent_encoded(name) + "=" + percent_encoded(value);
  };
  access.token_form = "grant_type=client_credentials";
  add("scope", oauth.scope);
  for (const auto& [name, parameter] : oauth.parameters) {
    OUTRIDER_TRY(const std::string value, resolve(parameter));
    add(name, value);
  }
  access.token_headers = "Accept: application/json\n";
  if (oauth.secret_in_form) {
    add("client_id", id);
    add("client_secret", secret);
  } else {
    const std::string login = percent_encoded(id) + ":" + percent_encoded(secret);
    access.token_headers += "Authorization: Basic " + base64(login, Base64::standard) + "\n";
  }
  return {};
}

std::unique_ptr<HttpCall> call_to(const std::string& url, const WebhookAccess& access) {
  return std::make_unique<HttpCall>(
      url, access.tls, std::chrono::milliseconds(access.config.timeout_ms), kWebhookAnswerBytesMax);
}

}  // namespace

Result<WebhookAccess> WebhookAccess::of(const WebhookConfig& config,
                                        const WebhookSecrets& resolve) {
  WebhookAccess access;
  const WebhookSecrets noting = [&](const SecretText& secret) {
    Result<std::string> value = resolve(secret);
    if (value) access.version.append(*value).push_back('\0');
    return value;
  };
  access.config = config;
  access.tls = {trusted_authorities(config.ca_file), config.certificate_file, config.key_file};
  OUTRIDER_TRY(const std::string address, noting(config.url));
  OUTRIDER_TRY(read_url(access, address));
  OUTRIDER_TRY(read_headers(access, noting));
  OUTRIDER_TRY(std::string secrets, noting(config.secret));
  OUTRIDER_TRY(read_signing_keys(access, std::move(secrets)));
  OUTRIDER_TRY(read_oauth(access, noting));
  OUTRIDER_TRY(check_certificate_use(access));
  OUTRIDER_TRY(access.tls.key_password, noting(config.key_password));
  return access;
}

std::string WebhookAccess::url_of(std::string_view topic) const {
  return replace_all(url, kTopicPlace, percent_encoded(topic));
}

// Percent-encoding is not enough, because servers decode dots and slashes before they resolve them.
bool WebhookAccess::may_name(std::string_view topic) const {
  if (!topic_in_path || topic.find('.') == topic.npos) return true;
  const std::string path = replace_all(topic, "\\", "/");
  return std::ranges::none_of(split_at(path, '/'), [](std::string_view segment) {
    const std::string_view name = segment.substr(0, segment.find(';'));
    return name == "." || name == "..";
  });
}

std::unique_ptr<HttpCall> WebhookAccess::event_call() const {
  std::unique_ptr<HttpCall> call = call_to(url, *this);
  call->accept_cut_bodies();
  return call;
}

std::unique_ptr<HttpCall> WebhookAccess::connect_call() const {
  std::unique_ptr<HttpCall> call = call_to(origin, *this);
  call->only_connect();
  return call;
}

std::unique_ptr<HttpCall> WebhookAccess::token_call() const {
  std::unique_ptr<HttpCall> call = call_to(token_url, *this);
  call->post(token_headers, token_form);
  return call;
}

}  // namespace outrider
