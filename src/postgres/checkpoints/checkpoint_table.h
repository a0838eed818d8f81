// The CheckpointStore of sinks that cannot keep one: a row of outrider.checkpoints.
//
// Writes by the same WitnessBook as Kafka's store, on a session of its own with
// synchronous_commit=on, and creates the table if it may. The lead of a checkpoint covers the WAL
// that writing it causes, so an idle pipeline comes to rest. Thread: loop; nothing blocks but name
// look-up in libpq. Errors of drive(): `configuration` while it is being opened, and `transient` if
// another relay has written since. All else is retried with backoff and named by trouble().
// Reasons: docs/adr/0033-checkpoints-in-a-table.md.
#pragma once

#include <memory>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "outrider/ports/checkpoint_store.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"

namespace outrider {

/// `dsn` yields checkpoint_dsn(config). Nothing connects before open().
std::unique_ptr<DrivenCheckpointStore> make_checkpoint_table(
    EventLoop& loop, const PipelineConfig& config, DsnProvider dsn, NoteSink note,
    const Connector& connector = libpq_connector);

}  // namespace outrider
