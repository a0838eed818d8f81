#include <CLI/CLI.hpp>

#include "commands/init/init_command.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {
namespace {

void add_init_row_flags(CLI::App& init, InitFlags& flags) {
  init.add_option("--payload-type", flags.payload_type,
                  "the payload column of a new outbox (default: jsonb); bytea suits protobuf")
      ->check(CLI::IsMember({"jsonb", "json", "text", "bytea"}));
  init.add_flag("--delete-at-once", flags.delete_at_once,
                "with emit: delete each row in its own transaction; a lost slot then loses events")
      ->excludes("--only");
  init.add_flag("--keep-rows", flags.keep_rows, "with emit: undo --delete-at-once")
      ->excludes("--delete-at-once");
}

}  // namespace

void add_init(CLI::App& app, CommandLine& line) {
  CLI::App* init =
      app.add_subcommand("init", "prepare a database for the relay, or show what that takes");
  auto& flags = line.add_own_flags<InitFlags>();
  add_config_flags(*init, line.flags);
  add_connector_flags(*init, line.flags);
  init->add_option("--dsn", flags.dsn,
                   "an administrator's connection string (default: source.dsn)");
  init->add_option("--pipeline", flags.pipeline, "only this pipeline (default: all)");
  init->add_option("--role", flags.role, "role to create for the relay; '' creates none")
      ->capture_default_str();
  init->add_option("--slot", flags.slot, "slot name (default: source.slot)");
  init->add_option("--publication", flags.publication,
                   "publication name (default: source.publication)");
  init->add_option("--table", flags.tables,
                   "outbox table or pattern, overriding outbox.tables (may be repeated)");
  init->add_flag("--apply", flags.apply, "do it; otherwise only show the plan");
  init->add_flag("--sql", flags.prints_sql,
                 "print the whole SQL for psql (the default if the output is no terminal)")
      ->excludes("--apply");
  init->add_flag("--failover", flags.failover,
                 "create a failover slot (PostgreSQL 17 and later), as source.failover_slot does");
  init->add_flag("--no-failover", flags.no_failover, "create an ordinary slot on any server")
      ->excludes("--failover");
  init->add_flag("--no-event-trigger", flags.no_event_trigger,
                 "leave out the event trigger that records DDL on the outbox");
  init->add_flag("--all-tables", flags.all_tables,
                 "for a table pattern: publish the inserts of all tables, so that no migration "
                 "waits for the publication (needs a superuser; bulk jobs then delay events)");
  init->add_option("--with", flags.with, "also install these SQL helpers, such as emit,uuidv7")
      ->delimiter(',');
  init->add_option("--only", flags.only, "install these SQL helpers and nothing else")
      ->delimiter(',')
      ->excludes("--with");
  init->add_option("--app-role", flags.app_role,
                   "the application's role, which may then write the outbox and use the helpers");
  init->add_flag("--minimal-grants", flags.minimal_grants,
                 "grant SELECT on the outbox only if the running relay needs it; INSERT ... "
                 "RETURNING, verify and republish fail without it");
  add_init_row_flags(*init, flags);
  init->add_option("--write-config", flags.write_config,
                   "write a starter configuration to this new file (see --bootstrap-servers)")
      ->excludes("--config", "--debezium", "--only");
  init->add_flag("--migration", flags.migration,
                 "print plain SQL that installs or upgrades the schema, for a migration tool")
      ->excludes("--apply", "--sql", "--write-config");
  line.add_example(*init, "Show the plan, and change nothing.",
                   "init --dsn 'host=db.internal dbname=shop user=postgres'");
  line.add_example(
      *init, "Prepare the database, install outrider.emit(), and write a configuration file.",
      "init --dsn 'host=db.internal dbname=shop user=postgres' --with emit --apply \\\n"
      "--write-config outrider.yaml --bootstrap-servers kafka.internal:9092");
  init->footer(
      "The configuration file is optional, and may be incomplete. One pipeline is prepared in the\n"
      "database of --dsn, and each of several in that of its source.dsn.\n"
      "outrider sql lists the helpers, such as emit (a function that writes events) and inbox\n"
      "(a table with which consumers skip duplicates). See "
      "docs/manual/writing-and-consuming.md.\n");
  init->callback([&line, &flags, init] {
    flags.names_role = init->count("--role") > 0;
    line.flags.connector.tables = flags.tables;
    line.flags.connector.needs_kafka = false;
    line.flags.connector.makes_tables = true;
    flags.bootstrap_servers = line.flags.connector.bootstrap_servers;
    flags.given = given_flags_of(line.flags);
    line.code = reported(init_command(request_of(line.flags), flags));
  });
}

}  // namespace outrider
