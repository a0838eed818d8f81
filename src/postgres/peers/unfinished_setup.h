// The record that a pipeline's first set-up is not finished, which `init`, its script and the relay
// share.
//
// A slot misses the rows that commit before its creation is complete, so only a look at the outbox
// afterwards can finish the set-up. Until then a row in outrider.owners tells the first slot from a
// lost one, and no relay reads it. Pure; the statements need owners_kept_sql() to hold.
#pragma once

#include <string>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

/// Whether the configuration leaves open what becomes of the rows from before the first slot.
bool leaves_older_rows_open(const PipelineConfig& pipeline);
/// The same, or it wants a snapshot, which a slot that `init` has made lacks.
bool may_want_older_rows(const PipelineConfig& pipeline);

/// A query with a row once a relay has read the slot.
std::string slot_was_read_sql(const SourceConfig& source);
/// A query with a row if the record is there, and no relay has read the slot all the same.
std::string unfinished_setup_sql(const SourceConfig& source);
std::string begin_setup_sql(const SourceConfig& source);
std::string finish_setup_sql(const SourceConfig& source);

/// Why a relay waits beside a slot that exists.
Error unfinished_setup_error(const SourceConfig& source);

}  // namespace outrider
