#include "postgres/polling/polling_slot.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {

// The query finds publications of whole schemas through pg_depend, because pg_publication_namespace
// does not exist before PostgreSQL 15.
std::string polling_slot_sql(const TableRule& rule, const SourceConfig& source) {
  return fmt::format(
      R"(SELECT s.active, s.plugin, t.* FROM pg_catalog.pg_replication_slots s,
LATERAL (SELECT pg_catalog.bool_and(v.in_schema OR {publication} = ANY (v.names)) AS all_in_ours,
    pg_catalog.bool_or(v.in_schema OR v.names <> '{{}}') AS published
  FROM ({tables}) o, {class} c, LATERAL (SELECT
    ARRAY(SELECT p.pubname::text FROM pg_catalog.pg_publication p WHERE p.puballtables OR p.oid IN (
      SELECT prpubid FROM pg_catalog.pg_publication_rel WHERE prrelid = ANY ({tree}))) AS names,
    EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refobjid = c.relnamespace
      AND refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass
      AND classid = pg_catalog.to_regclass('pg_catalog.pg_publication_namespace')) AS in_schema
    OFFSET 0) v WHERE s.plugin IS NOT NULL) t
WHERE s.slot_name = {slot} AND s.database = pg_catalog.current_database())",
      fmt::arg("publication", quote_literal(source.publication)),
      fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql),
      fmt::arg("tree", table_tree_sql("c.oid")), fmt::arg("slot", quote_literal(source.slot)));
}

PollingSlot take_polling_slot(const QueryResult& rows) {
  if (rows.rows.empty()) return PollingSlot::none;
  if (rows.text(0, "plugin") == "pgoutput" && rows.is_false(0, "published")) {
    return PollingSlot::foreign;
  }
  if (!rows.is_true(0, "active")) return PollingSlot::unread;
  return rows.is_false(0, "all_in_ours") ? PollingSlot::unclear : PollingSlot::relayed;
}

std::optional<Error> polling_slot_trouble(PollingSlot slot, const SourceConfig& source) {
  if (slot == PollingSlot::unread) {
    return Error{
        ErrorKind::transient,
        fmt::format("slot \"{}\" exists, which ends polling, but no relay reads it; events wait in "
                    "PostgreSQL",
                    source.slot),
        "start the relays with source.mode: wal, or go back with outrider change-over --to "
        "polling; "
        "if the slot is another pipeline's, give this one a source.slot of its own",
        {}};
  }
  if (slot == PollingSlot::unclear) {
    Error unclear{
        ErrorKind::transient,
        fmt::format("slot \"{}\" exists, which ends polling, but it may be read for other tables: "
                    "publication \"{}\" lacks an outbox table of this pipeline",
                    source.slot, source.publication),
        "if the slot is another pipeline's, give this one a source.slot of its own, and its events "
        "are published; after a change-over to the WAL, stop this relay",
        {}};
    unclear.summary = fmt::format("slot \"{}\" exists, which ends polling", source.slot);
    return unclear;
  }
  return std::nullopt;
}

std::string polling_slot_news(PollingSlot slot, const SourceConfig& source) {
  const char* news = "is gone: polling goes on";
  if (slot == PollingSlot::relayed) {
    news =
        "exists, so events are streamed from the WAL: this polling relay waits until it is dropped";
  } else if (slot == PollingSlot::foreign) {
    news = "exists, but no publication has this pipeline's tables: polling goes on";
  }
  return fmt::format("slot \"{}\" {}", source.slot, news);
}

}  // namespace outrider
