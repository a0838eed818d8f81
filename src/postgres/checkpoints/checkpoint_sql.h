// Builds the SQL for outrider.checkpoints (sql/checkpoints.sql), and parses the results.
//
// The table has one row per database, slot and source.name. Its `checkpoint` column has the same
// versioned format as a record in the Kafka checkpoint topic, or is NULL if an operator cleared it.
// Nothing here does I/O. Errors are of kind `configuration`. See docs/reference/recovery.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "config/config.h"
#include "core/ports/position.h"
#include "postgres/client/query_result.h"
#include "postgres/client/sqlstate.h"

namespace outrider {

bool uses_checkpoint_table(const PipelineConfig& config);
/// Whether that table is in the source database, so that each checkpoint is WAL for the slot.
inline bool has_checkpoints_in_source(const PipelineConfig& config) {
  return uses_checkpoint_table(config) && config.delivery.checkpoint_dsn.empty();
}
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
  bool may_create = false;  ///< True if the role may create the missing schema or table.
  bool may_use = false;
  bool logged = true;
};

std::string checkpoint_facts_sql();
CheckpointTableFacts take_checkpoint_facts(const QueryResult& rows);
/// Fails if the relay cannot use the checkpoint table. A missing table that the role may create is
/// accepted, and so is a read-only primary.
Result<> validate_checkpoint_facts(const CheckpointTableFacts& facts);

std::string checkpoint_table_sql();
/// Returns SQL that creates the checkpoint table, and its schema if that is missing.
std::string create_checkpoint_table_sql(const CheckpointTableFacts& facts);
/// Each *_present_sql() query returns a row if its object or grant already exists.
std::string checkpoint_table_present_sql();
std::string checkpoint_grants_sql(const std::string& role);
std::string checkpoint_grants_present_sql(const std::string& role);

/// Identifies one write of a checkpoint by one relay process.
struct CheckpointRevision {
  std::string writer;
  std::int64_t number = 0;

  bool operator==(const CheckpointRevision&) const = default;
};

struct LoadedCheckpoint {
  std::optional<StoredPosition> stored;
  /// Identifies the last write to the checkpoint row. `writer` is empty if there is no row for this
  /// source.name.
  CheckpointRevision revision;
};

std::string load_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);
/// Parses the result of load_checkpoint_sql(). If `source_name` has no row, the checkpoint saved
/// without a name is used, provided that it is of the same server. An empty system identifier
/// matches any server.
Result<LoadedCheckpoint> take_loaded_checkpoint(const QueryResult& rows, const SlotIdentity& slot,
                                                std::string_view source_name);

/// Builds the checkpoint's upsert, which returns a row if it wrote. It is safe to retry: it does
/// nothing if another process has overwritten revision `loaded`, or if this process has already
/// stored revision `own` or a later one.
std::string write_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name,
                                 std::string_view record, const CheckpointRevision& own,
                                 const CheckpointRevision& loaded);

/// Returns SQL that sets the checkpoint to NULL. The row stays, so that the relay does not fall
/// back to a checkpoint saved without a source.name.
std::string forget_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name);

Error checkpoint_refusal(const ServerError& refusal);

}  // namespace outrider
