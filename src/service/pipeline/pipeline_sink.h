// Finds a sink's driver, and opens the sink for a pipeline or the republish command.
//
// Thread: loop; nothing connects or blocks before the first drive(). Errors: `configuration` for
// invalid settings, a missing secret, or a sink that this build lacks.
#pragma once

#include <cstdio>
#include <memory>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "service/pipeline/relay_log.h"
#include "sinks/driver/sink_driver.h"

namespace outrider {

const SinkDriver& driver_of(SinkKind sink);

/// Opens the configured sink. The arguments must outlive it; `handler_queue` may be null.
Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer, HandlerQueue* handler_queue);

/// Returns a sink that prints the records to `out`.
std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out);

/// Returns a placeholder for a sink that failed to open. Its first drive() stops the pipeline.
std::unique_ptr<PipelineSink> make_failed_sink(Error error);

}  // namespace outrider
