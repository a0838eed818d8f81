// Any bytes as a URL: libcurl finds the host that we name. As an answer: only a dead letter shows
// it. As the parts of a record: no header's line breaks, and a batch has exactly its events.
#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/json.h"
#include "base/net/http_url.h"
#include "base/text.h"
#include "base/utf8.h"
#include "sinks/webhook/webhook_answer.h"
#include "sinks/webhook/webhook_request.h"

namespace outrider {
namespace {

Result<WebhookAccess> access_to(const std::string& url, const std::string& secret = {}) {
  WebhookConfig config;
  config.url.raw = url;
  config.secret.raw = secret;
  return WebhookAccess::of(config, [](const SecretText& text) { return text.raw; });
}

/// Empty if libcurl refuses the URL.
std::string host_by_libcurl(const std::string& url) {
  CURLU* const parsed = curl_url();
  char* host = nullptr;
  if (curl_url_set(parsed, CURLUPART_URL, url.c_str(), 0) == CURLUE_OK) {
    curl_url_get(parsed, CURLUPART_HOST, &host, 0);
  }
  std::string text = host == nullptr ? "" : host;
  curl_free(host);
  curl_url_cleanup(parsed);
  return text;
}

void as_url(const std::string& text) {
  const Result<WebhookAccess> access = access_to(text);
  if (!access) return;
  const std::string host = host_by_libcurl(access->url_of(text));
  OUTRIDER_CHECK(host.empty() || host == host_by_libcurl(access->origin), "the host is the same");
}

void as_answer(const std::string& text, const WebhookAccess& access) {
  const Rejection error = judge_webhook_reply({400, text}, access).error;
  OUTRIDER_CHECK(describe(error) == describe(judge_webhook_reply({400, ""}, access).error),
                 "an error does not quote the answer");
  OUTRIDER_CHECK(is_utf8(error.answer) && error.answer.size() < kAnswerBytesKept + 4 &&
                     error.answer.find('\0') == std::string::npos,
                 "a dead letter can hold the answer");
  const Result<WebhookToken> token = read_webhook_token({200, text}, access);
  OUTRIDER_CHECK(!token || is_header_text(token->text), "a token is one line");
}

void as_record(const std::string& text, WebhookAccess access) {
  const std::vector<std::string_view> parts = split_at(text, '|');
  Record record;
  record.value = parts.front();
  record.key = record.topic = parts.back();
  for (std::size_t at = 1; at + 1 < parts.size(); at += 2) {
    record.headers.push_back({parts[at], parts[at + 1]});
  }
  const std::vector<MessagePtr> twice(2, make_message(record, "identity"));
  static WebhookComposer composer;
  for (const WebhookFormat format : {WebhookFormat::debezium, WebhookFormat::native}) {
    access.config.format = format;
    const std::string headers = composer.compose({twice.data(), 1}, access, {}).headers;
    std::size_t own = 0;
    for (const std::string_view line : split_at(trim(headers, "\n"), '\n')) {
      OUTRIDER_CHECK(is_header_text(line), "a line is ASCII");
      const auto begins = [line](std::string_view start) { return line.starts_with(start); };
      if (std::ranges::none_of(std::array{"outrider-", "ce-", "traceparent:", "tracestate:"},
                               begins)) {
        ++own;
      }
    }
    const std::size_t expected = parts.front().size() < 1'024 ? 3 : 4;
    OUTRIDER_CHECK(own == expected, "a row adds nothing to Content-Type, id, time and Expect");
  }
  access.config.batch_events_max = 2;
  const std::string body(composer.compose(twice, access, {}).body);
  const std::optional<JsonDom> batch = JsonDom::parse(body);
  // The batch is two levels deeper than its payload, which may exceed our own parser's limit.
  const bool deep =
      std::ranges::count_if(text, [](char c) { return c == '[' || c == '{'; }) >= kJsonDepthMax - 2;
  OUTRIDER_CHECK(is_utf8(body) && (batch ? batch->elements().size() == 2 : deep),
                 "a batch is JSON, with its events");
}

}  // namespace
}  // namespace outrider

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  static const outrider::WebhookAccess access = outrider::access_to("http://h/").value();
  outrider::as_url(text);
  static_cast<void>(outrider::access_to("http://h/", text));
  outrider::as_answer(text, access);
  outrider::as_record(text, access);
  return 0;
}
