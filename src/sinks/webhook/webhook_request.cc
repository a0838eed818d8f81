#include "sinks/webhook/webhook_request.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <optional>

#include "base/base64.h"
#include "base/check.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/json_check.h"
#include "base/percent_encoding.h"
#include "base/text.h"
#include "base/utf8.h"
#include "sinks/keyed/transport.h"

namespace outrider {
namespace {

using Sha256 = std::array<unsigned char, 32>;

constexpr std::size_t kLargeBodyBytes = 1'024;
constexpr std::size_t kBaggageBytesMax = 8'192;  // W3C Baggage allows dropping a longer one.
constexpr std::string_view kNameMarks = "-._!#$&'*+^`|~";
/// What CloudEvents leaves unencoded in a value: visible ASCII except '"' and '%'.
constexpr std::string_view kValueMarks = "-._:/,=+!#$&'()*;<>?@[\\]^`{|}~";

std::string_view as_text(const Sha256& sum) {
  return {reinterpret_cast<const char*>(sum.data()), sum.size()};
}

/// Ends the line that has a header's name. libcurl sends an empty header only if it ends in ';'.
void add_value(std::string& out, std::string_view value, bool encodes = true) {
  out += value.empty() ? ";" : ": ";
  if (encodes) {
    append_percent_encoded(out, value, kValueMarks);
  } else {
    out += value;
  }
  out += '\n';
}

std::string_view id_of(const Message& message) {
  const std::string_view id = message.row.event.event_id;
  return id.empty() ? event_id_in(message.record) : id;
}

void add_prefixed(std::string& out, std::string_view name, std::string_view value,
                  const WebhookConfig& config) {
  const bool native = config.format == WebhookFormat::native;
  out += config.header_prefix;
  append_percent_encoded(out, native ? std::string(name) : to_upper(name), kNameMarks);
  if (config.base64_headers) {
    add_value(out, base64(value, Base64::standard), false);
  } else {
    add_value(out, value, native || !is_header_text(value));
  }
}

/// Adds the headers of a request with one event, and returns the payload's content type.
std::string_view add_event_headers(std::string& out, const Message& message,
                                   const WebhookConfig& config) {
  const Record& record = message.record;
  const std::string_view type = message.row.event.event_type;
  std::string_view content_type;
  std::string_view data_content_type = config.content_type;
  if (!id_of(message).empty()) add_value(out.append("outrider-id"), id_of(message));
  if (!type.empty()) add_value(out.append("outrider-type"), type);
  if (record.key) add_value(out.append("outrider-key"), *record.key);
  add_value(out.append("outrider-topic"), record.topic);
  if (!record.value) out += "outrider-tombstone: true\n";
  for (const auto& [name, value, yields] : record.headers) {
    if (!value || (name == "id" && *value == id_of(message))) continue;
    const bool plain = is_header_text(*value) && !trim(*value, " ").empty();
    if (name.starts_with("ce_") && to_lower(name) == "ce_datacontenttype") {
      // The HTTP binding of CloudEvents carries this attribute only as Content-Type.
      if (plain) data_content_type = *value;
    } else if (name.starts_with("ce_")) {
      append_percent_encoded(out.append("ce-"), name.substr(3), kNameMarks);
      add_value(out, *value);
    } else if (name == "content-type" && plain) {
      content_type = *value;
    } else if ((name == "traceparent" || name == "tracestate") && plain) {
      add_value(out.append(name), *value, false);
    } else {
      add_prefixed(out, name, *value, config);
    }
    // The prefixed header stays, because a receiver may rely on it.
    if (config.sends_baggage && name == "baggage" && plain && value->size() <= kBaggageBytesMax) {
      add_value(out.append(name), *value, false);
    }
  }
  return content_type.empty() ? data_content_type : content_type;
}

void add_to_batch(JsonWriter& json, const Message& message) {
  const Record& record = message.record;
  const auto add = [&json](std::string_view name, std::optional<std::string_view> value) {
    value ? json.name(name).text(*value) : json.name(name).null();
  };
  json.open_object();
  add("webhook_id", message.identity);
  add("id", id_of(message));
  add("type", message.row.event.event_type);
  add("topic", record.topic);
  add("key", record.key);
  json.name("headers").open_object();
  for (const auto& [name, value, yields] : record.headers) {
    if (name != "id" || value != id_of(message)) add(name, value);
  }
  json.close_object();
  // Only valid JSON goes in as it is, or one payload could pose as further events.
  if (record.value && is_utf8(*record.value) && is_valid_json(*record.value)) {
    json.name("payload").raw(*record.value);
  } else if (record.value) {
    add("payload_base64", base64(*record.value, Base64::standard));
  }
  json.close_object();
}

std::string batch_body(std::span<const MessagePtr> messages, WebhookFormat format) {
  JsonWriter json;
  json.open_array();
  for (const MessagePtr& message : messages) {
    if (format == WebhookFormat::native) {
      add_to_batch(json, *message);
    } else if (message->record.value) {
      json.raw(*message->record.value);
    }
  }
  return json.close_array().json();
}

/// Two batches have one id only if they have the same events, so a receiver may trust it.
std::string request_id(std::span<const MessagePtr> messages) {
  if (messages.size() == 1) return messages.front()->identity;
  const std::string all = join(messages, "", &Message::identity);
  Sha256 sum{};
  const int made = EVP_Digest(all.data(), all.size(), sum.data(), nullptr, EVP_sha256(), nullptr);
  OUTRIDER_CHECK(made == 1, "OpenSSL computes SHA-256");
  return to_hex(as_text(sum));
}

}  // namespace

/// Keeps OpenSSL's context, since looking up the algorithms costs more than a signature.
struct WebhookComposer::Mac {
  Mac() {
    std::string digest = "SHA256";
    const std::array parameters = {OSSL_PARAM_construct_utf8_string("digest", digest.data(), 0),
                                   OSSL_PARAM_construct_end()};
    const bool ready = context && EVP_MAC_CTX_set_params(context.get(), parameters.data()) == 1;
    OUTRIDER_CHECK(ready, "OpenSSL has HMAC-SHA256");
  }

  std::string sign(std::string_view key, std::string_view start, std::string_view body) {
    const auto bytes = [](std::string_view text) {
      return reinterpret_cast<const unsigned char*>(text.data());
    };
    Sha256 sum{};
    std::size_t size = 0;
    // Without a key OpenSSL reuses the last one, whose set-up is half of a short signature's cost.
    const bool known = key == last_key;
    if (!known) last_key = key;
    const bool made =
        EVP_MAC_init(context.get(), known ? nullptr : bytes(key), key.size(), nullptr) == 1 &&
        EVP_MAC_update(context.get(), bytes(start), start.size()) == 1 &&
        EVP_MAC_update(context.get(), bytes(body), body.size()) == 1 &&
        EVP_MAC_final(context.get(), sum.data(), &size, sum.size()) == 1;
    OUTRIDER_CHECK(made, "OpenSSL computes HMAC-SHA256");
    return base64(as_text(sum), Base64::standard);
  }

  std::unique_ptr<EVP_MAC, void (*)(EVP_MAC*)> hmac{EVP_MAC_fetch(nullptr, "HMAC", nullptr),
                                                    EVP_MAC_free};
  std::unique_ptr<EVP_MAC_CTX, void (*)(EVP_MAC_CTX*)> context{
      hmac ? EVP_MAC_CTX_new(hmac.get()) : nullptr, EVP_MAC_CTX_free};
  std::string last_key;
};

WebhookComposer::WebhookComposer() : mac_(std::make_unique<Mac>()) {}
WebhookComposer::~WebhookComposer() = default;

WebhookRequest WebhookComposer::compose(std::span<const MessagePtr> messages,
                                        const WebhookAccess& access, WallTime now) {
  const WebhookConfig& config = access.config;
  const bool native = config.format == WebhookFormat::native;
  const auto first = std::ranges::find_if(
      messages, [native](const MessagePtr& each) { return native || each->record.value; });
  if (first == messages.end()) return {};
  WebhookRequest request{{}, (*first)->record.value.value_or(""), *first};
  std::string& out = request.headers;
  out.reserve(640);
  out.append(access.headers);
  std::string_view content_type = config.content_type;
  if (config.batch_events_max > 1) {
    const auto body = std::make_shared<const std::string>(batch_body(messages, config.format));
    request.body = *body;
    request.owner = body;
  }
  // Without "Expect:", libcurl holds a large body back for a second unless the server asks for it.
  if (request.body.size() >= kLargeBodyBytes) out += "Expect:\n";
  if (!native) {
    for (const auto& [name, value, yields] : (*first)->record.headers) {
      if (value) add_prefixed(out, name, *value, config);
    }
  } else if (config.batch_events_max > 1) {
    add_value(out.append("outrider-batch"), std::to_string(messages.size()));
    content_type = "application/json";
  } else {
    content_type = add_event_headers(out, **first, config);
  }
  // An empty value keeps libcurl from calling a tombstone a form.
  const bool has_content = config.batch_events_max > 1 || (*first)->record.value;
  out.append("Content-Type: ").append(has_content ? content_type : "");

  const std::string id = request_id(messages);
  const std::string time =
      std::to_string(std::chrono::floor<std::chrono::seconds>(now).time_since_epoch().count());
  out.append("\nwebhook-id: ").append(id).append("\nwebhook-timestamp: ").append(time);
  if (!access.signing_keys.empty()) out += "\nwebhook-signature:";
  for (const std::string& key : access.signing_keys) {
    out.append(" v1,").append(mac_->sign(key, id + "." + time + ".", request.body));
  }
  out += '\n';
  return request;
}

}  // namespace outrider
