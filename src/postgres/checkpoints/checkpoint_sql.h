// The statements on outrider.checkpoints (sql/checkpoints.sql), and what their rows say.
//
// One row a database, slot and source.name; its checkpoint is the position record that Kafka's
// topic would hold, with its version, or NULL if it was forgotten. Pure. Errors: `configuration`.
// Rules: docs/concepts/checkpoints.md.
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
/// The connection string of the database that holds the checkpoint table.
const SecretText& checkpoint_dsn(const PipelineConfig& config);
const char* checkpoint_dsn_name(const PipelineConfig& config);

struct CheckpointTableFacts {
  std::string database;
  std::string role;
  bool standby = false;
  bool read_only = false;
  bool has_schema = false;
  bool has_table = false;
  bool may_create = false;  ///< The role may create the missing schema or table.
  bool may_use = false;
  bool logged = true;
};

std::string checkpoint_facts_sql();
CheckpointTableFacts take_checkpoint_facts(const QueryResult& rows);
/// Validates the table. A missing one that may be created passes, and so does a read-only primary.
Result<> validate_checkpoint_facts(const CheckpointTableFacts& facts);

std::string checkpoint_table_sql();
/// Also creates the schema if it is missing.
std::string create_checkpoint_table_sql(const CheckpointTableFacts& facts);
/// Each *_present_sql() query returns a row if its object or grant already exists.
std::string checkpoint_table_present_sql();
std::string checkpoint_grants_sql(const std::string& role);
std::string checkpoint_grants_present_sql(const std::string& role);

/// Identifies one write by one process.
struct CheckpointRevision {
  std::string writer;
  std::int64_t number = 0;

  bool operator==(const CheckpointRevision&) const = default;
};

struct LoadedCheckpoint {
  std::optional<StoredPosition> stored;
  CheckpointRevision revision;  ///< Has no writer if this source.name has no row of its own.
};

std::string load_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);
/// A named pipeline without a row falls back to the unnamed checkpoint, if its own server wrote
/// that. An empty system identifier matches any server.
Result<LoadedCheckpoint> take_loaded_checkpoint(const QueryResult& rows, const SlotIdentity& slot,
                                                std::string_view source_name);

/// The statement returns a row if it wrote. It writes nothing after another writer has replaced
/// `loaded`, or after a later revision of `own.writer`, so it is safe to retry.
std::string write_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name,
                                 std::string_view record, const CheckpointRevision& own,
                                 const CheckpointRevision& loaded);

/// The row stays, so that no unnamed checkpoint takes its place.
std::string forget_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);

Error checkpoint_refusal(const ServerError& refusal);

}  // namespace outrider
