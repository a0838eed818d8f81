// Finds events that a database holds and a pipeline would pass over: a table that looks like an
// outbox but is not configured, and rows that are older than the slot.
//
// For `init` and `doctor`; blocks. It reads the catalog and a sample of each table, and gives up at
// a lock. What cannot be read is not reported, since other checks say why.
#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// How `init` was run, which the hints take into account. `doctor` leaves it empty.
struct InitRun {
  bool installs_emit = false;
  std::string write_config;
};

/// A table that looks like an outbox, and that nobody is known to read.
struct UnreadOutbox {
  QualifiedName table;
  std::string flags;  ///< Those of `init` that relay it, each with a blank before it.
};

/// Finds none while a configured table is in use, and none that outbox.exclude_tables names.
std::vector<UnreadOutbox> find_unread_outboxes(SqlSession& session, const PipelineConfig& pipeline,
                                               const ServerFacts& facts, const InitRun& init);

/// Whether the table begins with the columns that `init` gives it, of which a stream marks none.
bool has_own_layout(const OutboxFacts& table);

/// The flag that sets an option of this pipeline, given as "source.snapshot=never".
std::string set_flag(const std::string& setting, const PipelineConfig& pipeline,
                     const InitRun& init);

/// The command that sends the rows of a table for which the SQL condition `waits` holds.
std::string republish_command(const QualifiedName& table, const std::string& waits,
                              const PipelineConfig& pipeline, const InitRun& init);

// These add to `warnings`. Each hint ends with the flags or the command to use.
void warn_of_other_outboxes(SqlSession& session, const PipelineConfig& pipeline,
                            const ServerFacts& facts, const InitRun& init,
                            std::vector<Error>& warnings);
/// For a listed table in which the pipeline does not find its columns.
void propose_columns(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                     const InitRun& init, std::vector<Error>& warnings);
/// If `facts` has no slot, every row counts as older than the slot. A written source.snapshot says
/// that those rows are known. Also proposes time columns.
void warn_of_older_rows(SqlSession& session, const PipelineConfig& pipeline,
                        const ServerFacts& facts, const InitRun& init,
                        std::vector<Error>& warnings);

}  // namespace outrider
