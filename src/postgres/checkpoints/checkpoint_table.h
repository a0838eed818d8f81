// A CheckpointStore that uses a row of outrider.checkpoints, for sinks that cannot store one.
//
// It schedules writes with WitnessBook, like Kafka's store, uses its own session with
// synchronous_commit=on, and creates the table if permitted. It runs on the event loop thread; only
// libpq's DNS look-up blocks. drive() returns `configuration` errors while opening, and a
// `transient` error if another relay has overwritten the checkpoint. Other errors are retried with
// backoff and reported by trouble(). See docs/internals/design/checkpoints.md.
#pragma once

#include <memory>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/ports/checkpoint_store.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"

namespace outrider {

/// Creates the store, which does not connect before open(). `dsn` yields checkpoint_dsn(config).
std::unique_ptr<DrivenCheckpointStore> make_checkpoint_table(
    EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn, NoteSink note,
    const Connector& connector = libpq_connector);

}  // namespace outrider
