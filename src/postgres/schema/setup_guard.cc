#include "postgres/schema/setup_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/peers/unfinished_setup.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

// A statement that names a table cannot also ask whether it exists, hence the early returns.
constexpr char kBeginSetup[] = R"(  IF NOT {owners_kept} THEN RETURN; END IF;
  IF {has_receipts} THEN
    IF EXISTS (SELECT FROM outrider.receipt_pipelines WHERE slot = {slot} AND position IS NOT NULL)
    THEN RETURN; END IF;
  END IF;
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = {slot}
      UNION ALL SELECT FROM ({was_read}) o{published}) THEN
    {begin};
  END IF;
)";

// If the role cannot see the rows, the size decides.
constexpr char kRefuseOlderRows[] = R"(  DECLARE
    each_outbox pg_catalog.regclass;
    has_rows boolean;
  BEGIN
    FOR each_outbox IN SELECT c.oid FROM ({tables}) o, {its_class} c LOOP
      IF pg_catalog.has_table_privilege(each_outbox, 'SELECT')
          AND NOT pg_catalog.row_security_active(each_outbox) THEN
        EXECUTE 'SELECT EXISTS (SELECT FROM ' || each_outbox::text || ')' INTO has_rows;
      ELSE
        SELECT pg_catalog.sum(pg_catalog.pg_relation_size(t)) > 0 INTO has_rows
        FROM pg_catalog.unnest({tree}) t;
      END IF;
      IF has_rows THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = each_outbox::text ||
          ' has rows from before the slot, and source.snapshot does not say whether to send them',
          HINT = 'The rows are safe. Set source.snapshot to initial to send them, or to never to '
            'leave them out. Then run outrider init again.';
      END IF;
    END LOOP;
  END;
)";

std::string if_setup_is_unfinished(const SourceConfig& source, const std::string& body) {
  return do_block(
      fmt::format("  IF NOT {} THEN RETURN; END IF;\n  IF NOT EXISTS ({}) THEN RETURN; END IF;\n{}",
                  owners_kept_sql(source), unfinished_setup_sql(source), body));
}

std::string older_rows_refusal(const PipelineConfig& pipeline, const TableRule& rule) {
  if (!leaves_older_rows_open(pipeline) || rule.empty()) return {};
  return fmt::format(kRefuseOlderRows, fmt::arg("tables", outbox_tables_sql(rule)),
                     fmt::arg("its_class", kClassOfOutboxTableSql),
                     fmt::arg("tree", table_tree_sql("each_outbox::oid")));
}

InitStatement begin_setup_statement(const SourceConfig& source, const InitOptions& options) {
  const std::string published =
      "\n      UNION ALL SELECT FROM pg_catalog.pg_publication WHERE pubname = " +
      quote_literal(source.publication);
  const std::string body = fmt::format(
      kBeginSetup, fmt::arg("owners_kept", owners_kept_sql(source)),
      fmt::arg("has_receipts", receipts_installed_sql(true)),
      fmt::arg("slot", quote_literal(source.slot)), fmt::arg("was_read", slot_was_read_sql(source)),
      fmt::arg("published", options.is_published_early ? std::string() : published),
      fmt::arg("begin", begin_setup_sql(source)));
  return {InitPart::registration, "a record that the set-up has begun, if the pipeline is new",
          do_block(body), ""};
}

}  // namespace

InitStatement finish_setup_statement(const PipelineConfig& pipeline, const TableRule& rule) {
  const std::string body =
      older_rows_refusal(pipeline, rule) + "  " + finish_setup_sql(pipeline.source) + ";\n";
  return {InitPart::registration, "the end of a first set-up, after which the relay reads the slot",
          if_setup_is_unfinished(pipeline.source, body), ""};
}

Result<> add_setup_guard(const PipelineConfig& pipeline, const InitOptions& options,
                         std::vector<InitStatement>& statements) {
  const auto slot = std::ranges::find(statements, InitPart::slot, &InitStatement::part);
  if (slot == statements.end()) return {};
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  const std::string refusal = older_rows_refusal(pipeline, rule);
  if (!refusal.empty()) {
    // Looking beforehand too spares most refusals a slot that retains WAL.
    statements.insert(slot, {InitPart::registration, "a new pipeline's outbox has no rows yet",
                             if_setup_is_unfinished(pipeline.source, refusal), ""});
    const auto publication = std::ranges::find_if(statements, [](const InitStatement& each) {
      return each.part == InitPart::publication || each.part == InitPart::all_tables;
    });
    statements.insert(publication, begin_setup_statement(pipeline.source, options));
  }
  statements.push_back(finish_setup_statement(pipeline, rule));
  return {};
}

}  // namespace outrider
