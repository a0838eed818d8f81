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

/// Opens the configured sink. `config` and `observer` must outlive it.
Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer);

/// Returns a sink that prints the records to `out`.
std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out);

/// Returns a stand-in for a sink that failed to open. It stops the pipeline on the first turn.
std::unique_ptr<PipelineSink> make_failed_sink(Error error);

}  // namespace outrider
