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

// These add to `warnings`. Each hint ends with the flags or the command to use.
void warn_of_other_outboxes(SqlSession& session, const PipelineConfig& pipeline,
                            const ServerFacts& facts, const InitRun& init,
                            std::vector<Error>& warnings);
/// For a listed table in which the pipeline does not find its columns.
void propose_columns(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                     const InitRun& init, std::vector<Error>& warnings);
/// If `facts` has no slot, every row counts as older than the slot. Also proposes time columns.
void warn_of_older_rows(SqlSession& session, const PipelineConfig& pipeline,
                        const ServerFacts& facts, const InitRun& init,
                        std::vector<Error>& warnings);

}  // namespace outrider
