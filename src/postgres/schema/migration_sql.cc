#include "postgres/schema/migration_sql.h"

#include <fmt/format.h>

#include <set>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/script_block.h"
#include "postgres/schema/sealed_text.h"

namespace outrider {
namespace {

constexpr char kMigrationHeading[] =
    R"(-- Installs or upgrades Outrider's objects. It is one statement for the database's owner,
-- and can be run again. See docs/guides/migration-tools.md.
--
-- Second step, in each environment, BEFORE the application writes its first event:
--     outrider init --apply --dsn ADMINISTRATOR   (with the same configuration and flags)
-- That adds what the pipeline still needs: the relay's role and grants, the event trigger, the
-- slot and its receipts, and indexes on a table that has rows.
--
-- The steps stand behind a margin, so that indenting changes nothing. What a driver may take for a
-- parameter is written as a byte in octal: #045 is a percent sign, and #077 a question mark.
)";

// The steps are compiled only after the settings are pinned. The tool's transaction goes on after
// the block, so the settings are put back. An error is raised anew, because its context would quote
// all the steps.
constexpr char kMigrationBlock[] = R"(
DECLARE
  pinned CONSTANT pg_catalog.json := '{{
    "search_path": "pg_catalog, pg_temp", "standard_conforming_strings": "on",
    "quote_all_identifiers": "off", "array_nulls": "on", "transform_null_equals": "off",
    "datestyle": "ISO, MDY", "intervalstyle": "postgres", "timezone": "UTC",
    "bytea_output": "hex", "extra_float_digits": "3", "check_function_bodies": "on",
    "plpgsql.extra_errors": "none", "plpgsql.extra_warnings": "none", "jit": "off",
    "client_min_messages": "warning"}}';
  former CONSTANT pg_catalog.json := (
    SELECT pg_catalog.json_object_agg(key, pg_catalog.current_setting(key))
    FROM pg_catalog.json_each_text(pinned));
  error_detail pg_catalog.text;
  error_hint pg_catalog.text;
  error_context pg_catalog.text;
BEGIN
  PERFORM pg_catalog.set_config(key, value, true) FROM pg_catalog.json_each_text(pinned);
  EXECUTE 'DO ' || quote_literal({steps});
  PERFORM set_config(key, value, true) FROM json_each_text(former);
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS error_detail = PG_EXCEPTION_DETAIL, error_hint = PG_EXCEPTION_HINT,
    error_context = PG_EXCEPTION_CONTEXT;
  RAISE USING ERRCODE = SQLSTATE, MESSAGE = SQLERRM,
    DETAIL = coalesce(nullif(error_detail, ''), split_part(error_context, chr(10), 1)),
    HINT = coalesce(nullif(error_hint, ''), 'Nothing was changed, so this can be run again.');
END
)";

constexpr char kMigrationSteps[] = R"(
DECLARE
  former_tables CONSTANT oid[] := ARRAY(SELECT oid FROM pg_class WHERE relkind IN ('r', 'p'));
  -- What an administrator has installed is upgraded in the second step.
  installed_by_other CONSTANT boolean := EXISTS (
    SELECT FROM pg_namespace n LEFT JOIN pg_class ON relnamespace = n.oid
    WHERE nspname = 'outrider'
      AND NOT (pg_has_role(nspowner, 'USAGE') AND pg_has_role(relowner, 'USAGE')));
BEGIN
{}
END
)";

constexpr char kLeaveIfRefused[] = R"(BEGIN
{}EXCEPTION WHEN insufficient_privilege OR undefined_table THEN
  IF NOT ({}) THEN RAISE; END IF;
  RAISE WARNING 'outrider: left for outrider init --apply: % (%)', {}, SQLERRM;
END;
)";

bool belongs_in_migration(InitPart part) {
  switch (part) {
    case InitPart::role:
    case InitPart::ownership:
    case InitPart::registration:
    case InitPart::all_tables:
    case InitPart::event_trigger:
    case InitPart::slot:
      return false;
    case InitPart::grant:
    case InitPart::app_grant:
    case InitPart::schema:
    case InitPart::table:
    case InitPart::index:
    case InitPart::functions:
    case InitPart::dead_letters:
    case InitPart::publication:
      break;
  }
  return true;
}

std::string only_if(const std::string& condition, const std::string& body) {
  return fmt::format("IF {} THEN\n{}END IF;\n", condition, body);
}

std::string role_exists_sql(const std::string& role) {
  return fmt::format("EXISTS (SELECT FROM pg_roles WHERE rolname = {})", quote_literal(role));
}

std::string migration_step(const InitStatement& statement, const InitOptions& options) {
  const InitPart part = statement.part;
  std::string body = statement.sql + ";\n";
  if (!statement.ungranted_sql.empty()) {
    body = only_if(role_exists_sql(options.app_role),
                   body + "ELSE\n" + statement.ungranted_sql + ";\n");
  }
  if (!statement.present.empty()) body = only_if("NOT EXISTS (" + statement.present + ")", body);
  if (part == InitPart::grant) body = only_if(role_exists_sql(options.role), body);
  if (part == InitPart::app_grant) body = only_if(role_exists_sql(options.app_role), body);
  if (statement.new_table) {
    body = only_if(fmt::format("to_regclass({})::oid <> ALL (former_tables)",
                               quote_literal(quote_table_name(*statement.new_table))),
                   body);
  }
  // An unpublished table would hide its rows, so that refusal always fails the migration.
  if (part != InitPart::publication) {
    const std::string exists =
        statement.installed.empty() ? "" : " OR EXISTS (" + statement.installed + ")";
    body = fmt::format(kLeaveIfRefused, body, "installed_by_other" + exists,
                       quote_literal(statement.purpose));
  }
  return fmt::format("\n-- {}\n{}", as_comment_text(statement.purpose), body);
}

}  // namespace

Result<std::string> migration_sql(const std::vector<InitStatement>& statements,
                                  const InitOptions& options) {
  std::string steps;
  std::set<std::string> seen;  // Pipelines share most objects.
  for (const InitStatement& statement : statements) {
    if (!belongs_in_migration(statement.part)) continue;
    const std::string step = migration_step(statement, options);
    if (seen.insert(step).second) steps += step;
  }
  if (steps.empty()) {
    return fail(ErrorKind::configuration, "nothing of this can be installed by a migration",
                "leave out --migration, and run init as an administrator");
  }
  const std::string block = fmt::format(
      kMigrationBlock, fmt::arg("steps", sealed_text_sql(fmt::format(kMigrationSteps, steps))));
  return fmt::format("{}DO {};\n", kMigrationHeading, dollar_quoted("migration", block));
}

}  // namespace outrider
