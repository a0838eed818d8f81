#include "postgres/checkpoints/checkpoint_sql.h"

#include <fmt/format.h>

#include <utility>

#include "core/checkpoint/position_record.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// A FROM clause for the checkpoint table `c` and its schema `n`; either may be missing.
constexpr char kCheckpointCatalog[] =
    " FROM (SELECT 1) AS one "
    "LEFT JOIN pg_catalog.pg_namespace n ON n.nspname = 'outrider' "
    "LEFT JOIN pg_catalog.pg_class c "
    "ON c.relnamespace = n.oid AND c.relname = 'checkpoints'";

std::string may_use_checkpoints(const std::string& role) {
  std::string sql = "pg_catalog.has_schema_privilege(" + role + ", n.oid, 'USAGE')";
  for (const char* right : {"SELECT", "INSERT", "UPDATE"}) {
    sql += " AND pg_catalog.has_table_privilege(" + role + ", c.oid, '" + right + "')";
  }
  return sql;
}

std::string upsert_checkpoint(const SlotIdentity& slot, std::string_view source_name,
                              const CheckpointRevision& revision, const std::string& value) {
  return fmt::format(
      R"(INSERT INTO outrider.checkpoints AS c (
  database, slot, source_name, writer, revision, checkpoint)
VALUES ({database}, {slot}, {source}, {writer}, {revision}, {checkpoint})
ON CONFLICT (database, slot, source_name) DO UPDATE
SET writer = excluded.writer, checkpoint = excluded.checkpoint, revision = )",
      fmt::arg("database", quote_literal(slot.database)),
      fmt::arg("slot", quote_literal(slot.slot)), fmt::arg("source", quote_literal(source_name)),
      fmt::arg("writer", quote_literal(revision.writer)), fmt::arg("revision", revision.number),
      fmt::arg("checkpoint", value));
}

Result<std::optional<StoredPosition>> decode_checkpoint(const std::optional<std::string>& record,
                                                        const SlotIdentity& slot,
                                                        std::int64_t revision) {
  if (!record) return std::nullopt;
  Result<StoredPosition> decoded =
      decode_position(*record, slot, static_cast<std::uint64_t>(revision));
  if (decoded) return std::move(*decoded);
  decoded.error().hint =
      "use the version of Outrider that wrote it, or run \"outrider forget-position\"";
  return fail(std::move(decoded).error());
}

}  // namespace

bool uses_checkpoint_table(const PipelineConfig& config) {
  return !capabilities_of(config.sink()).position_topic && config.source.mode == SourceMode::wal &&
         config.delivery.witness;
}

const SecretText& checkpoint_dsn(const PipelineConfig& config) {
  const SecretText& own = config.delivery.checkpoint_dsn;
  return own.empty() ? config.source.dsn : own;
}

const char* checkpoint_dsn_name(const PipelineConfig& config) {
  return config.delivery.checkpoint_dsn.empty() ? "source.dsn" : "delivery.checkpoint_dsn";
}

std::string checkpoint_facts_sql() {
  return fmt::format(
      R"(SELECT pg_catalog.current_database() AS database,
  CURRENT_USER AS role,
  pg_catalog.pg_is_in_recovery() AS standby,
  pg_catalog.current_setting('transaction_read_only') = 'on' AS read_only,
  n.oid IS NOT NULL AS has_schema,
  c.oid IS NOT NULL AS has_table,
  coalesce(
    pg_catalog.has_schema_privilege(n.oid, 'CREATE')
      AND pg_catalog.has_schema_privilege(n.oid, 'USAGE'),
    pg_catalog.has_database_privilege(pg_catalog.current_database(), 'CREATE')) AS may_create,
  {may_use} AS may_use,
  c.relpersistence <> 'p' AS unlogged{from_catalog})",
      fmt::arg("may_use", may_use_checkpoints("CURRENT_USER")),
      fmt::arg("from_catalog", kCheckpointCatalog));
}

CheckpointTableFacts take_checkpoint_facts(const QueryResult& rows) {
  const auto is = [&rows](const char* column) { return rows.is_true(0, column); };
  return {rows.text(0, "database"), rows.text(0, "role"), is("standby"),
          is("read_only"),          is("has_schema"),     is("has_table"),
          is("may_create"),         is("may_use"),        !is("unlogged")};
}

Result<> validate_checkpoint_facts(const CheckpointTableFacts& facts) {
  const std::string table = "the checkpoint table in database \"" + facts.database + "\"";
  const std::string install = "as an administrator run: outrider sql checkpoints | psql -d " +
                              shell_word(facts.database) + " -v role=" + shell_word(facts.role);
  if (facts.standby) {
    return fail(ErrorKind::configuration, table + " cannot be written: the server is a standby",
                "set delivery.checkpoint_dsn to a database on the primary or elsewhere", "25006");
  }
  if (!facts.has_table) {
    if (facts.may_create) return {};
    return fail(ErrorKind::configuration,
                table + " does not exist (outrider.checkpoints), and role \"" + facts.role +
                    "\" may not create it",
                install, "42P01");
  }
  if (!facts.may_use) {
    return fail(ErrorKind::configuration,
                "role \"" + facts.role + "\" may not use " + table +
                    ": it needs USAGE on schema outrider, SELECT, INSERT and UPDATE",
                install, "42501");
  }
  if (!facts.logged) {
    return fail(ErrorKind::configuration, table + " is unlogged: a crash would empty it",
                Advice::run("ALTER TABLE outrider.checkpoints SET LOGGED"));
  }
  return {};
}

std::string checkpoint_table_sql() {
  return without_last_semicolon(sql_file_objects("checkpoints"));
}

// Create the schema only if it is missing: even with IF NOT EXISTS, that needs the CREATE
// privilege.
std::string create_checkpoint_table_sql(const CheckpointTableFacts& facts) {
  return (facts.has_schema ? "" : "CREATE SCHEMA IF NOT EXISTS outrider;\n") +
         checkpoint_table_sql();
}

std::string checkpoint_table_present_sql() {
  return std::string("SELECT 1") + kCheckpointCatalog + " WHERE c.oid IS NOT NULL";
}

std::string checkpoint_grants_sql(const std::string& role) {
  const std::string to = " TO " + quote_identifier(role);
  return "GRANT USAGE ON SCHEMA outrider" + to +
         ";\nGRANT SELECT, INSERT, UPDATE ON outrider.checkpoints" + to;
}

std::string checkpoint_grants_present_sql(const std::string& role) {
  return fmt::format(
      "SELECT 1{from_catalog} "
      "JOIN pg_catalog.pg_roles r ON r.rolname = {role} "
      "WHERE {may_use}",
      fmt::arg("from_catalog", kCheckpointCatalog), fmt::arg("role", quote_literal(role)),
      fmt::arg("may_use", may_use_checkpoints("r.oid")));
}

std::string load_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name) {
  return fmt::format(
      R"(SELECT c.source_name, c.writer, c.revision, c.checkpoint
FROM outrider.checkpoints c
WHERE c.database = {database} AND c.slot = {slot} AND c.source_name IN ({source}, '')
ORDER BY c.source_name = ''
LIMIT 1)",
      fmt::arg("database", quote_literal(slot.database)),
      fmt::arg("slot", quote_literal(slot.slot)), fmt::arg("source", quote_literal(source_name)));
}

Result<LoadedCheckpoint> take_loaded_checkpoint(const QueryResult& rows, const SlotIdentity& slot,
                                                std::string_view source_name) {
  LoadedCheckpoint loaded;
  if (rows.rows.empty()) return loaded;
  const std::int64_t revision = rows.number(0, "revision").value_or(0);
  OUTRIDER_TRY(loaded.stored, decode_checkpoint(rows.value(0, "checkpoint"), slot, revision));
  if (rows.text(0, "source_name") == source_name) {
    loaded.revision = {rows.text(0, "writer"), revision};
  } else if (loaded.stored && !slot.system_id.empty() &&
             loaded.stored->identity.system_id != slot.system_id) {
    loaded.stored.reset();
  }
  return loaded;
}

// The upsert also overwrites a revision older than the one that was loaded (`<=`), because a
// failover may have lost the checkpoint row's latest writes.
std::string write_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name,
                                 std::string_view record, const CheckpointRevision& own,
                                 const CheckpointRevision& loaded) {
  return fmt::format(
      R"({upsert}excluded.revision
WHERE c.writer = excluded.writer AND c.revision < excluded.revision
  OR c.writer = {loaded_writer} AND c.revision <= {loaded_revision}
RETURNING 1)",
      fmt::arg("upsert", upsert_checkpoint(slot, source_name, own, quote_literal(record))),
      fmt::arg("loaded_writer", quote_literal(loaded.writer)),
      fmt::arg("loaded_revision", loaded.number));
}

std::string forget_checkpoint_sql(const SlotIdentity& slot, std::string_view source_name) {
  return upsert_checkpoint(slot, source_name, {"forgotten", 1}, "NULL") + "c.revision + 1";
}

// Converts the error of a checkpoint query. The default hints are about the outbox tables, so this
// gives a hint about the checkpoint table instead.
Error checkpoint_refusal(const ServerError& refusal) {
  Error error = classify_server_error("cannot use the checkpoint table", refusal);
  // These codes mean that another relay is creating the table concurrently.
  const bool raced =
      refusal.sqlstate == "23505" || refusal.sqlstate == "42P06" || refusal.sqlstate == "42P07";
  if (raced) {
    error.kind = ErrorKind::transient;
  } else if (error.kind != ErrorKind::transient) {
    error.kind = ErrorKind::configuration;
  }
  error.hint = error.kind == ErrorKind::transient
                   ? "the slot is not confirmed further until outrider.checkpoints can be written"
                   : "compare outrider.checkpoints and its grants with: outrider sql checkpoints";
  return error;
}

}  // namespace outrider
