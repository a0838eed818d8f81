#include "postgres/schema/init_helpers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/route/default_headers.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/schema/emit_settings.h"
#include "postgres/schema/init_grants.h"

namespace outrider {
namespace {

bool is_installable(std::string_view file) { return file != "queries" && file != "uninstall"; }

bool is_table_file(std::string_view file) { return file.starts_with("outbox_table"); }

/// `object` names what the file makes: a trigger on the outbox, or something in schema outrider.
InitStatement script_statement(std::string_view file, std::string purpose, ScriptSettings variables,
                               const std::string& object) {
  InitStatement statement{
      InitPart::functions, std::move(purpose), script_block_sql(file, variables), {}};
  statement.installed = fmt::format(
      "{view} "
      "UNION ALL {table} "
      "AND c.oid IN (SELECT tgrelid FROM pg_catalog.pg_trigger WHERE tgname = '{name}') "
      "UNION ALL "
      "SELECT 1 "
      "FROM pg_catalog.pg_proc "
      "WHERE proname = '{name}' AND pronamespace = pg_catalog.to_regnamespace('outrider')",
      fmt::arg("view", relation_present("outrider", object)),
      fmt::arg("table", relation_present(variables["schema"], variables["table"])),
      fmt::arg("name", object));
  statement.tables = tables_created_by(sql_file_text(file));
  return statement;
}

ScriptSettings table_variables(const QualifiedName& table) {
  return {{"schema", table.schema}, {"table", table.table}};
}

InitStatement refusals_statement(const PipelineConfig& pipeline,
                                 const std::vector<QualifiedName>& tables,
                                 const InitOptions& options) {
  const auto as_element = [](const QualifiedName& table) {
    return quote_escaping(quote_table_name(table), '"');
  };
  const bool polls = pipeline.source.mode == SourceMode::polling;
  const std::string polled = "{" + (polls ? join(tables, ",", as_element) : "") + "}";
  return script_statement("polling_refusals", "table outrider.polling_refusals",
                          {{"role", options.role}, {"polled", polled}}, "polling_refusals");
}

/// Parses the column names from the CREATE TABLE in an sql/ script, which must list one per line.
std::vector<Column> columns_created_by(std::string_view file) {
  std::string_view text = sql_file_text(file);
  text.remove_prefix(text.find("\nCREATE TABLE"));
  std::vector<Column> columns;
  for (const std::string_view line : split_at(text, '\n')) {
    if (line.starts_with(')')) break;
    if (!line.starts_with("  ")) continue;
    columns.emplace_back().name = line.substr(2, line.find(' ', 2) - 2);
  }
  return columns;
}

Result<InitStatement> emit_statement(const PipelineConfig& pipeline, const TableRule& rule,
                                     const InitOptions& options) {
  const std::vector<QualifiedName>& tables = rule.names();
  if (tables.size() != 1 || rule.has_patterns()) {
    return fail(ErrorKind::configuration,
                "outrider.emit() writes to one table, and the pipeline has " +
                    (rule.has_patterns() ? "a pattern" : std::to_string(tables.size())),
                "install it separately: outrider init --only emit --table NAME");
  }
  const ColumnMapping columns = emit_columns(pipeline.outbox);
  const bool sends_own_headers = leaves_headers_to_default(pipeline.outbox, pipeline.route);
  ScriptSettings variables = table_variables(tables.front());
  variables.insert({{"id", columns.id},
                    {"event_type", columns.event_type},
                    {"aggregate_id", columns.aggregate_id},
                    {"aggregate_type", columns.aggregate_type},
                    {"payload", columns.payload},
                    {"headers", columns.headers},
                    {"own_headers", sends_own_headers ? "on" : "off"},
                    {"redirect", "off"}});
  variables.merge(emit_setting_variables(pipeline, options));
  InitStatement statement = script_statement(
      "emit", "function outrider.emit(), which writes to " + quote_table_name(tables.front()),
      std::move(variables), "emit");
  // A function may be kept only if it has the setting that was asked for.
  if (options.delete_at_once) {
    statement.installed = emit_deletes_sql(*options.delete_at_once);
    return statement;
  }
  // The other overloads only call this one, and outlive it.
  statement.installed =
      "SELECT 1 "
      "FROM pg_catalog.pg_proc "
      "WHERE proname = 'emit' "
      "AND pronamespace = pg_catalog.to_regnamespace('outrider') "
      "AND pg_catalog.oidvectortypes(proargtypes) = "
      "'text, text, jsonb, jsonb, text, uuid'";
  return statement;
}

InitStatement uuidv7_default(const QualifiedName& table, const std::string& id_column) {
  const std::string name = quote_table_name(table);
  const std::string block = fmt::format(
      "BEGIN "
      "IF EXISTS (SELECT FROM pg_catalog.pg_attrdef "
      "JOIN pg_catalog.pg_attribute ON attrelid = adrelid AND attnum = adnum "
      "WHERE adrelid = pg_catalog.to_regclass({table_literal}) "
      "AND attname = {column_literal} "
      "AND pg_catalog.pg_get_expr(adbin, adrelid) = 'gen_random_uuid()') "
      "THEN "
      "ALTER TABLE {table} ALTER COLUMN {column} SET DEFAULT outrider.uuidv7(); "
      "END IF; "
      "END",
      fmt::arg("table_literal", quote_literal(name)),
      fmt::arg("column_literal", quote_literal(id_column)), fmt::arg("table", name),
      fmt::arg("column", quote_identifier(id_column)));
  return {InitPart::table,
          "ids of " + name + " from outrider.uuidv7(), if they are from gen_random_uuid()",
          "DO " + quote_literal(block),
          {}};
}

void add_app_grants(const PipelineConfig& pipeline, const TableRule& rule,
                    const InitOptions& options, std::vector<InitStatement>& statements) {
  const bool emits = options.helpers.contains("emit");
  if (!options.helpers_only || emits || wants_table_helper(options)) {
    add_insert_grants(rule, options, statements);
  }
  if (emits || options.wants("messages", needs_message_functions(pipeline))) {
    statements.push_back({InitPart::app_grant,
                          "the application may call the functions that send events",
                          "GRANT USAGE ON SCHEMA outrider TO " + quote_identifier(options.app_role),
                          fmt::format("SELECT 1 "
                                      "FROM pg_catalog.pg_roles r "
                                      "WHERE rolname = {role} "
                                      "AND pg_catalog.has_schema_privilege("
                                      "r.oid, pg_catalog.to_regnamespace('outrider'), 'USAGE')",
                                      fmt::arg("role", quote_literal(options.app_role)))});
  }
}

}  // namespace

Result<HelperNames> parse_helper_names(const std::vector<std::string>& names) {
  HelperNames helpers;
  for (const std::string& name : names) {
    const SqlFile* file = find_sql_file(trim(name, " "));
    if (file == nullptr) {
      std::string known;
      for (const SqlFile& each : sql_files()) {
        if (is_installable(each.name)) known.append(known.empty() ? "" : ", ").append(each.name);
      }
      return fail(ErrorKind::configuration, "there is no SQL helper \"" + name + "\"",
                  "use one of: " + known);
    }
    if (!is_installable(file->name)) {
      return fail(ErrorKind::configuration, "\"" + name + "\" installs nothing",
                  "print it with: outrider sql " + std::string(file->name));
    }
    helpers.emplace(file->name);
  }
  if (std::ranges::count_if(helpers, is_table_file) > 1) {
    return fail(ErrorKind::configuration, "several layouts of the outbox table are asked for",
                "name one outbox_table helper only");
  }
  return helpers;
}

bool wants_table_helper(const InitOptions& options) {
  return std::ranges::any_of(options.helpers, is_table_file);
}

Result<InitStatement> fixed_layout_statement(std::string_view file, const QualifiedName& table,
                                             const PipelineConfig& pipeline) {
  const std::vector<Column> columns = columns_created_by(file);
  std::string problem;
  if (pipeline.source.mode == SourceMode::polling) {
    problem = "it has no columns for polling";
  } else if (ends_partitions(pipeline)) {
    problem = "it is not partitioned, as cleanup.method needs";
  } else if (pipeline.cleanup.retention_ms > 0 &&
             std::ranges::count(columns, pipeline.cleanup.time_column, &Column::name) == 0) {
    problem = "it lacks cleanup.time_column";
  } else if (pipeline.route.router == RouterKind::debezium) {
    if (auto found = find_router_columns(columns, pipeline.outbox); !found) {
      problem = found.error().message;
    }
  } else if (auto found = find_outbox_layout(columns, pipeline.outbox, pipeline.route); !found) {
    problem = found.error().message;
  }
  if (!problem.empty()) {
    return fail(ErrorKind::configuration,
                "the table of \"" + std::string(file) + "\" does not suit the pipeline: " + problem,
                "leave that helper out, and init creates a table with the configured columns");
  }
  InitStatement statement =
      script_statement(file, "outbox table " + quote_table_name(table) + ", if it is missing",
                       table_variables(table), "");
  statement.tables = tables_created_by(sql_file_text(file), table);
  return statement;
}

InitStatement partitions_statement(const QualifiedName& table, const CleanupConfig& cleanup) {
  ScriptSettings variables = table_variables(table);
  variables["time_column"] = cleanup.time_column;
  InitStatement statement =
      script_statement("outbox_table_partitioned", "daily partitions of " + quote_table_name(table),
                       std::move(variables), "outrider_created_at_is_fixed");
  statement.new_table = table;
  return statement;
}

Result<> add_helper_statements(const PipelineConfig& pipeline, const TableRule& rule,
                               const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::vector<QualifiedName>& tables = rule.names();
  // Install uuidv7.sql before emit.sql, since emit.sql copies the id column's default.
  if (options.helpers.contains("uuidv7")) {
    statements.push_back(script_statement("uuidv7", "function outrider.uuidv7()", {}, "uuidv7"));
    const std::string& id = pipeline.outbox.columns.id;
    for (const QualifiedName& table : tables) {
      statements.push_back(uuidv7_default(table, id.empty() ? "id" : id));
    }
  }
  if (options.helpers.contains("emit")) {
    OUTRIDER_TRY(InitStatement emit, emit_statement(pipeline, rule, options));
    statements.push_back(std::move(emit));
  }
  if (options.helpers.contains("inbox")) {
    ScriptSettings variables;
    if (!options.app_role.empty()) variables["app"] = options.app_role;
    statements.push_back(
        script_statement("inbox", "inbox table outrider.processed_events, and its dead letters",
                         std::move(variables), "processed_events"));
    if (!options.app_role.empty()) statements.back().ungranted_sql = script_block_sql("inbox", {});
    statements.back().additions = relation_present("outrider", "inbox_positions");
  }
  // Pipelines that read the WAL skip outbox_notify and polling_refusals, which serve only polling.
  const bool polls = pipeline.source.mode == SourceMode::polling || options.helpers_only;
  if (polls && options.helpers.contains("outbox_notify")) {
    std::vector<QualifiedName> polled = tables;
    polled.insert(polled.end(), options.polled_matches.begin(), options.polled_matches.end());
    for (const QualifiedName& table : polled) {
      statements.push_back(script_statement(
          "outbox_notify", "trigger on " + quote_table_name(table) + " that wakes the relay",
          table_variables(table), "outrider_wake"));
    }
  }
  if (polls && options.helpers.contains("polling_refusals")) {
    statements.push_back(refusals_statement(pipeline, tables, options));
  }
  if (!options.app_role.empty()) add_app_grants(pipeline, rule, options, statements);
  return {};
}

}  // namespace outrider
