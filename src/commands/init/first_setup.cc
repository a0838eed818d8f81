#include "commands/init/first_setup.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/text.h"
#include "commands/shared/database/pipeline_traces.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/peers/unfinished_setup.h"
#include "postgres/polling/table_ownership.h"
#include "postgres/schema/dead_letter_schema.h"

namespace outrider {
namespace {

bool finds_row(SqlSession& session, const std::string& sql) {
  return !brief_look(session, sql).rows.empty();
}

bool was_polled(SqlSession& session, const ServerFacts& facts) {
  const auto is_prepared = [&session](const OutboxFacts& table) {
    return finds_row(session, polled_present_sql(table.name));
  };
  return !look_if_readable(session, "owners", TableOwnership::owners_sql(facts.wanted))
              .rows.empty() ||
         std::ranges::any_of(facts.tables, is_prepared);
}

/// `init` makes the publication for either plugin.
bool has_own_publication(SqlSession& session, const SourceConfig& source,
                         const ServerFacts& facts) {
  std::string sql =
      "SELECT FROM pg_publication p WHERE pubname = " + quote_literal(source.publication);
  if (!facts.tables.empty()) {
    sql += fmt::format(
        " AND (puballtables OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid "
        "AND prrelid = ANY (ARRAY[{}]::oid[])))",
        join(facts.tables, ", ", &OutboxFacts::oid));
  }
  return (!facts.tables.empty() || facts.rule.names().empty()) && finds_row(session, sql);
}

/// Whether an earlier run of this very command would have left something that is missing. Then the
/// publication is from a migration, from an administrator or of another pipeline.
bool lacks_own_traces(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                      const InitOptions& options, bool trigger_knows_others) {
  if (keeps_dead_letters_here(pipeline) && !finds_row(session, dead_letter_objects_present_sql())) {
    return true;
  }
  const auto is_readable = [&session](const char* table) {
    return !look_if_readable(session, table, "SELECT 1").rows.empty();
  };
  if (options.receipts.registers && is_readable("receipt_pipelines")) return true;
  return options.event_trigger && facts.is_superuser && !facts.rule.empty() &&
         (trigger_knows_others || is_readable("owners"));
}

Result<> write_to_owners(SqlSession& session, const SourceConfig& source, const std::string& sql) {
  OUTRIDER_TRY(const QueryResult kept, session.query("SELECT 1 WHERE " + owners_kept_sql(source)));
  if (!kept.rows.empty()) OUTRIDER_TRY(session.query(sql));
  return {};
}

}  // namespace

bool is_unfinished_setup(SqlSession& session, const SourceConfig& source) {
  return !look_if_readable(session, "owners", unfinished_setup_sql(source)).rows.empty();
}

bool is_first_setup(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                    const InitOptions& options) {
  const std::string& slot = pipeline.source.slot;
  if (pipeline.source.mode == SourceMode::polling) {
    const bool was_streamed = facts.slot && has_own_publication(session, pipeline.source, facts);
    return !was_streamed && !was_polled(session, facts);
  }
  const auto is_in = [&](const char* table, const std::string& column) {
    const std::string sql =
        fmt::format("SELECT 1 FROM outrider.{} WHERE {} = {}", table, column, quote_literal(slot));
    return !look_if_readable(session, table, sql).rows.empty();
  };
  // A relay has run, even if somebody else had to make its slot.
  if (!look_if_readable(session, "owners", slot_was_read_sql(pipeline.source)).rows.empty() ||
      is_in("receipt_pipelines", "system_id IS NOT NULL AND slot")) {
    return false;
  }
  if (is_unfinished_setup(session, pipeline.source)) return true;
  if (facts.slot) return false;
  const auto registrations = read_registrations(session).value_or(std::vector<SlotRegistration>());
  if (is_in("receipt_pipelines", "slot") ||
      std::ranges::count(registrations, slot, &SlotRegistration::slot) > 0) {
    return false;
  }
  return !has_own_publication(session, pipeline.source, facts) ||
         lacks_own_traces(session, pipeline, facts, options, !registrations.empty());
}

Result<> note_unfinished_setup(SqlSession& session, const SourceConfig& source) {
  return write_to_owners(session, source, begin_setup_sql(source));
}

Result<> note_finished_setup(SqlSession& session, const SourceConfig& source) {
  if (!is_unfinished_setup(session, source)) return {};
  return write_to_owners(session, source, finish_setup_sql(source));
}

}  // namespace outrider
