// The options of the section `handler`, in the order of the documentation.
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kHandlerSections[] = {
    {"pipelines[].handler",
     "Only for [the relay inside a C++ service](../guides/embedding.md). For the defaults, write "
     "`handler: {}`."},
};

const Option kHandlerOptions[] = {
    {PIPELINE_OPTION(handler.batch_events_max),
     "Most events in one batch. Above 1, the good events of a failed batch come again.",
     {.min = 1, .max = 10'000}},
    {PIPELINE_OPTION(handler.batches_max),
     "Most batches that are offered to the service and not answered yet.",
     {.min = 1, .max = 10'000, .advanced = true}},
    {PIPELINE_OPTION(handler.patience_ms),
     "How long an event may keep failing, while others succeed, before it is a dead letter.",
     {.min = 100, .max = 24 * kHourMs}},
    {PIPELINE_OPTION(handler.timeout_ms),
     "Time after which a batch without an answer makes the relay unready. It is not sent again.",
     {.min = 100, .max = kHourMs}},
    {PIPELINE_OPTION(handler.reject_ids),
     "Ids of events that become dead letters without reaching the handler, which they would crash.",
     {.may_be_empty = true}},
};

std::vector<OptionFault> validate_handler(const PipelineConfig& config) {
  if (config.handler.reject_ids.empty() || config.dead_letters.on_poison != OnPoison::stop) {
    return {};
  }
  return {{"handler.reject_ids",
           "makes dead letters, which dead_letters.on_poison: stop rules out; set that option to "
           "dead_letter or park_key"}};
}

}  // namespace

SinkOptions handler_options() { return {kHandlerSections, kHandlerOptions, validate_handler}; }

}  // namespace outrider
