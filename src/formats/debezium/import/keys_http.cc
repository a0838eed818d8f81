// Imports the settings of Debezium Server's HTTP sink (HttpChangeConsumer) as those of the webhook
// sink, whose format `debezium` makes the same requests.
#include "base/parse_number.h"
#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

std::string http_value(const ImportDraft& draft, const std::string& name,
                       std::string_view standard = {}) {
  return draft.value_of(std::string(kHttpPrefix) + name, standard);
}

KeyVerdict take_http_url(ImportDraft& draft, const std::string& value) {
  draft.yaml.set_text("webhook.url", value, "url");
  return refuse_placeholders(draft, value);
}

KeyVerdict take_header_prefix(ImportDraft& /*draft*/, const std::string& value) {
  if (!value.empty()) return {};
  return {kRejected, "is empty, so that a row could set any header, such as Authorization"};
}

KeyVerdict take_http_batches(ImportDraft& draft, const std::string& value) {
  if (!is_true(value)) return {};
  const std::string size = http_value(draft, "batch.max-size", "200");
  if (parse_number(size).value_or(0) < 2) {
    return {kRejected, "needs a batch.max-size of at least 2"};
  }
  return draft.set_number("webhook.batch_events_max", size, "batch.max-size", kHonoured);
}

KeyVerdict take_http_login(ImportDraft& draft, const std::string& type) {
  if (type == "jwt") {
    return {kRejected,
            "jwt is not supported; use oauth2, or remove it and put a token into webhook.headers"};
  }
  const char* needed = type == "oauth2" ? "oauth2.client-id,oauth2.client-secret,oauth2.token-url"
                                        : "webhook.secret";
  for (const std::string& name : list_items(needed)) {
    if (http_value(draft, "authentication." + name).empty()) {
      return {kRejected, "needs authentication." + name + ", as in Debezium Server"};
    }
  }
  return {};
}

constexpr std::string_view kHttpRetries = "an outage is waited out, with growing pauses";

constexpr KeyRule kHttpKeys[] = {
    custom_key("url", kHonoured, "webhook.url; the variable K_SINK overrides it", take_http_url),
    number_key("timeout.ms", kHonoured, "webhook.timeout_ms"),
    ignored_key("retries", kHttpRetries),
    ignored_key("retry.interval.ms", kHttpRetries),
    custom_key("headers.prefix", kHonoured, "webhook.header_prefix", take_header_prefix),
    {.key = "headers.encode.base64",
     .bin = kHonoured,
     .note = "webhook.base64_headers",
     .words = "true false"},
    custom_key("batch.enabled", kHonoured, "turns batch.max-size on", take_http_batches),
    {.key = "batch.max-size", .bin = kHonoured, .note = "webhook.batch_events_max"},
    {.key = "authentication.type",
     .bin = kHonoured,
     .note = "standard-webhooks or oauth2; jwt is rejected",
     .take = take_http_login,
     .words = "standard-webhooks oauth2 jwt"},
    hidden_key(secret_key("authentication.webhook.secret", kHonoured, "webhook.secret")),
    secret_key("authentication.oauth2.client-id", kHonoured, "webhook.oauth.client_id"),
    hidden_key(secret_key("authentication.oauth2.client-secret", kHonoured,
                          "webhook.oauth.client_secret")),
    secret_key("authentication.oauth2.token-url", kHonoured, "webhook.oauth.token_url"),
    text_key("authentication.oauth2.scope", kHonoured, "webhook.oauth.scope"),
    custom_key("*", kIgnored, "is not a key that Debezium Server's sink reads", warn_of_key),
};

}  // namespace

std::span<const KeyRule> http_keys() { return kHttpKeys; }

void leave_out_unused_logins(ConnectorSettings& settings) {
  const std::string prefix = std::string(kHttpPrefix) + "authentication.";
  const ConnectorSetting* type = find_setting(settings, prefix + "type");
  std::string used = type == nullptr ? "" : to_lower(trimmed(type->value));
  if (used == "standard-webhooks") used = "webhook";
  for (ConnectorSetting& setting : settings) {
    if (!setting.is_read || &setting == type || !setting.key.starts_with(prefix)) continue;
    if (!setting.key.starts_with(prefix + used + ".")) {
      setting.leave_out("authentication.type does not ask for it", false);
    }
  }
}

void finish_http(ImportDraft& draft) {
  draft.yaml.set_text("webhook.format", "debezium", "requests as Debezium Server makes them");
  draft.yaml.set_text("webhook.header_prefix", http_value(draft, "headers.prefix", "X-DEBEZIUM-"),
                      "headers.prefix");
  const bool encodes = is_true(http_value(draft, "headers.encode.base64", "true"));
  draft.yaml.set_plain("webhook.base64_headers", encodes ? "true" : "false",
                       "headers.encode.base64");
  if (!draft.yaml.has("webhook.timeout_ms")) {
    draft.yaml.set_plain("webhook.timeout_ms", "60000", "timeout.ms, by default");
  }
  draft.notices.emplace_back(
      "the endpoint gets several requests at once, in order for each key; for one at a time, as "
      "from Debezium Server, set webhook.requests_max to 1");
}

}  // namespace outrider
