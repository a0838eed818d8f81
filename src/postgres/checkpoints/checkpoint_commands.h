// What commands do with outrider.checkpoints: look at it, and forget a checkpoint.
//
// They block. The session leads to checkpoint_dsn(). Only database and slot of an identity name a
// checkpoint; its system identifier is empty if it is not known. A missing table holds none.
#pragma once

#include <optional>
#include <string_view>

#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/sql_session.h"

namespace outrider {

Result<CheckpointTableFacts> read_checkpoint_facts(SqlSession& session);

/// Whether a relay that logs in like this could keep its checkpoints here.
Result<> check_checkpoint_table(SqlSession& session);

/// As a start would load it.
Result<std::optional<StoredPosition>> read_checkpoint(SqlSession& session, const SlotIdentity& slot,
                                                      std::string_view source_name);

/// Fails if the checkpoint is still being written, or is of another server whose relay has not
/// stopped cleanly.
Result<> check_checkpoint_unused(SqlSession& session, const SlotIdentity& slot,
                                 std::string_view source_name);

Result<> forget_checkpoint(SqlSession& session, const SlotIdentity& slot,
                           std::string_view source_name);

}  // namespace outrider
