// The statements on outrider.checkpoints (sql/checkpoints.sql), and what their rows say.
//
// One row a database, slot and source.name; its checkpoint is the position record that Kafka's
// topic would hold, with its version, or NULL if it was forgotten. Pure. Errors: `configuration`.
// Rules: docs/CHECKPOINTS.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/config/config.h"
#include "outrider/ports/position.h"
#include "postgres/client/query_result.h"
#include "postgres/client/sqlstate.h"

namespace outrider {

bool uses_checkpoint_table(const PipelineConfig& config);
/// Of the database with the table.
const SecretText& checkpoint_dsn(const PipelineConfig& config);
const char* checkpoint_dsn_name(const PipelineConfig& config);

struct CheckpointTableFacts {
  std::string database;
  std::string role;
  bool standby = false;
  bool read_only = false;
  bool has_schema = false;
  bool has_table = false;
  bool may_create = false;  ///< What is missing.
  bool may_use = false;
  bool logged = true;
};

std::string checkpoint_facts_sql();
CheckpointTableFacts take_checkpoint_facts(const QueryResult& rows);
/// Passes a table that is missing and may be created, and one on a primary that is read-only now.
Result<> judge_checkpoint_facts(const CheckpointTableFacts& facts);

std::string checkpoint_table_sql();
/// With the schema, if that is missing too.
std::string create_checkpoint_table_sql(const CheckpointTableFacts& facts);
/// Each *_present_sql() has a row where there is nothing to do.
std::string checkpoint_table_present_sql();
std::string checkpoint_grants_sql(const std::string& role);
std::string checkpoint_grants_present_sql(const std::string& role);

/// One write of one process.
struct CheckpointRevision {
  std::string writer;
  std::int64_t number = 0;

  bool operator==(const CheckpointRevision&) const = default;
};

struct LoadedCheckpoint {
  std::optional<StoredPosition> stored;
  CheckpointRevision revision;  ///< Of the row with this very source.name; no writer: no row.
};

std::string load_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);
/// A named pipeline without a row goes on from the unnamed checkpoint, if its own server wrote
/// that. An empty system identifier is any server's.
Result<LoadedCheckpoint> take_loaded_checkpoint(const QueryResult& rows, const SlotIdentity& slot,
                                                std::string_view source_name);

/// Gives a row if it wrote. It does not if anybody else has written since `loaded`, nor if it comes
/// late, behind a later one of `own.writer`: so it may be repeated after an unknown outcome.
std::string write_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name,
                                 std::string_view record, const CheckpointRevision& own,
                                 const CheckpointRevision& loaded);

/// The row stays, so that no unnamed checkpoint takes its place.
std::string forget_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);

Error checkpoint_refusal(const ServerError& refusal);

}  // namespace outrider
