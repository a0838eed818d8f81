// Finds out how the outbox and Outrider's own tables affect logical subscribers and backups.
//
// A publication of all tables, or of a schema, includes every new table, and a subscriber that
// lacks the table stops replicating at its first row. The database owner's pg_dump fails on a table
// that it may not read. `init` and `doctor` share these checks and their advice. The queries read
// only the catalog, need no privilege, lock no table and work on PostgreSQL 12 and later. Their
// errors are passed on.
#pragma once

#include <string>
#include <vector>

#include "postgres/schema/init_sql.h"

namespace outrider {

/// An outbox table without a replica identity, so PostgreSQL refuses the relay's changes to it.
struct TableWithoutIdentity {
  QualifiedName name;
  std::string publication;  ///< The publication that publishes the table's updates or deletes.
};

struct Neighbours {
  std::string database;
  std::string owner;  ///< The role that owns the database.
  bool has_event_trigger = false;

  /// The publications that may have subscribers and include the outbox or Outrider's tables through
  /// FOR ALL TABLES or a whole schema.
  std::vector<std::string> publications;
  /// The statements that create the published outbox and Outrider tables on a logical subscriber.
  std::vector<std::string> subscriber_sql;
  /// True if outbox partitions are published under their own names, not the root table's.
  bool publishes_partitions = false;
  std::vector<TableWithoutIdentity> without_identity;

  /// Tables and sequences that the database owner may not read.
  std::vector<QualifiedName> unreadable;
  /// Tables and sequences that init will create and the database owner will be unable to read.
  std::vector<QualifiedName> unreadable_new;
  bool unreadable_partitions = false;
};

/// Finds the problems that the pipeline's tables cause for logical subscribers and pg_dump. It
/// includes the tables that the `planned` statements would create if the connected role ran them.
Result<Neighbours> survey_neighbours(const RunStatement& query, int version_num,
                                     const PipelineConfig& pipeline,
                                     const std::vector<InitStatement>& planned);

/// A problem with replication or backups, and its remedy.
struct NeighbourAdvice {
  std::string problem;  ///< The problem as one clause without a full stop; empty if there is none.
  std::vector<std::string> sql;  ///< The statements that fix the problem, without semicolons.
  std::string note;  ///< A further remark for the user, as one clause without a full stop.
};

/// Returns advice to create the published outbox and Outrider tables on each logical subscriber.
/// Unlike that of the other advice functions, its SQL is not for the source database.
NeighbourAdvice subscriber_advice(const Neighbours& neighbours, const PipelineConfig& pipeline);
NeighbourAdvice replica_identity_advice(const Neighbours& neighbours);
/// Returns advice on tables that the database owner's pg_dump cannot read. `with_new` includes
/// those that are yet to be created.
NeighbourAdvice backup_advice(const Neighbours& neighbours, bool with_new);

/// How to restore a dump that holds the event trigger.
inline constexpr char kRestoreAdvice[] =
    "only a superuser can restore the event trigger from a dump; any other role leaves it out with "
    "pg_restore -l DUMP | grep -v outrider_ddl > LIST and pg_restore --no-owner -L LIST";

}  // namespace outrider
