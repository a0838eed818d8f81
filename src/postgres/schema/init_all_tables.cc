#include "postgres/schema/init_all_tables.h"

#include <fmt/format.h>

#include <algorithm>

#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

// If updates or deletes were published, tables without a replica identity would refuse them.
std::string create_all_tables_sql(const SourceConfig& source) {
  return fmt::format(
      "CREATE PUBLICATION {publication} FOR ALL TABLES "
      "WITH (publish = 'insert', publish_via_partition_root = true)",
      fmt::arg("publication", quote_identifier(source.publication)));
}

Error name_is_taken(const SourceConfig& source) {
  const Advice replace =
      Advice::sql(fmt::format("BEGIN; DROP PUBLICATION {}; {}; COMMIT",
                              quote_identifier(source.publication), create_all_tables_sql(source)));
  return ("if only this pipeline reads it and no migration alters it, replace it in one "
          "transaction, which loses no event: " +
          replace)
      .error(
          ErrorKind::configuration,
          fmt::format("publication \"{}\" exists, and is not of just the inserts into all tables",
                      source.publication));
}

}  // namespace

bool suits_all_tables(const PipelineConfig& pipeline) {
  return pipeline.source.mode == SourceMode::wal &&
         std::ranges::any_of(pipeline.outbox.tables, is_table_pattern);
}

bool has_all_tables_publication(const ServerFacts& facts) {
  const std::optional<PublicationFacts>& found = facts.publication;
  return found && found->all_tables && found->publishes_insert && found->via_root &&
         !found->publishes_update && !found->publishes_delete;
}

Result<> check_all_tables(const SourceConfig& source, const ServerFacts& facts) {
  const bool has_slot = facts.slot && facts.slot->database == facts.database;
  if (has_slot ? facts.slot->plugin == "wal2json" : source.plugin == PluginChoice::wal2json) {
    return fail(ErrorKind::configuration,
                "--all-tables is for pgoutput: wal2json reads no publication",
                has_slot ? "leave it out, or first " + std::string(kChangePluginHint)
                         : "leave it out, or set source.plugin: pgoutput");
  }
  if (facts.publication && !has_all_tables_publication(facts)) return fail(name_is_taken(source));
  if (has_slot && !facts.publication) {
    return fail(ErrorKind::configuration,
                fmt::format(R"(slot "{}" could not read its backlog with a new publication "{}")",
                            source.slot, source.publication),
                "name the publication that the slot reads now; if that was dropped, see "
                "docs/manual/troubleshooting.md, \"Dropped publication\"");
  }
  return {};
}

InitStatement all_tables_statement(const SourceConfig& source) {
  const std::string named = "SELECT 1 FROM pg_catalog.pg_publication WHERE pubname = " +
                            quote_literal(source.publication);
  const std::string present =
      named + " AND puballtables AND pubinsert AND pubviaroot AND NOT pubupdate AND NOT pubdelete";
  const Error taken = name_is_taken(source);
  return {InitPart::all_tables,
          fmt::format("publication {}: inserts into all tables (read by pgoutput)",
                      quote_identifier(source.publication)),
          do_block(fmt::format(
              R"(  IF NOT EXISTS ({named}) THEN
    {create};
  ELSIF NOT EXISTS ({present}) THEN
    RAISE duplicate_object USING MESSAGE = {message},
      HINT = {hint};
  END IF;
)",
              fmt::arg("named", named), fmt::arg("create", create_all_tables_sql(source)),
              fmt::arg("present", present), fmt::arg("message", quote_literal(taken.message)),
              fmt::arg("hint", quote_literal(taken.hint)))),
          present};
}

}  // namespace outrider
