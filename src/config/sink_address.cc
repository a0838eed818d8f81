#include "config/sink_address.h"

#include "config/secrets.h"

namespace outrider {

PipelineConfig with_resolved_addresses(PipelineConfig config) {
  for (SecretText* address : {&config.kafka.bootstrap_servers, &config.rabbitmq.hosts,
                              &config.webhook.url, &config.nats.servers}) {
    address->raw = resolve_secret(*address).value_or("");
  }
  return config;
}

}  // namespace outrider
