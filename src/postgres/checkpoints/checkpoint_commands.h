// Functions with which CLI commands read and clear checkpoints in the table outrider.checkpoints.
//
// All calls block, and need a session connected to checkpoint_dsn(). The look-up uses only the
// database and slot name of a SlotIdentity, so its system identifier may be empty. A missing table
// counts as empty.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/sql_session.h"

namespace outrider {

Result<CheckpointTableFacts> read_checkpoint_facts(SqlSession& session);

/// Checks that a relay with this session's role could store its checkpoints in this database.
Result<> check_checkpoint_table(SqlSession& session);

/// Reads the checkpoint that a starting relay would load.
Result<std::optional<StoredPosition>> read_checkpoint(SqlSession& session, const SlotIdentity& slot,
                                                      std::string_view source_name);

/// Fails if a relay is still writing the checkpoint, or if the checkpoint belongs to another server
/// whose relay has not stopped cleanly.
Result<> check_checkpoint_unused(SqlSession& session, const SlotIdentity& slot,
                                 std::string_view source_name);

/// Stores the checkpoint if `amendment` changes it. Returns false, and stores nothing, if a relay
/// has written another one meanwhile.
Result<bool> amend_checkpoint(SqlSession& session, const SlotIdentity& slot,
                              std::string_view source_name,
                              const std::function<bool(StoredPosition&)>& amendment);

Result<> forget_checkpoint(SqlSession& session, const SlotIdentity& slot,
                           std::string_view source_name);

}  // namespace outrider
