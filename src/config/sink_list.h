// The list of sinks (docs/internals/adding-a-sink.md).
//
// An entry defines SinkKind::NAME and PipelineConfig::NAME. It also refers to NAME_options() and
// NAME_driver(), so a sink that lacks either fails to link.
#pragma once

#include <cstdint>

#include "config/sink_info.h"
#include "sinks/handler/config/settings.h"
#include "sinks/kafka/config/settings.h"
#include "sinks/nats/config/settings.h"
#include "sinks/rabbitmq/config/settings.h"
#include "sinks/sqs/config/settings.h"
#include "sinks/webhook/config/settings.h"

namespace outrider {

#define OUTRIDER_SINKS(SINK)     \
  SINK(kafka, KafkaConfig)       \
  SINK(rabbitmq, RabbitMqConfig) \
  SINK(sqs, SqsConfig)           \
  SINK(webhook, WebhookConfig)   \
  SINK(nats, NatsConfig)         \
  SINK(handler, HandlerConfig)

#define OUTRIDER_SINK(name, Settings) name,
enum class SinkKind : std::uint8_t { OUTRIDER_SINKS(OUTRIDER_SINK) };
#undef OUTRIDER_SINK

#define OUTRIDER_SINK(name, Settings) SinkKind::name,
inline constexpr SinkKind kSinkKinds[] = {OUTRIDER_SINKS(OUTRIDER_SINK)};
#undef OUTRIDER_SINK

/// The sink of a pipeline whose configuration has no sink section.
inline constexpr SinkKind kDefaultSink = kSinkKinds[0];

constexpr SinkWords words_of(SinkKind sink) {
#define OUTRIDER_SINK(name, Settings) Settings::kWords,
  constexpr SinkWords kOfSinks[] = {OUTRIDER_SINKS(OUTRIDER_SINK)};
#undef OUTRIDER_SINK
  return kOfSinks[static_cast<std::uint8_t>(sink)];
}

constexpr SinkCapabilities capabilities_of(SinkKind sink) {
#define OUTRIDER_SINK(name, Settings) Settings::kCapabilities,
  constexpr SinkCapabilities kOfSinks[] = {OUTRIDER_SINKS(OUTRIDER_SINK)};
#undef OUTRIDER_SINK
  return kOfSinks[static_cast<std::uint8_t>(sink)];
}

}  // namespace outrider
