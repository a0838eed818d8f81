// The webhook driver, which validates settings, creates the transport and runs doctor's checks.
#include <algorithm>

#include "base/text.h"
#include "config/secrets.h"
#include "sinks/keyed/keyed_driver.h"
#include "sinks/webhook/doctor.h"
#include "sinks/webhook/webhook_transport.h"

namespace outrider {
namespace {

class WebhookDriver final : public KeyedDriver {
 public:
  std::vector<Check> doctor_checks() const override { return list_webhook_checks(); }

  std::vector<Check> run_doctor(const SinkQuestion& question) const override {
    return run_webhook_checks(question);
  }

  std::string destination(const PipelineConfig& config) const override {
    return config.webhook.url.raw;
  }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    bool resolved = true;
    const auto access = WebhookAccess::of(config.webhook, [&resolved](const SecretText& secret) {
      Result<std::string> value = resolve_secret(secret);
      resolved = value.has_value();
      return value;
    });
    if (!resolved) return {};
    if (!access) return fail(access.error());
    if (config.dead_letters.topic.empty() || access->per_topic) return {};
    return fail(
        ErrorKind::configuration,
        "dead_letters.topic is set, and webhook.url is the same for all topics: dead "
        "letters would arrive among the events",
        "put ${topic} into the URL, or remove dead_letters.topic to keep them in the table");
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    WebhookConfig config = context.config.webhook;
    config.patience_ms = fitting_patience_ms(context.config, config.patience_ms);
    const auto is_baggage = [](const auto& header) { return to_lower(header.first) == "baggage"; };
    config.sends_baggage =
        context.config.outbox.baggage && std::ranges::none_of(config.headers, is_baggage);
    return make_webhook_transport(context.loop, config, resolve_secret);
  }
};

}  // namespace

const SinkDriver& webhook_driver() {
  static const WebhookDriver driver;
  return driver;
}

}  // namespace outrider
