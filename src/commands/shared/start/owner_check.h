// Whether a pipeline may use its slot or its polled tables, as the commands ask it.
//
// The rule and the statements are the relay's own (postgres/peers/pipeline_profile.h). The queries
// block. Errors are those of the session; a refusal is a finding.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct OwnerFindings {
  Trouble refusal;
  bool is_kept = false;  ///< The role has a place for the owner.
  /// The aspects in which the file differs from that of the relay that holds the slot.
  std::vector<std::string> differences;
  bool awaits_setup = false;  ///< A relay would wait for `init` to finish the first set-up.
};

/// Without `is_whole` only the pipeline's tables are judged, because the rest is mere defaults.
Result<OwnerFindings> examine_owner(SqlSession& session, const PipelineConfig& pipeline,
                                    const ServerFacts& facts, bool is_whole = true);

/// For a command that ends a slot or its checkpoint. Another pipeline's file cannot tell which of
/// the owner's events would be given up.
Result<> check_may_give_up_slot(SqlSession& session, const PipelineConfig& pipeline, bool is_whole);

struct Disowning {
  /// Removes the rows of the pipeline's slot and polled tables; empty if there are none.
  std::string sql = {};
  bool has_other_pollers = false;
  std::vector<QualifiedName> tables = {};  ///< The pipeline's outbox tables.
};

Result<Disowning> plan_disowning(SqlSession& session, const PipelineConfig& pipeline);

}  // namespace outrider
