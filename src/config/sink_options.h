// The part of the option table that a sink contributes.
//
// Each sink defines NAME_options() in src/sinks/NAME/config/options.cc. That file is compiled into
// the config module, so a build without the sink's library still knows its options. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "config/options.h"

namespace outrider {

struct SinkOptions {
  std::span<const Section> sections;
  std::span<const Option> rows;
  /// Validates what the per-option rules cannot express, without resolving secrets. May be null.
  /// A fault's path is within its pipeline, such as "rabbitmq.ca_file".
  std::vector<OptionFault> (*validate)(const PipelineConfig&) = nullptr;
};

#define OUTRIDER_SINK(name, Settings) SinkOptions name##_options();
OUTRIDER_SINKS(OUTRIDER_SINK)
#undef OUTRIDER_SINK

SinkOptions options_of(SinkKind sink);

/// These two functions insert every sink's options or sections into `rows`, before `delivery`.
std::vector<Option> with_sink_options(std::vector<Option> rows);
std::vector<Section> with_sink_sections(std::vector<Section> rows);

/// Lists the sinks' section names for messages: "`kafka`, `rabbitmq` and `sqs`".
std::string sink_section_names();

/// Returns the required options of the given sinks, as in "rabbitmq.hosts or sqs.queue_url".
std::string required_sink_options(std::span<const SinkKind> sinks);

}  // namespace outrider
