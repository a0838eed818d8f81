// Finds the pipelines of a database: those of the configuration file, and those that `init` has
// registered with the event trigger. It also says whose slot a polling pipeline names.
//
// Blocks; for commands. Errors are those of the session.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "postgres/client/sql_session.h"
#include "postgres/peers/selection.h"

namespace outrider {

/// What `init` last told the event trigger about a slot. The slot itself need not exist.
struct SlotRegistration {
  std::string slot;
  std::string publication;
  std::string pattern;
  std::vector<QualifiedName> tables;
};

Result<std::vector<SlotRegistration>> read_registrations(SqlSession& session);

/// Runs a query on a table of schema outrider. It gives no rows, and leaves no error in the
/// server's log, if the table is missing or the role may not read it.
QueryResult look_if_readable(SqlSession& session, const char* table, const std::string& sql);

/// What the other pipelines take whose relays have run in this database, whatever their file.
std::vector<Selection> selections_of_other_owners(SqlSession& session,
                                                  const PipelineConfig& pipeline);

/// False if `dsn` names a database other than `database` and that of `own`. The server is not
/// compared, because it has many names and may be behind a pooler.
bool may_lead_to(const SecretText& dsn, const PipelineConfig& own, const std::string& database);

/// Whether both source.dsn name the same host and port.
bool names_same_server(const PipelineConfig& one, const PipelineConfig& other);

struct SlotOwner {
  enum class Kind : std::uint8_t { own, unknown, another };

  Kind kind = Kind::own;
  std::string why;  ///< A clause about the slot; empty if it is the pipeline's own.
};

/// A polling pipeline has a slot only after a change-over. Its source.slot is usually just the
/// default, which a pipeline of another file may have too.
Result<SlotOwner> find_slot_owner(SqlSession& session, const PipelineConfig& pipeline);

/// The error of a command that leaves alone a slot which is not the pipeline's own.
Error foreign_slot_error(const PipelineConfig& pipeline, const SlotOwner& owner);

}  // namespace outrider
