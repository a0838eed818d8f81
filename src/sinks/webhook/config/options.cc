// The options of the section `webhook`, in the order of the documentation.
#include <algorithm>

#include "base/parse_number.h"
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kWebhookSections[] = {
    {"pipelines[].webhook", "See [Webhooks](../guides/sinks/webhook.md)."},
    {"pipelines[].webhook.oauth", "A login by OAuth 2's client credentials."},
};

const Option kWebhookOptions[] = {
    {PIPELINE_OPTION(webhook.url),
     "Where events are posted. The path and the query may hold `${topic}`.",
     {.required = true, .hidden = true}},
    {PIPELINE_OPTION(webhook.secret),
     "Signing secret, `whsec_` and base64; during a rotation two, with a comma. Empty: no "
     "signature.",
     {.may_be_empty = true, .hidden = true, .commas = true}},
    {PIPELINE_OPTION(webhook.headers),
     "Headers of every request, such as `Authorization`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(webhook.ca_file),
     "PEM file of the authorities to trust. Empty: the host's.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.certificate_file),
     "PEM file of the client certificate. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.key_file),
     "PEM file of the client certificate's private key. Empty: the key is in certificate_file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.key_password),
     "Password of the client certificate's private key, if that is encrypted.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(webhook.requests_max),
     "Most concurrent requests. A slow receiver gets fewer.",
     {.min = 1, .max = 512}},
    {PIPELINE_OPTION(webhook.rate_max),
     "Most requests a second. 0: no limit.",
     {.min = 0, .max = 1'000'000}},
    {PIPELINE_OPTION(webhook.timeout_ms),
     "Longest time for one request. From 64 KiB it doubles after each timeout, up to 16 times "
     "this.",
     {.min = 100, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(webhook.batch_events_max),
     "Events in one request. Above 1, every body is a JSON array.",
     {.min = 1, .max = 10'000}},
    {PIPELINE_OPTION(webhook.batch_bytes_max),
     "Payload bytes in one batch. A larger event goes alone.",
     {.min = 1, .max = kGiB, .advanced = true}},
    {PIPELINE_OPTION(webhook.dead_letter_statuses),
     "Statuses that make an event a dead letter at once. Unless this is set, five in a row count "
     "as an outage.",
     {.may_be_empty = true, .written = WRITTEN_FLAG(webhook.has_own_dead_letter_statuses)}},
    {PIPELINE_OPTION(webhook.delivered_statuses),
     "Statuses that count as delivered besides 2xx, such as 409 for a repeat.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.patience_ms),
     "How long an event may keep failing, while others succeed, before it is a dead letter.",
     {.min = 100, .max = 24 * kHourMs}},
    {PIPELINE_OPTION(webhook.retry_after_max_ms),
     "Longest pause that `Retry-After` can ask for.",
     {.min = 0, .max = 24 * kHourMs, .advanced = true}},
    {PIPELINE_OPTION(webhook.content_type), "`Content-Type` of a payload.", {}},
    {PIPELINE_OPTION(webhook.header_prefix), "Prefix for the names of record headers.", {}},
    {PIPELINE_OPTION(webhook.base64_headers),
     "Send the values of the record headers that get `header_prefix` in base64.",
     {.advanced = true}},
    {PIPELINE_OPTION(webhook.format),
     "`debezium`: the headers and batches of Debezium Server, and no tombstones.",
     {.words = {"native", "debezium"}}},
    {PIPELINE_OPTION(webhook.oauth.token_url),
     "The token endpoint. Empty: no such login.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(webhook.oauth.client_id), "The OAuth client's id.", {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.oauth.client_secret),
     "The client's secret.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(webhook.oauth.scope),
     "Scope to ask for. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(webhook.oauth.secret_in_form),
     "Send id and secret in the form, not by Basic authentication.",
     {}},
    {PIPELINE_OPTION(webhook.oauth.parameters),
     "Further fields of the form, such as `audience`.",
     {.may_be_empty = true, .hidden = true}},
};

std::vector<OptionFault> validate_webhook(const PipelineConfig& config) {
  const WebhookConfig& webhook = config.webhook;
  std::vector<OptionFault> faults;
  const auto is_failure = [](const std::string& text) {
    const std::int64_t status = parse_number(text).value_or(0);
    return text.size() == 3 && status >= 400 && status <= 599;
  };
  if (!std::ranges::all_of(webhook.dead_letter_statuses, is_failure)) {
    faults.push_back({"webhook.dead_letter_statuses", "takes only statuses from 400 to 599"});
  }
  if (!std::ranges::all_of(webhook.delivered_statuses, is_failure)) {
    faults.push_back({"webhook.delivered_statuses",
                      "takes only statuses from 400 to 599; 2xx always counts as delivered"});
  }
  const auto in_both =
      std::ranges::find_first_of(webhook.delivered_statuses, webhook.dead_letter_statuses);
  if (webhook.has_own_dead_letter_statuses && in_both != webhook.delivered_statuses.end()) {
    faults.push_back({"webhook.delivered_statuses",
                      "has " + *in_both + ", as dead_letter_statuses has; remove it from one"});
  }
  if (webhook.oauth.token_url.empty() != webhook.oauth.client_id.empty()) {
    faults.push_back({"webhook.oauth.token_url", "goes together with client_id; set both or none"});
  }
  if (webhook.certificate_file.empty() && !webhook.key_file.empty()) {
    faults.push_back({"webhook.key_file", "has no effect without webhook.certificate_file"});
  }
  return faults;
}

}  // namespace

SinkOptions webhook_options() { return {kWebhookSections, kWebhookOptions, validate_webhook}; }

}  // namespace outrider
