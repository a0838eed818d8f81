// The options of the section `rabbitmq`, in the order of the documentation.
#include <utility>

#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kRabbitMqSections[] = {
    {"pipelines[].rabbitmq", "See [RabbitMQ](../guides/sinks/rabbitmq.md)."},
};

void imply_rabbitmq_tls(PipelineConfig& config) {
  RabbitMqConfig& own = config.rabbitmq;
  own.tls = !own.ca_file.empty() || !own.certificate_file.empty() || !own.key_file.empty();
}

const Option kRabbitMqOptions[] = {
    {PIPELINE_OPTION(rabbitmq.hosts),
     "Nodes, tried in turn: `host` or `host:port`, several with commas or as a list. The port is "
     "5672, with tls 5671.",
     {.required = true, .commas = true}},
    {PIPELINE_OPTION(rabbitmq.vhost), "Virtual host of the exchanges and queues.", {}},
    {PIPELINE_OPTION(rabbitmq.username), "User that the relay logs in as.", {}},
    {PIPELINE_OPTION(rabbitmq.password),
     "Password or token for `username`. Write it as `${env:NAME}` or `${file:/path}`. If it is "
     "empty and certificate_file is set, the relay logs in by the certificate.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(rabbitmq.exchange),
     "Exchange of a message. `${topic}`, `${key}` and `${header:NAME}` stand for parts of the "
     "record, here and in routing_key. Empty: the default exchange, where the routing key names a "
     "queue.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.routing_key),
     "Routing key of a message; it may be empty.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_header),
     "Header that carries the record's key. Empty: the key is not sent.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.null_body),
     "Body of a message whose record has no value.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.content_type),
     "The `content_type` property of each message. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.tls),
     "Encrypt the connection with TLS. If this is left out, ca_file or a client certificate turns "
     "it on.",
     {.imply = imply_rabbitmq_tls}},
    {PIPELINE_OPTION(rabbitmq.tls_verify),
     "Check the node's certificate and host name. Without it anybody on the way can pose as the "
     "node.",
     {}},
    {PIPELINE_OPTION(rabbitmq.ca_file),
     "PEM file of the authorities to trust. Empty: the host's.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.certificate_file),
     "PEM file of the client certificate. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_file),
     "PEM file of the client certificate's private key. Empty: the key is in certificate_file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(rabbitmq.key_password),
     "Password of the client certificate's private key, if that is encrypted.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(rabbitmq.heartbeat_ms),
     "Time between two heartbeats, rounded up to seconds. A node that is silent for twice as long "
     "counts as lost. 0: none.",
     {.min = 0, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(rabbitmq.connect_timeout_ms),
     "Longest time to connect to one node, with TLS and login.",
     {.min = 100, .max = 300'000, .advanced = true}},
    {PIPELINE_OPTION(rabbitmq.confirm_timeout_ms),
     "Longest wait for a confirm, outside an alarm, before the next node is tried. It then "
     "doubles, up to 16 times this value.",
     {.min = 100, .max = kHourMs, .advanced = true}},
};

// Rejects certificate options beside `tls: false`, since the user evidently expects encryption.
std::vector<OptionFault> validate_rabbitmq(const PipelineConfig& config) {
  const RabbitMqConfig& rabbitmq = config.rabbitmq;
  std::vector<OptionFault> faults;
  for (const auto& [key, file] : {std::pair{"rabbitmq.ca_file", &rabbitmq.ca_file},
                                  {"rabbitmq.certificate_file", &rabbitmq.certificate_file},
                                  {"rabbitmq.key_file", &rabbitmq.key_file}}) {
    if (!rabbitmq.tls && !file->empty()) {
      faults.push_back({key, "has no effect while rabbitmq.tls is false; remove one of them"});
    }
  }
  return faults;
}

}  // namespace

SinkOptions rabbitmq_options() { return {kRabbitMqSections, kRabbitMqOptions, validate_rabbitmq}; }

}  // namespace outrider
