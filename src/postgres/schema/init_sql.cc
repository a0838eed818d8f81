#include "postgres/schema/init_sql.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>

#include "core/route/default_headers.h"
#include "core/route/outbox_layout.h"
#include "postgres/catalog/event_trigger.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/publish_matches.h"
#include "postgres/schema/dead_letter_schema.h"
#include "postgres/schema/init_all_tables.h"
#include "postgres/schema/init_grants.h"
#include "postgres/schema/init_helpers.h"
#include "postgres/schema/init_index.h"
#include "postgres/schema/init_matches.h"
#include "postgres/schema/init_polling.h"
#include "postgres/schema/init_receipts.h"
#include "postgres/schema/script_block.h"
#include "postgres/schema/setup_guard.h"
#include "postgres/table/long_names.h"
#include "postgres/table/usable_index.h"

namespace outrider {

std::string relation_present(const std::string& schema, const std::string& name) {
  return "SELECT 1 FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = "
         "c.relnamespace WHERE n.nspname = " +
         quote_literal(schema) + " AND c.relname = " + quote_literal(name);
}

std::string do_block(const std::string& body) {
  return "DO " + dollar_quoted("outrider", "\nBEGIN\n" + body + "END\n");
}

namespace {

std::string if_missing(const std::string& query, const std::string& statement) {
  return "  IF NOT EXISTS (" + query + ") THEN\n    " + statement + ";\n  END IF;\n";
}

InitStatement create_role(const std::string& role, bool replicates) {
  const std::string name = quote_identifier(role);
  std::string body =
      if_missing("SELECT FROM pg_catalog.pg_roles WHERE rolname = " + quote_literal(role),
                 "CREATE ROLE " + name + " LOGIN");
  const std::string logs_in =
      "SELECT 1 FROM pg_catalog.pg_roles r WHERE r.rolname = " + quote_literal(role) +
      " AND r.rolcanlogin";
  if (!replicates) {
    return {InitPart::role, "role of the relay: may log in, nothing else (no password is set here)",
            do_block(body), logs_in};
  }
  // A hosted service may not give REPLICATION away, but a role that lends it.
  body +=
      "  IF EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = 'rds_replication') THEN\n"
      "    GRANT rds_replication TO " +
      name +
      ";\n"
      "  ELSIF NOT (SELECT rolreplication FROM pg_catalog.pg_roles WHERE rolname = " +
      quote_literal(role) + ") THEN\n    ALTER ROLE " + name + " REPLICATION;\n  END IF;\n";
  return {
      InitPart::role,
      "role of the relay: may log in and replicate, nothing else (no password is set here)",
      do_block(body),
      logs_in +
          " AND (r.rolreplication OR EXISTS (SELECT 1 FROM pg_catalog.pg_roles h "
          "WHERE h.rolname = 'rds_replication' AND pg_catalog.pg_has_role(r.oid, h.oid, 'USAGE')))",
  };
}

InitStatement grant_connect(const InitOptions& options) {
  return {
      InitPart::grant,
      "the role may connect to this database",
      "GRANT CONNECT ON DATABASE " + quote_identifier(options.database) + " TO " +
          quote_identifier(options.role),
      "SELECT 1 FROM pg_catalog.pg_database d, pg_catalog.aclexplode(d.datacl) a, "
      "pg_catalog.pg_roles r WHERE d.datname = " +
          quote_literal(options.database) + " AND r.rolname = " + quote_literal(options.role) +
          " AND a.grantee = r.oid AND a.privilege_type = 'CONNECT'",
  };
}

/// The columns of a new table, each once.
class ColumnList {
 public:
  void add(const std::string& name, const std::string& definition) {
    if (!name.empty() && names_.insert(name).second) {
      sql_ += (sql_.empty() ? "  " : ",\n  ") + quote_identifier(name) + " " + definition;
    }
  }
  const std::string& sql() const { return sql_; }

 private:
  std::set<std::string> names_;
  std::string sql_;
};

/// The default is a UUIDv7 from built-in functions, so that an INSERT needs no further grant.
std::string id_definition(const std::string& constraint) {
  return "uuid " + constraint +
         " DEFAULT concat(lpad(to_hex((date_part('epoch', clock_timestamp()) * 1000)::bigint), "
         "12, '0'), '7', substr(gen_random_uuid()::text, 16))::uuid";
}

constexpr char kTextThere[] = "text NOT NULL";

bool is_our_own(const std::string& column) {
  return column == "created_at" || column == "attempts" || column == "processed_at";
}

void add_native_columns(const OutboxConfig& outbox, const char* payload_type, ColumnList& list) {
  const ColumnMapping& columns = outbox.columns;
  const auto name_or = [](const std::string& mapped, const char* otherwise) {
    return mapped.empty() ? std::string(otherwise) : mapped;
  };
  const auto add_role = [&list](const std::string& column, const char* type) {
    const std::optional<ColumnPath> path = parse_column_path(column);
    list.add(path ? path->column : column, path ? "jsonb" : type);
  };
  list.add(name_or(columns.id, "id"), id_definition("PRIMARY KEY"));
  add_role(name_or(columns.aggregate_type, "aggregate_type"), kTextThere);
  add_role(name_or(columns.aggregate_id, "aggregate_id"),
           outbox.key == RecordKey::none ? "text" : kTextThere);
  add_role(name_or(columns.event_type, "event_type"), kTextThere);
  add_role(name_or(columns.payload, "payload"), payload_type);
  const auto add = [&add_role](const std::string& column, const char* type) {
    if (!is_our_own(column)) {
      add_role(column, type);
    }
  };
  add(columns.headers, "jsonb");
  add(columns.timestamp, "timestamptz");
  add(columns.partition, "integer");
  add(columns.trace_context, "text");
  for (const auto* extra : {&outbox.headers, &outbox.envelope}) {
    for (const HeaderColumn& each : *extra) {
      add(each.column, "text");
    }
  }
}

/// By the strictest of its uses.
std::string router_column_type(const RouterColumn& column, const OutboxConfig& outbox,
                               const char* payload_type) {
  using Kind = RouterColumn::Kind;
  Kind kind = column.kind;
  for (const RouterColumn& other : outbox.router_columns) {
    kind = other.column == column.column ? std::max(kind, other.kind) : kind;
  }
  if (kind == Kind::timestamp) {
    return "timestamp DEFAULT (now() AT TIME ZONE 'UTC')";
  }
  if (kind == Kind::integer) {
    return "integer";
  }
  return column.column == outbox.columns.payload ? payload_type : "text";
}

// With the types that Debezium's router asks for. Its applications fill the columns by their names.
void add_router_columns(const OutboxConfig& outbox, const char* payload_type, ColumnList& list) {
  constexpr std::string_view kAlwaysThere[] = {"route.by.field", "table.field.event.key",
                                               "table.field.event.type"};
  list.add(outbox.columns.id, id_definition("PRIMARY KEY"));
  for (const RouterColumn& each : outbox.router_columns) {
    const std::string type = router_column_type(each, outbox, payload_type);
    const bool is_there = std::ranges::count(kAlwaysThere, each.property) > 0;
    if (type != "text" || !is_our_own(each.column)) {
      list.add(each.column, type + (is_there ? " NOT NULL" : ""));
    }
  }
}

}  // namespace

std::string outbox_definition(const PipelineConfig& pipeline, const InitOptions& options,
                              bool partitioned) {
  const char* payload_type = options.payload_type.c_str();
  if (options.payload_type.empty()) {
    payload_type = pipeline.outbox.payload_encoding == PayloadEncoding::none ? "jsonb" : "text";
  }
  ColumnList list;
  const std::string id = pipeline.outbox.columns.id.empty() ? "id" : pipeline.outbox.columns.id;
  if (partitioned) list.add(id, id_definition("NOT NULL"));
  if (pipeline.route.router == RouterKind::debezium) {
    add_router_columns(pipeline.outbox, payload_type, list);
  } else {
    add_native_columns(pipeline.outbox, payload_type, list);
    if (const std::optional<ColumnPath> routed = parse_column_path(pipeline.route.by)) {
      list.add(routed->column, "jsonb");
    }
  }
  list.add("created_at", "timestamptz NOT NULL DEFAULT now()");
  const std::string& time = pipeline.cleanup.time_column;
  list.add(time, "timestamptz NOT NULL DEFAULT now()");
  list.add("attempts", "integer NOT NULL DEFAULT 0");
  list.add("processed_at", "timestamptz");
  if (pipeline.source.mode == SourceMode::polling) {
    list.add(pipeline.source.polling.order_by, "bigint GENERATED ALWAYS AS IDENTITY (CACHE 1)");
    list.add("retry_after", "timestamptz");
    list.add("last_error", "text");
    list.add(pipeline.source.polling.due_column, "timestamptz NOT NULL DEFAULT now()");
    const MarkConfig& marks = pipeline.source.polling;
    const bool has_flag = !marks.sent_time_column.empty();
    list.add(marks.sent_column, has_flag ? "boolean NOT NULL DEFAULT false" : "timestamptz");
    list.add(marks.sent_time_column, "timestamptz");
    if (!marks.status_column.empty()) {
      const std::string status = "text NOT NULL DEFAULT " + quote_literal(marks.waiting_values[0]);
      list.add(marks.status_column, status.c_str());
    }
  }
  // The column comes last, so that an INSERT without a column list still fits.
  if (pipeline.route.router == RouterKind::native && pipeline.outbox.columns.headers.empty()) {
    list.add(kHeadersColumn, "jsonb");
  }
  // So does this one. An identity needs no grant, and BY DEFAULT takes a copied row's value.
  if (gets_receipts_by_default(pipeline) && !partitioned) {
    list.add(kOrderColumn, "bigint GENERATED BY DEFAULT AS IDENTITY (CACHE 1)");
  }
  if (!partitioned) return list.sql();
  return fmt::format("{0},\n  PRIMARY KEY ({1}, {2})", list.sql(), quote_identifier(id),
                     quote_identifier(time));
}

namespace {

InitStatement create_schema(const std::string& name, const char* purpose) {
  return {InitPart::schema, "schema " + quote_identifier(name) + purpose,
          "CREATE SCHEMA IF NOT EXISTS " + quote_identifier(name),
          "SELECT 1 FROM pg_catalog.pg_namespace WHERE nspname = " + quote_literal(name)};
}

std::string create_time_index(const QualifiedName& table, const PipelineConfig& pipeline) {
  return fmt::format("CREATE INDEX ON {} ({})", quote_table_name(table),
                     quote_identifier(pipeline.cleanup.time_column));
}

/// Before PostgreSQL 17 an INSERT into a partition gets no value from its table's identity. So a
/// partitioned table has a plain sequence, which every writer may use.
std::string add_partitioned_order(const QualifiedName& table) {
  const std::string name = quote_table_name(table);
  return fmt::format(
      "ALTER TABLE {0} ADD COLUMN {1} bigserial;\n"
      "    ALTER TABLE {0} ALTER COLUMN {1} DROP NOT NULL;\n"
      "    EXECUTE 'GRANT USAGE ON SEQUENCE ' || pg_catalog.pg_get_serial_sequence({2}, '{1}') || "
      "' TO PUBLIC'",
      name, kOrderColumn, quote_literal(name));
}

InitStatement create_outbox(const QualifiedName& table, const PipelineConfig& pipeline,
                            const InitOptions& options, bool partitioned) {
  const std::string definition = outbox_definition(pipeline, options, partitioned);
  const std::string time = quote_identifier(pipeline.cleanup.time_column);
  InitStatement statement{
      InitPart::table,
      "outbox table " + quote_table_name(table) + ", if it is missing",
      "CREATE TABLE IF NOT EXISTS " + quote_table_name(table) + " (\n" + definition + "\n)" +
          (partitioned ? " PARTITION BY RANGE (" + time + ")" : ""),
      relation_present(table.schema, table.table),
  };
  const bool numbered = definition.find(" AS IDENTITY") != std::string::npos;
  statement.tables = {{table, replace_all(trim(definition, " "), ",\n  ", ", "),
                       numbered ? pipeline.source.polling.order_by : "", partitioned}};
  if (!gets_receipts_by_default(pipeline)) return statement;
  NewTable& created = statement.tables.front();
  if (numbered) created.identity_column = kOrderColumn;
  if (partitioned && definition.find(fmt::format("  {} ", kOrderColumn)) == std::string::npos) {
    statement.sql += ";\n    " + add_partitioned_order(table);
    created.columns += fmt::format(", {} bigint", kOrderColumn);
    created.identity_column = kOrderColumn;
  }
  // A table that exists is the user's, and building an index would block its writers.
  statement.sql = do_block(if_missing(
      statement.present, statement.sql + ";\n    " + create_time_index(table, pipeline)));
  return statement;
}

Result<> add_tables(const PipelineConfig& pipeline, const std::vector<QualifiedName>& tables,
                    const InitOptions& options, std::vector<InitStatement>& statements) {
  for (const QualifiedName& table : tables) {
    const bool partitioned =
        options.helpers.contains("outbox_table_partitioned") ||
        (ends_partitions(pipeline) && std::ranges::count(options.existing, table) == 0);
    if (table.schema != "public") {
      statements.push_back(create_schema(table.schema, " of the outbox table"));
    }
    statements.push_back(create_outbox(table, pipeline, options, partitioned));
    for (const char* file : {"outbox_table_simple", "outbox_table_debezium"}) {
      if (!options.helpers.contains(file)) continue;
      OUTRIDER_TRY(InitStatement fixed, fixed_layout_statement(file, table, pipeline));
      fixed.present = statements.back().present;
      statements.back() = std::move(fixed);
    }
    if (options.helpers.contains("outbox_table_simple") && options.receipts.registers &&
        options.receipts.is_examined && pipeline.cleanup.time_column == "created_at" &&
        std::ranges::count(options.existing, table) == 0) {
      const std::string indexed = fmt::format(
          "SELECT FROM {} WHERE {}",
          usable_indexes_sql(quote_literal(quote_table_name(table)) + "::pg_catalog.regclass"),
          index_begins_with_sql(pipeline.cleanup.time_column));
      statements.push_back({InitPart::table, "index on the time of " + quote_table_name(table),
                            do_block(if_missing(indexed, create_time_index(table, pipeline))), ""});
    }
    if (partitioned) statements.push_back(partitions_statement(table, pipeline.cleanup));
    if (pipeline.source.mode == SourceMode::polling) {
      add_polling_statements(table, pipeline, options, statements);
    }
  }
  add_indexes_of_matches(options, statements);
  return {};
}

/// `replace`: also if they are there, as their file does.
InitStatement message_functions(bool replace) {
  return {.part = InitPart::functions,
          .purpose = "functions outrider.emit_message and annotate: events without a table",
          .sql = message_functions_sql(),
          .present = replace ? std::string() : message_functions_present_sql(),
          .installed = message_functions_present_sql()};
}

void add_dead_letters(const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::string& role = options.role;
  statements.push_back({
      InitPart::dead_letters,
      "dead-letter table outrider.dead_letters and view outrider.outbox_dead_letters",
      dead_letter_objects_sql(),
      dead_letter_objects_present_sql(),
  });
  statements.back().tables = tables_created_by(sql_file_objects("dead_letters"));
  if (options.lacks_version) statements.back().present.clear();
  if (!role.empty()) {
    statements.push_back({
        InitPart::grant,
        "the role may write, read and delete dead letters",
        dead_letter_grants_sql(role),
        dead_letter_grants_present_sql(role),
    });
  }
}

void add_checkpoints(const std::string& role, std::vector<InitStatement>& statements) {
  statements.push_back({InitPart::table, "checkpoint table outrider.checkpoints",
                        checkpoint_table_sql(), checkpoint_table_present_sql()});
  statements.back().tables = tables_created_by(sql_file_objects("checkpoints"));
  if (!role.empty()) {
    statements.push_back({InitPart::grant, "the role may read and write checkpoints",
                          checkpoint_grants_sql(role), checkpoint_grants_present_sql(role)});
  }
}

void add_relay_tables(const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::string_view objects = sql_file_objects("relays");
  const bool is_extra = !options.helpers.contains("relays");
  statements.push_back({.part = InitPart::table,
                        .purpose = fmt::format("tables {}", kRelayTables),
                        .sql = without_last_semicolon(objects),
                        .present = "SELECT 1 WHERE " + relay_tables_installed_sql(),
                        .tables = tables_created_by(objects),
                        .is_extra = is_extra});
  if (options.role.empty()) return;
  statements.push_back(
      {.part = InitPart::grant,
       .purpose = "the role may store a pause, discards, its address and what it owns",
       .sql = fmt::format("GRANT USAGE ON SCHEMA outrider TO {0};\n"
                          "GRANT SELECT, INSERT, UPDATE, DELETE ON {1} TO {0}",
                          quote_identifier(options.role), kRelayTables),
       .present = fmt::format(
           "SELECT 1 FROM pg_catalog.pg_roles r WHERE r.rolname = {} AND {} AND {} AND {}",
           quote_literal(options.role), relay_tables_usable_sql("r.oid"),
           owners_usable_sql("r.oid"), requests_usable_sql("r.oid")),
       .is_extra = is_extra});
}

/// From-clause of the inheritance children `c` that were created after the table was published.
std::string unpublished_children(const std::string& publication, const QualifiedName& table) {
  const std::string root =
      "(SELECT r.oid FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace s ON s.oid = "
      "r.relnamespace WHERE s.nspname = " +
      quote_literal(table.schema) + " AND r.relname = " + quote_literal(table.table) + ")";
  return "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace\n"
         "      WHERE c.oid = ANY (" +
         table_tree_sql(root) +
         ")\n      AND c.relkind = 'r' AND NOT c.relispartition AND (n.nspname, c.relname) NOT IN "
         "(SELECT schemaname, tablename FROM pg_catalog.pg_publication_tables WHERE pubname = " +
         publication + ")";
}

// CREATE PUBLICATION for the first run, ADD TABLE for a table that joined the configuration since.
InitStatement create_publication(const SourceConfig& source, const TableRule& rule,
                                 bool generated) {
  const std::vector<QualifiedName>& tables = rule.names();
  const std::string name = quote_literal(source.publication);
  std::string body = if_missing("SELECT FROM pg_catalog.pg_publication WHERE pubname = " + name,
                                create_publication_sql(source.publication, tables, generated));
  std::string present = "SELECT 1 FROM pg_catalog.pg_publication WHERE pubname = " + name;
  for (const QualifiedName& table : tables) {
    const std::string member = "FROM pg_catalog.pg_publication_tables WHERE pubname = " + name +
                               " AND schemaname = " + quote_literal(table.schema) +
                               " AND tablename = " + quote_literal(table.table);
    body +=
        if_missing("SELECT " + member, "ALTER PUBLICATION " + quote_identifier(source.publication) +
                                           " ADD TABLE " + quote_table_name(table));
    present += " AND EXISTS (SELECT 1 " + member + ")";
    const std::string children = unpublished_children(name, table);
    body +=
        "  IF EXISTS (SELECT " + children + ") THEN\n    EXECUTE " +
        quote_literal("ALTER PUBLICATION " + quote_identifier(source.publication) + " ADD TABLE ") +
        " || (SELECT pg_catalog.string_agg('ONLY ' || c.oid::pg_catalog.regclass, ', ') " +
        children + ");\n  END IF;\n";
    present += " AND NOT EXISTS (SELECT " + children + ")";
  }
  if (rule.has_patterns()) {
    body += publish_matches_plpgsql(rule, source.publication);
    present += " AND NOT EXISTS (" + unpublished_matches_sql(rule, source.publication) + ")";
  }
  return {InitPart::publication,
          "publication " + quote_identifier(source.publication) +
              (rule.empty() ? ": empty, since events are messages (read by pgoutput)"
                            : ": inserts into the outbox, nothing else (read by pgoutput)"),
          do_block(body), present};
}

/// The server would create the table under another name, which the relay would never find.
InitStatement check_name_length(const QualifiedName& table) {
  const std::string name = quote_table_name(table);
  const std::string fits = "SELECT 1 WHERE " + name_fits_sql(table);
  const Error error = cut_name_error(table);
  const std::string refusal = fmt::format("RAISE name_too_long USING MESSAGE = {}, HINT = {}",
                                          quote_literal(error.message), quote_literal(error.hint));
  return {InitPart::table, "the name " + name + " fits in this database's encoding",
          do_block(if_missing(fits, refusal)), fits};
}

std::vector<InitStatement> name_length_checks(const std::vector<QualifiedName>& tables) {
  std::vector<InitStatement> checks;
  for (const QualifiedName& table : tables) {
    if (may_be_cut(table)) checks.push_back(check_name_length(table));
  }
  return checks;
}

InitStatement create_slot(const SourceConfig& source, const InitOptions& options) {
  Plugin plugin = options.plugin;
  if (source.plugin != PluginChoice::automatic) {
    plugin = source.plugin == PluginChoice::wal2json ? Plugin::wal2json : Plugin::pgoutput;
  }
  const std::string name = quote_literal(source.slot);
  // A slot of that name does not count if it is in another database, or still being created. The
  // server then refuses (42710).
  const std::string there = "FROM pg_catalog.pg_replication_slots WHERE slot_name = " + name +
                            " AND confirmed_flush_lsn IS NOT NULL"
                            " AND database = pg_catalog.current_database()";
  return {InitPart::slot,
          "slot " + source.slot + ": from here on the server keeps WAL until the relay confirms it",
          "SELECT pg_catalog.pg_create_logical_replication_slot(" + name + ", " +
              quote_literal(to_string(plugin)) +
              (source.failover_slot ? ", failover => true" : "") + ")\nWHERE NOT EXISTS (SELECT " +
              there + ")",
          "SELECT 1 " + there, true};
}

}  // namespace

bool needs_message_functions(const PipelineConfig& pipeline) {
  const WantedMessages wanted = wanted_messages(pipeline.outbox, pipeline.route);
  return std::ranges::count(wanted.prefixes, std::string_view(kHelperPrefix)) > 0;
}

bool keeps_dead_letters_here(const PipelineConfig& pipeline) {
  return pipeline.dead_letters.topic.empty() && pipeline.dead_letters.dsn.empty();
}

bool keeps_checkpoints_elsewhere(const PipelineConfig& pipeline) {
  return uses_checkpoint_table(pipeline) && !pipeline.delivery.checkpoint_dsn.empty();
}

Result<std::vector<InitStatement>> init_statements(const PipelineConfig& pipeline,
                                                   const InitOptions& options) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  const std::vector<QualifiedName>& tables = rule.names();
  if (rule.empty() && !wanted_messages(pipeline.outbox, pipeline.route).any) {
    return fail(ErrorKind::configuration, "no outbox table is configured",
                "set outbox.tables to at least one table, or outbox.messages.prefixes");
  }
  const bool polling = pipeline.source.mode == SourceMode::polling;
  std::vector<InitStatement> statements = name_length_checks(tables);
  if (!options.role.empty() && options.wants("least_privilege_role", true)) {
    statements.push_back(create_role(options.role, !polling));
    if (!options.database.empty()) {
      statements.push_back(grant_connect(options));
    }
  }
  if (options.wants("outbox_table", options.create_tables) || wants_table_helper(options)) {
    OUTRIDER_TRY(add_tables(pipeline, tables, options, statements));
  }
  const bool streams = !polling && !options.helpers_only;
  const bool prepares_tables = !options.helpers_only || (polling && wants_table_helper(options));
  if (prepares_tables && !options.role.empty()) {
    add_relay_grants(pipeline, rule, options, statements);
    if (polling && options.has_slot) {
      statements.push_back(grant_temporary_tables(options.database, options.role));
    }
  }
  const bool functions = options.wants("messages", streams && needs_message_functions(pipeline));
  const bool dead_letters =
      options.wants("dead_letters", streams && keeps_dead_letters_here(pipeline));
  const bool checkpoints = options.wants(
      "checkpoints", uses_checkpoint_table(pipeline) && pipeline.delivery.checkpoint_dsn.empty());
  const bool receipts = options.wants("receipts", options.receipts.registers);
  const bool relays =
      options.wants("relays", !options.helpers_only && !options.has_subscribers &&
                                  (polling || dead_letters || checkpoints || receipts));
  if (functions || dead_letters || checkpoints || receipts || relays) {
    statements.push_back(create_schema("outrider", ""));
    statements.back().is_extra =
        !functions && !dead_letters && !checkpoints && !options.helpers.contains("receipts") &&
        !options.helpers.contains("relays") && pipeline.delivery.receipts != Receipts::on;
  }
  if (functions) statements.push_back(message_functions(options.helpers.contains("messages")));
  if (dead_letters) add_dead_letters(options, statements);
  if (checkpoints) {
    add_checkpoints(options.role, statements);
  }
  add_receipt_statements(pipeline, options, statements);
  if (relays) add_relay_tables(options, statements);
  OUTRIDER_TRY(add_helper_statements(pipeline, rule, options, statements));
  if (options.wants("publication", streams)) {
    statements.push_back(options.all_tables && suits_all_tables(pipeline)
                             ? all_tables_statement(pipeline.source)
                             : create_publication(pipeline.source, rule, options.has_generated));
  }
  if (options.wants("event_trigger", streams && options.event_trigger) && !rule.empty()) {
    const MatchGrant grant{options.role, join(relay_privileges(pipeline, options), ", ")};
    statements.push_back({InitPart::event_trigger,
                          "event trigger that records DDL on the outbox (optional)",
                          do_block(install_event_trigger_body(pipeline.source, rule, grant)),
                          event_trigger_installed_sql(pipeline.source, rule, grant)});
  }
  // With a snapshot the relay makes the slot itself, since the two belong together.
  if (streams && options.create_slot && pipeline.source.snapshot == SnapshotMode::never) {
    statements.push_back(create_slot(pipeline.source, options));
  }
  std::stable_partition(statements.begin(), statements.end(),
                        [](const auto& each) { return !each.alone; });
  return statements;
}

std::string as_comment_text(std::string_view text) {
  return replace_all(replace_all(text, "\n", "\\n"), "\r", "\\r");
}

std::string psql_text(const InitStatement& statement) {
  return "\n-- " + as_comment_text(statement.purpose) + "\n" +
         (statement.index_steps.empty() ? statement.sql + ";\n" : index_psql_text(statement));
}

Result<std::string> init_sql(const PipelineConfig& pipeline, const InitOptions& options,
                             std::string_view notice) {
  OUTRIDER_TRY(std::vector<InitStatement> statements, init_statements(pipeline, options));
  OUTRIDER_TRY(add_setup_guard(pipeline, options, statements));
  std::string script =
      "-- Prepares a database for Outrider. Run it with psql as a superuser, or as the owner of\n"
      "-- the database with CREATEROLE and REPLICATION. Every statement can be run again.\n";
  if (options.helpers_only) {
    script = "-- Installs SQL helpers of Outrider. Run it with psql; it can be run again.\n";
  } else if (pipeline.source.mode == SourceMode::polling) {
    script += "-- The table is polled: no slot is made, and wal_level does not matter.\n";
  } else {
    script += "-- wal_level must be 'logical'; from PostgreSQL 19 on, 'replica' is enough.\n";
  }
  if (!options.helpers_only && !pipeline.dead_letters.dsn.empty() &&
      pipeline.dead_letters.topic.empty()) {
    script +=
        "-- The dead-letter table belongs into the database of dead_letters.dsn: there, run\n"
        "-- outrider init --only dead_letters, or psql -f sql/dead_letters.sql.\n";
  }
  if (!options.helpers_only && keeps_checkpoints_elsewhere(pipeline)) {
    script +=
        "-- The checkpoint table belongs into the database of delivery.checkpoint_dsn: there, run\n"
        "-- outrider init --only checkpoints, or psql -f sql/checkpoints.sql.\n";
  }
  script += notice;
  script += "\\set ON_ERROR_STOP on\n";
  script += join(statements, "", psql_text);
  return script + tenant_migration_text("-- ", pipeline, options);
}

}  // namespace outrider
