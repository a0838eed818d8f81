// Finds a sink's driver, and opens the sink of a pipeline or a republish.
//
// Thread: loop; nothing connects or blocks before the first drive(). Errors: `configuration` for
// invalid settings, a missing secret, or a sink that this build lacks.
#pragma once

#include <cstdio>
#include <memory>

#include "outrider/config/config.h"
#include "outrider/driver/sink_driver.h"
#include "outrider/loop/event_loop.h"
#include "pipeline/relay_log.h"

namespace outrider {

const SinkDriver& driver_of(SinkKind sink);

/// The sink that the configuration names. `config` and `observer` outlive it.
Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer);

/// Prints the records.
std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out);

/// In place of a sink that could not be opened: stops the pipeline at its first turn.
std::unique_ptr<PipelineSink> make_failed_sink(Error error);

}  // namespace outrider
