// The options of the section `rabbitmq`, in the order of the documentation.
#include <utility>

#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kRabbitMqSections[] = {
    {"pipelines[].rabbitmq", "See [RabbitMQ](../sinks/rabbitmq.md)."},
};

const Option kRabbitMqOptions[] = {
    {PIPELINE_OPTION(rabbitmq.hosts),
     "Nodes, tried in turn: `host` or `host:port`. The default port is 5672, with tls 5671.",
     {.required = true, .commas = true}},
    {PIPELINE_OPTION(rabbitmq.vhost), "Virtual host to connect to.", {}},
    {PIPELINE_OPTION(rabbitmq.username), "User that the relay logs in as.", {}},
    {PIPELINE_OPTION(rabbitmq.password),
     "That user's password or token. Empty, with certificate_file: log in by the certificate.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(rabbitmq.exchange),
     "This and routing_key may hold `${topic}`, `${key}` and `${header:NAME}`. Empty: the default "
     "exchange, which routes by queue name.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.routing_key),
     "Routing key; it may be empty.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_header),
     "Header for the key. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.null_body),
     "Body for a record without a value.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.content_type),
     "The `content_type` property. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.tls), "Encrypt the connection.", {}},
    {PIPELINE_OPTION(rabbitmq.tls_verify),
     "Check the certificate and host name, so that nobody can pose as the node.",
     {}},
    {PIPELINE_OPTION(rabbitmq.ca_file),
     "PEM file of trusted authorities. Empty: the host's.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.certificate_file),
     "PEM file of the client certificate.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_file),
     "Its private key, if in another file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_password),
     "That key's password.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(rabbitmq.heartbeat_ms),
     "Heartbeat interval, rounded up to seconds. A node that misses two is lost. 0: none.",
     {.min = 0, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(rabbitmq.connect_timeout_ms),
     "Timeout for connecting and logging in to one node.",
     {.min = 100, .max = 300'000, .advanced = true}},
    {PIPELINE_OPTION(rabbitmq.confirm_timeout_ms),
     "Wait for a confirm, outside an alarm, before the next node is tried. It doubles, up to 16 "
     "times this.",
     {.min = 100, .max = kHourMs, .advanced = true}},
};

// Rejects certificate options without rabbitmq.tls, since the user evidently expects encryption.
std::vector<OptionFault> validate_rabbitmq(const PipelineConfig& config) {
  const RabbitMqConfig& rabbitmq = config.rabbitmq;
  std::vector<OptionFault> faults;
  for (const auto& [key, file] : {std::pair{"rabbitmq.ca_file", &rabbitmq.ca_file},
                                  {"rabbitmq.certificate_file", &rabbitmq.certificate_file},
                                  {"rabbitmq.key_file", &rabbitmq.key_file}}) {
    if (!rabbitmq.tls && !file->empty()) {
      faults.push_back({key, "has no effect without rabbitmq.tls; set tls: true, or remove it"});
    }
  }
  return faults;
}

}  // namespace

SinkOptions rabbitmq_options() { return {kRabbitMqSections, kRabbitMqOptions, validate_rabbitmq}; }

}  // namespace outrider
