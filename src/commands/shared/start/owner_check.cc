#include "commands/shared/start/owner_check.h"

#include <fmt/core.h>

#include <optional>
#include <utility>

#include "base/text.h"
#include "config/sink_address.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/peers/slot_inquiry.h"
#include "postgres/peers/unfinished_setup.h"
#include "postgres/polling/table_ownership.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

Result<OwnerFindings> examine_polled_owners(SqlSession& session, const PipelineConfig& pipeline,
                                            const ServerFacts& facts, bool is_whole) {
  OwnerFindings found;
  OUTRIDER_TRY(QueryResult rows,
               session.query("SELECT 1 WHERE " + owners_kept_sql(pipeline.source)));
  found.is_kept = !rows.rows.empty();
  if (!found.is_kept || !is_whole) return found;
  OUTRIDER_TRY(rows, session.query(TableOwnership::owners_sql(facts.wanted)));
  if (const Result<> judged = TableOwnership(pipeline).judge(rows); !judged) {
    found.refusal = judged.error();
  }
  return found;
}

std::string own_tables_sql(const std::vector<QualifiedName>& tables,
                           const PipelineConfig& pipeline) {
  const auto literal = [](const auto& table) { return quote_literal(quote_table_name(table)); };
  return fmt::format(
      "kind = 'table' AND name = ANY (ARRAY[{}]::text[]) "
      "AND coalesce(profile::json ->> 'name' = {}, true)",
      join(tables, ", ", literal), quote_literal(pipeline.name));
}

}  // namespace

Result<OwnerFindings> examine_owner(SqlSession& session, const PipelineConfig& pipeline,
                                    const ServerFacts& facts, bool is_whole) {
  const PipelineConfig resolved = with_resolved_addresses(pipeline);
  if (pipeline.source.mode == SourceMode::polling) {
    return examine_polled_owners(session, resolved, facts, is_whole);
  }
  PipelineProfile profile = PipelineProfile::of(resolved);
  if (!is_whole) profile.digests = {};
  SlotInquiry inquiry(pipeline.source, std::move(profile), facts);
  while (const std::optional<std::string> sql = inquiry.next_statement()) {
    OUTRIDER_TRY(const QueryResult rows, session.query(*sql));
    inquiry.take(rows);
  }
  const Result<> judged = inquiry.verdict();
  return OwnerFindings{judged ? Trouble() : judged.error(), inquiry.can_record(),
                       inquiry.differences(),
                       may_want_older_rows(pipeline) && inquiry.is_setup_unfinished()};
}

Result<> check_may_give_up_slot(SqlSession& session, const PipelineConfig& pipeline,
                                bool is_whole) {
  if (pipeline.source.mode != SourceMode::wal) return {};
  ServerFacts facts;
  OUTRIDER_TRY(facts.rule, TableRule::create(pipeline.outbox));
  if (!facts.rule.empty()) {  // A renamed table is still the owner's, by its OID.
    OUTRIDER_TRY(const QueryResult rows, session.query(tables_statement(facts.rule)));
    take_tables(rows, facts);
  }
  OUTRIDER_TRY(const OwnerFindings owner, examine_owner(session, pipeline, facts, is_whole));
  if (!owner.refusal) return {};
  return fail(ErrorKind::configuration, owner.refusal->message + "; nothing was changed",
              "run the command with the file of the slot's owner; to give up whatever that "
              "pipeline has not sent, add --accept-loss",
              kOtherOwnerCode);
}

Result<Disowning> plan_disowning(SqlSession& session, const PipelineConfig& pipeline) {
  OUTRIDER_TRY(QueryResult rows,
               session.query("SELECT 1 WHERE " + owners_kept_sql(pipeline.source)));
  if (rows.rows.empty()) return Disowning();
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  OUTRIDER_TRY(rows, session.query(outbox_tables_sql(rule)));
  const std::vector<QualifiedName> tables = take_outbox_tables(rows);
  std::string own = own_tables_sql(tables, pipeline);
  if (pipeline.source.mode == SourceMode::wal) {
    own += " OR kind IN ('slot', 'set-up') AND name = " + quote_literal(pipeline.source.slot);
  }
  OUTRIDER_TRY(rows,
               session.query(fmt::format(
                   "SELECT pg_catalog.bool_or({0}) AS owns, pg_catalog.bool_or(kind = 'table' "
                   "AND NOT ({0})) AS others FROM outrider.owners",
                   own)));
  return Disowning{rows.is_true(0, "owns") ? "DELETE FROM outrider.owners WHERE " + own : "",
                   rows.is_true(0, "others"), tables};
}

}  // namespace outrider
