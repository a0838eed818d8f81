// Lets commands read outrider.checkpoints and forget a checkpoint.
//
// All calls block, and need a session on checkpoint_dsn(). Of a SlotIdentity, only database and
// slot select the checkpoint; the system identifier may be empty. A missing table counts as empty.
#pragma once

#include <optional>
#include <string_view>

#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/sql_session.h"

namespace outrider {

Result<CheckpointTableFacts> read_checkpoint_facts(SqlSession& session);

/// Checks that a relay with this session's role could store its checkpoints here.
Result<> check_checkpoint_table(SqlSession& session);

/// Reads the checkpoint that a starting relay would load.
Result<std::optional<StoredPosition>> read_checkpoint(SqlSession& session, const SlotIdentity& slot,
                                                      std::string_view source_name);

/// Fails if the checkpoint is still being written, or is of another server whose relay has not
/// stopped cleanly.
Result<> check_checkpoint_unused(SqlSession& session, const SlotIdentity& slot,
                                 std::string_view source_name);

Result<> forget_checkpoint(SqlSession& session, const SlotIdentity& slot,
                           std::string_view source_name);

}  // namespace outrider
