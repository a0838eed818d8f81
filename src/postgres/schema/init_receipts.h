// The part of `outrider init` that prepares receipts: whether it does, and with which statements.
//
// A pipeline is registered by a bare row, with which its receipts begin at the relay's next start.
// That works in a printed script too. `init --apply` then begins them at once, so that they also
// cover the rows written before that start. Blocks; errors are those of the session.
#pragma once

#include <string>
#include <vector>

#include "postgres/client/sql_session.h"
#include "postgres/schema/init_sql.h"
#include "postgres/schema/receipt_state.h"

namespace outrider {

/// The column of a new outbox table that holds the order of insertion.
inline constexpr char kOrderColumn[] = "number";

/// Whether `init` prepares receipts for such a pipeline unasked, and shapes new tables for them.
bool gets_receipts_by_default(const PipelineConfig& pipeline);

/// Decides from the configuration and the flags alone, for a script.
ReceiptPlan plan_receipts(const PipelineConfig& pipeline, const InitOptions& options);
Result<ReceiptPlan> plan_receipts(SqlSession& session, const ServerFacts& facts,
                                  const PipelineConfig& pipeline, const InitOptions& options);

void add_receipt_statements(const PipelineConfig& pipeline, const InitOptions& options,
                            std::vector<InitStatement>& statements);

/// Begins the receipts of a pipeline that was just registered, unless a relay has done that.
Result<> begin_registered_receipts(SqlSession& session, const PipelineConfig& pipeline,
                                   const TableRule& rule);

/// The statement that indexes the time of a table that is in use.
std::string time_index_advice(const ServerFacts& facts, const QualifiedName& table,
                              const std::string& time);

}  // namespace outrider
