#include "commands/teardown/other_users.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "commands/shared/database/pipeline_traces.h"
#include "commands/teardown/table_pollers.h"
#include "core/route/outbox_layout.h"
#include "core/route/table_rule.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/sql_text.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

/// The logical slots of the database. A walsender shows its START_REPLICATION as its query.
constexpr char kLogicalSlotsSql[] =
    R"(SELECT s.slot_name, s.plugin,
  (SELECT pg_catalog.substring(a.query, '^START_REPLICATION .*publication_names(.*)[)][ ;]*$')
   FROM pg_catalog.pg_stat_activity a
   WHERE a.pid = s.active_pid) AS options
FROM pg_catalog.pg_replication_slots s
WHERE s.database = pg_catalog.current_database()
ORDER BY 1)";

/// From PostgreSQL 16 on, a standby may have logical slots, which show here only as the
/// catalog_xmin of its physical slot. The copies of failover slots have the same effect, until
/// those are dropped.
constexpr char kDecodingStandbysSql[] =
    R"(SELECT slot_name
FROM pg_catalog.pg_replication_slots
WHERE slot_type = 'physical'
  AND catalog_xmin IS NOT NULL
  AND pg_catalog.current_setting('server_version_num')::integer >= 160000)";

constexpr char kDeadLetterSessionSql[] =
    R"(SELECT pid
FROM pg_catalog.pg_stat_activity
WHERE datname = pg_catalog.current_database() AND application_name = 'outrider_dead_letters'
LIMIT 1)";

struct OtherReader {
  std::string name;
  std::string slot = {};
  std::string plugin = {};   ///< Empty if the slot is not there, or on a standby.
  std::string options = {};  ///< Its START_REPLICATION from publication_names on, if visible.
  std::vector<std::string> publications = {};  ///< From the file, or from the event trigger.
  std::optional<PipelineConfig> config = {};

  bool names_publication(const std::string& publication) const {
    std::string words = " " + to_lower(options) + " ";
    std::ranges::replace_if(
        words, [](char c) { return !is_alnum(c) && c != '_'; }, ' ');
    return std::ranges::count(publications, publication) > 0 ||
           words.find(" " + to_lower(publication) + " ") != std::string::npos ||
           (!options.empty() && !is_alnum_or(publication, "_"));
  }

  bool may_read_publication(const std::string& publication) const {
    const bool is_known = config || !publications.empty() || !options.empty();
    return names_publication(publication) ||
           (!is_known && (plugin.empty() || plugin == "pgoutput"));
  }
};

OtherReader& reader_of_slot(std::vector<OtherReader>& readers, const std::string& slot) {
  const auto found = std::ranges::find(readers, slot, &OtherReader::slot);
  if (found != readers.end()) return *found;
  return readers.emplace_back(OtherReader{"slot \"" + slot + "\"", slot});
}

/// Adds a pipeline of the file, unless it has been torn down or reads another database.
void add_configured_reader(const PipelineConfig& other, const Leaving& leaving,
                           std::vector<OtherReader>& readers) {
  const SourceConfig& source = other.source;
  if (!may_lead_to(source.dsn, leaving.pipeline, leaving.database)) return;
  const std::string name = "pipeline \"" + other.name + "\"";
  if (source.mode == SourceMode::polling) {
    readers.emplace_back(OtherReader{name}).config = other;
    return;
  }
  const bool has_traces = std::ranges::count(readers, source.slot, &OtherReader::slot) > 0;
  const bool makes_slot = (source.create_slot || source.snapshot != SnapshotMode::never) &&
                          names_same_server(other, leaving.pipeline);
  if (!has_traces && !makes_slot) return;
  OtherReader& reader = reader_of_slot(readers, source.slot);
  reader.name = name;
  reader.config = other;
  if (has_traces || !source.create_publication) reader.publications.push_back(source.publication);
}

Result<std::vector<OtherReader>> find_other_readers(SqlSession& session,
                                                    const std::vector<PipelineConfig>& others,
                                                    const Leaving& leaving) {
  std::vector<OtherReader> readers;
  OUTRIDER_TRY(QueryResult rows, session.query(kLogicalSlotsSql));
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    OtherReader& reader = reader_of_slot(readers, rows.text(row, "slot_name"));
    reader.plugin = rows.text(row, "plugin");
    reader.options = rows.text(row, "options");
  }
  OUTRIDER_TRY(const std::vector<SlotRegistration> registrations, read_registrations(session));
  for (const SlotRegistration& each : registrations) {
    OtherReader& reader = reader_of_slot(readers, each.slot);
    reader.publications.push_back(each.publication);
    if (reader.plugin.empty()) {
      reader.name = "slot \"" + each.slot + "\" (not there, but registered with the event trigger)";
    }
  }
  for (const PipelineConfig& other : others) add_configured_reader(other, leaving, readers);
  if (!leaving.slot.empty()) {
    std::erase_if(readers, [&](const OtherReader& each) { return each.slot == leaving.slot; });
  }
  OUTRIDER_TRY(rows, session.query(kDecodingStandbysSql));
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    readers.push_back({"a logical slot on standby \"" + rows.text(row, "slot_name") + "\""});
  }
  return readers;
}

/// Selects the tables that have rows in common with `table`, each with its publications.
std::string table_family_sql(const QualifiedName& table) {
  return fmt::format(
      R"(WITH RECURSIVE up(relid) AS (
  SELECT {table}
  UNION
  SELECT inhparent
  FROM pg_catalog.pg_inherits
  JOIN up ON inhrelid = relid)
SELECT n.nspname, c.relname, p.pubname
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_catalog.pg_publication_tables p
  ON (p.schemaname, p.tablename) = (n.nspname, c.relname)
WHERE c.oid = ANY (ARRAY(TABLE up) || {tree}))",
      fmt::arg("table", table_oid_sql(table)),
      fmt::arg("tree", table_tree_sql(table_oid_sql(table))));
}

// The event trigger's list of tables acquits nobody: outbox.tables may have grown without `init`.
Result<bool> may_read_table(const OtherReader& reader, const QueryResult& family) {
  if (!reader.config && reader.plugin != "pgoutput") return true;
  TableRule rule;
  if (reader.config) {
    OUTRIDER_TRY(rule, TableRule::create(reader.config->outbox));
  }
  for (std::size_t row = 0; row < family.rows.size(); ++row) {
    const std::optional<std::string>& publication = family.value(row, "pubname");
    if (reader.config ? rule.matches({family.text(row, "nspname"), family.text(row, "relname")})
                      : publication && reader.may_read_publication(*publication)) {
      return true;
    }
  }
  return false;
}

void note_reader(const OtherReader& reader, const std::string& publication, OtherUsers& users) {
  if (reader.may_read_publication(publication)) users.publication.push_back(reader.name);
  if (reader.names_publication(publication)) users.publication_is_named = true;
  const std::optional<PipelineConfig>& known = reader.config;
  if (!known || wanted_messages(known->outbox, known->route).any) {
    users.message_functions.push_back(reader.name);
  }
  if (!known || (needs_dead_letter_table(*known) && known->dead_letters.dsn.empty())) {
    users.dead_letters.push_back(reader.name);
  }
  if (!known || (uses_checkpoint_table(*known) && known->delivery.checkpoint_dsn.empty())) {
    users.checkpoints.push_back(reader.name);
  }
}

/// A pipeline of any database may keep its dead letters and checkpoints in this one.
void note_guest(const PipelineConfig& other, const Leaving& leaving, OtherUsers& users) {
  const auto leads_here = [&leaving](const SecretText& dsn) {
    return !dsn.empty() && may_lead_to(dsn, leaving.pipeline, leaving.database);
  };
  const std::string name = "pipeline \"" + other.name + "\"";
  if (leads_here(other.dead_letters.dsn)) users.dead_letters.push_back(name);
  if (leads_here(other.delivery.checkpoint_dsn)) users.checkpoints.push_back(name);
}

}  // namespace

Result<OtherUsers> find_other_users(SqlSession& session, const Config& config,
                                    const Leaving& leaving) {
  OtherUsers users;
  std::vector<PipelineConfig> others;
  for (const PipelineConfig& each : config.pipelines) {
    if (each.name == leaving.pipeline.name) continue;
    note_guest(others.emplace_back(with_native_columns(each)), leaving, users);
  }
  OUTRIDER_TRY(const std::vector<OtherReader> readers,
               find_other_readers(session, others, leaving));
  for (const OtherReader& reader : readers) {
    note_reader(reader, leaving.pipeline.source.publication, users);
  }
  OUTRIDER_TRY(const QueryResult guests, session.query(kDeadLetterSessionSql));
  if (users.dead_letters.empty() && !guests.rows.empty()) {
    users.dead_letters.push_back("the relay of process " + guests.text(0, "pid"));
  }
  std::vector<QualifiedName> unread;
  for (const QualifiedName& table : leaving.tables) {
    OUTRIDER_TRY(const QueryResult family, session.query(table_family_sql(table)));
    for (const OtherReader& reader : readers) {
      OUTRIDER_TRY(const bool reads, may_read_table(reader, family));
      if (reads) users.tables[table].push_back(reader.name);
    }
    if (users.tables[table].empty()) unread.push_back(table);
  }
  OUTRIDER_TRY(const auto pollers, find_pollers(session, leaving.pipeline, unread));
  for (const auto& [table, poller] : pollers) users.tables[table].push_back(poller);
  return users;
}

}  // namespace outrider
