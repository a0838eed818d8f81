// main: the command line. Each command is a few lines here and a room elsewhere.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <sys/prctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "base/aws/credentials.h"
#include "base/crash/crash_report.h"
#include "base/exit_code.h"
#include "base/loop/detached.h"
#include "base/text.h"
#include "base/version.h"
#include "commands/adopt/adopt_command.h"
#include "commands/change_over/change_over.h"
#include "commands/check_config/check_config.h"
#include "commands/cleanup/cleanup_command.h"
#include "commands/cli/arguments.h"
#include "commands/cli/command_tree.h"
#include "commands/cli/completion_script.h"
#include "commands/cli/library_defaults.h"
#include "commands/cli/library_versions.h"
#include "commands/cli/likely_mistake.h"
#include "commands/cli/man_page.h"
#include "commands/cli/word_order.h"
#include "commands/control/control_command.h"
#include "commands/demo/demo.h"
#include "commands/doctor/doctor_command.h"
#include "commands/forget_position/forget_command.h"
#include "commands/import_debezium/import_command.h"
#include "commands/init/init_command.h"
#include "commands/repair/repair_command.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/flags/command_flags.h"
#include "commands/shared/relay/control_client.h"
#include "commands/shared/terminal/report_error.h"
#include "commands/sql/sql_command.h"
#include "commands/take_over/take_over_command.h"
#include "commands/teardown/teardown_command.h"
#include "commands/trace/tail_command.h"
#include "commands/trace/trace_command.h"
#include "commands/verify/command.h"
#include "config/docs.h"
#include "config/load.h"
#include "service/daemon/application.h"
#include "service/metrics/metrics_docs.h"
#include "service/pipeline/pipeline_sink.h"

namespace outrider {
namespace {

constexpr char kDocumentation[] = "Documentation";

/// What run_command() loads from, with a connector's tables looked up anew.
RenewedLoad renewed_load(ConfigFlags flags) {
  RenewedLoad renewed{request_of(flags)};
  if (flags.source) {
    flags.source->do_without_dead_letter_table(renewed.load);
    flags.source->copy_to(renewed.load);
    renewed.warnings = flags.source->warnings();
  }
  return renewed;
}

int run_command(ConfigFlags& flags, RunRequest request, const UntilFlags& until) {
  if (until.lsn.empty() && until.time.empty() && !until.idle_seconds) {
    request.renew = [flags] { return renewed_load(flags); };
  }
  request.load = request_of(flags);
  if (auto parsed = parse_until(until)) {
    request.until = *parsed;
  } else {
    (void)report_error(parsed.error());
    return kExitUsage;
  }
  if (flags.source) flags.source->do_without_dead_letter_table(request.load);
  auto loaded = load_config(request.load);
  if (!loaded) {
    return report_error(loaded.error());
  }
  if (request.until.bound.lsn && loaded->config.pipelines.size() > 1) {
    std::fputs(
        "outrider: --until-lsn is a position of one server; the file has several pipelines\n",
        stderr);
    return kExitUsage;
  }
  Log log(loaded->config.log);
  if (flags.source) {
    flags.source->log_keys(log);
    flags.source->copy_to(request.load);
  }
  SystemClock clock;
  auto app = Application::create(loaded->config, request, log, clock);
  if (!app) {
    return report_error(app.error());
  }
  const int code = (*app)->run();
  // The sockets close with the process; tearing down a producer whose broker is gone could block.
  std::fflush(nullptr);
  std::_Exit(code);
}

std::string exit_codes_text() {
  std::string text = "Exit codes:\n";
  for (const ExitCodeHelp& each : kExitCodes) {
    text += "  " + padded(std::to_string(each.code), 5) + each.meaning + "\n";
  }
  text += "outrider demo exits with 1 if one of its checks fails, and with 130 if interrupted.\n";
  return text;
}

/// Everything the commands write their flags to; outlives the parsing.
struct CommandLine {
  ConfigFlags flags;
  RunRequest request;
  UntilFlags until;
  bool print = false;
  bool connect = false;
  InitFlags init;
  std::string sql_file;
  AdoptFlags adopt;
  RepairFlags repair;
  ForgetFlags forget;
  std::string cleanup_pipeline;
  ChangeOverFlags change_over;
  TakeOverFlags take_over;
  DoctorFlags doctor;
  verify::Options verify;
  trace::TraceFlags trace;
  trace::TailFlags tail;
  TeardownFlags teardown;
  CommandFlags control;
  DemoFlags demo;
  int code = kExitOk;
};

/// The flags of a command that reads a configuration file, or a connector's file in its place.
void add_source_flags(CLI::App& command, ConfigFlags& flags) {
  add_config_flags(command, flags);
  add_connector_flags(command, flags);
  add_connector_tables(command, flags.connector);
}

void add_run(CLI::App& app, CommandLine& line) {
  CLI::App* run = app.add_subcommand("run", "relay events until stopped; SIGTERM stops it cleanly");
  add_source_flags(*run, line.flags);
  run->add_flag("--dry-run", line.request.dry_run,
                "print records as JSON lines until interrupted; reads a temporary copy of the "
                "slot, and does not touch the broker");
  run->add_option("--until-lsn", line.until.lsn,
                  "publish what was committed before this WAL position, then stop");
  run->add_option(
      "--until,--until-time", line.until.time,
      "publish what was committed before this time, such as 2026-02-03T04:05:06Z, then stop");
  as_duration(run->add_option("--until-idle", line.until.idle_seconds))
      ->description("stop when everything is published and no event has come for this long")
      ->expected(0, 1)
      ->default_str("10")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{86'400}));
  run->footer([] {
    return exit_codes_text() + "\nTo list the options of the file and of --set: outrider options\n";
  });
  run->callback([&line] { line.code = run_command(line.flags, line.request, line.until); });
}

void add_check_config(CLI::App& app, CommandLine& line) {
  CLI::App* check = app.add_subcommand(
      "check-config",
      "check the configuration; connects to the database only with --connect or --debezium");
  add_source_flags(*check, line.flags);
  check->add_flag("--print", line.print, "show the effective values and where each came from");
  check->add_flag("--connect", line.connect, "also check the database, logging in with source.dsn");
  check->footer(
      "A secret whose variable or file is missing is only a warning here, so that you can check\n"
      "on another machine. It is an error for outrider run.\n");
  check->callback([&line] {
    LoadRequest request = request_of(line.flags);  // Makes the source.
    if (line.flags.source && !line.print) line.flags.source->do_without_dead_letter_table(request);
    line.code =
        check_config_command(request, line.print, line.connect || line.flags.source.has_value());
    if (line.flags.source && !line.print) {
      line.flags.source->print_keys();
    }
  });
}

void add_import(CLI::App& app, CommandLine& line) {
  CLI::App* command = app.add_subcommand(
      "import-debezium", "convert a Debezium connector file to an Outrider configuration");
  ConnectorFlags& flags = line.flags.connector;
  command->add_option("FILE", flags.path, "the connector's file: JSON, properties or YAML")
      ->required()
      ->expected(1);
  add_connector_details(*command, flags);
  add_connector_tables(*command, flags);
  command->footer(
      "Prints YAML. Passwords are replaced by environment variables, which you must set.\n"
      "To see how each key is handled: outrider check-config --debezium FILE\n");
  command->callback([&line] { line.code = import_command(line.flags.connector); });
}

void add_init_row_flags(CLI::App& init, InitFlags& flags) {
  init.add_option("--payload-type", flags.payload_type,
                  "the payload column of a new outbox (default: jsonb); bytea suits protobuf")
      ->check(CLI::IsMember({"jsonb", "json", "text", "bytea"}))
      ->excludes("--upgrade");
  init.add_flag("--delete-at-once", flags.delete_at_once,
                "with emit: delete each row in its own transaction; a lost slot then loses events")
      ->excludes("--upgrade", "--only");
  init.add_flag("--keep-rows", flags.keep_rows, "with emit: undo --delete-at-once")
      ->excludes("--upgrade", "--delete-at-once");
}

void add_init(CLI::App& app, CommandLine& line) {
  CLI::App* init =
      app.add_subcommand("init", "print or apply the SQL that prepares a database for the relay");
  InitFlags& flags = line.init;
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
  init->add_flag("--apply", flags.apply, "run the statements instead of printing them");
  init->add_flag("--failover", flags.failover,
                 "create a failover slot (PostgreSQL 17 and later), as source.failover_slot does");
  init->add_flag("--no-failover", flags.no_failover, "create an ordinary slot on any server")
      ->excludes("--failover");
  init->add_flag("--no-event-trigger", flags.no_event_trigger,
                 "leave out the event trigger that records DDL on the outbox");
  init->add_flag("--upgrade", flags.upgrade, "only upgrade Outrider's own schema to this release");
  init->add_flag("--all-tables", flags.all_tables,
                 "for a table pattern: publish the inserts of all tables, so that no migration "
                 "waits for the publication (needs a superuser; bulk jobs then delay events)")
      ->excludes("--upgrade");
  init->add_option("--with", flags.with, "also install these SQL helpers, such as emit,uuidv7")
      ->delimiter(',')
      ->excludes("--upgrade");
  init->add_option("--only", flags.only, "install these SQL helpers and nothing else")
      ->delimiter(',')
      ->excludes("--with", "--upgrade");
  init->add_option("--app-role", flags.app_role,
                   "the application's role, which may then write the outbox and use the helpers")
      ->excludes("--upgrade");
  init->add_flag("--minimal-grants", flags.minimal_grants,
                 "grant SELECT on the outbox only if the running relay needs it; INSERT ... "
                 "RETURNING, verify and republish fail without it");
  add_init_row_flags(*init, flags);
  init->add_option("--write-config", flags.write_config,
                   "write a starter configuration to this new file (see --bootstrap-servers)")
      ->excludes("--config", "--debezium", "--only", "--upgrade");
  init->add_flag("--migration", flags.migration,
                 "print plain SQL that installs or upgrades the schema, for a migration tool")
      ->excludes("--apply", "--upgrade", "--write-config");
  init->footer(
      "The configuration file is optional, and may be incomplete. One pipeline is prepared in the\n"
      "database of --dsn, and each of several in that of its source.dsn.\n"
      "outrider sql lists the helpers, such as emit (a function that writes events) and inbox\n"
      "(a table with which consumers skip duplicates). See docs/guides/applications.md.\n");
  init->callback([&line, init] {
    line.init.names_role = init->count("--role") > 0;
    line.flags.connector.tables = line.init.tables;
    line.flags.connector.needs_kafka = false;
    line.flags.connector.makes_tables = true;
    line.init.bootstrap_servers = line.flags.connector.bootstrap_servers;
    line.code = reported(init_command(request_of(line.flags), line.init));
  });
}

void add_sql(CLI::App& app, CommandLine& line) {
  CLI::App* sql = app.add_subcommand("sql", "list the SQL helpers, or print one as a psql script");
  sql->add_option("NAME", line.sql_file, "the helper to print, such as emit or uninstall");
  sql->footer("outrider init installs them, with --with NAME or --only NAME.\n");
  sql->callback([&line] { line.code = reported(sql_command(line.sql_file)); });
}

void add_doctor(CLI::App& app, CommandLine& line) {
  CLI::App* doctor = app.add_subcommand(
      "doctor", "check server, slot, tables, brokers and topics, and suggest fixes");
  DoctorFlags& flags = line.doctor;
  add_source_flags(*doctor, line.flags);
  doctor->add_option("--pipeline", flags.pipeline, "only this pipeline (default: all)");
  doctor->add_option("--topic", flags.topics, "also check this topic (may be repeated)");
  doctor->add_flag("--json", flags.json, "print one JSON object per pipeline");
  doctor->add_flag("--list", flags.list, "list the checks without running them");
  doctor->add_flag("--all", flags.all, "also print the checks that found nothing wrong");
  doctor->add_flag("--test-event", flags.test_event,
                   "post one signed test event to the webhook, and show its answer");
  doctor->footer(
      "Changes nothing on any server, and sends an event only with --test-event.\n"
      "Exit code 0: nothing failed (there may be warnings). 1: a check failed; each says what to\n"
      "run. 78: the configuration cannot be read at all.\n");
  doctor->callback([&line] { line.code = doctor_command(request_of(line.flags), line.doctor); });
}

void add_verify(CLI::App& app, CommandLine& line) {
  CLI::App* check = app.add_subcommand(
      "verify", "compare the outbox rows with Kafka or the receipts; republish what is missing");
  verify::Options& flags = line.verify;
  add_source_flags(*check, line.flags);
  check->add_option("--pipeline", flags.pipeline, "only this pipeline (default: all)");
  add_time_range(*check, "only rows inserted", flags.since, flags.until);
  check->add_option("--time-column", flags.time_column,
                    "column with the time of insertion (default: cleanup.time_column)");
  check->add_flag("--receipts", flags.receipts,
                  "compare with the receipts and do not read Kafka, as for every other sink");
  check->add_flag("--json", flags.json, "print JSON lines instead of text");
  check->add_flag("--quiet", flags.quiet, "do not show progress");
  as_duration(check->add_option("--wait", flags.wait_seconds))
      ->description("how long to wait for the relay to catch up, and for open Kafka transactions")
      ->capture_default_str()
      ->check(CLI::Range(0, 86'400));
  as_duration(check->add_option("--timeout", flags.timeout_seconds))
      ->description("give up after this long without progress from Kafka")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  check->add_option("--spill-dir", flags.spill_directory)
      ->description("directory for temporary files (default: TMPDIR, or /var/tmp)")
      ->check(CLI::ExistingDirectory);
  check->add_flag("--republish-missing", flags.republish_missing,
                  "send the missing events again; this breaks key order");
  check->add_flag("--include-undecidable", flags.include_undecidable)
      ->description("also send events that Kafka may have had and deleted (undecidable)");
  check->add_flag("--allow-compacted", flags.allow_compacted)
      ->description("also send to compacted topics, where an old event replaces a newer value");
  check->footer(
      "Runs beside a live relay or without one. Exit code 0: every row is delivered. 1: some are\n"
      "missing, differ, or are duplicates under exactly once. 2: none of that, but some are not\n"
      "yet relayed, dead-lettered or undecidable. See docs/operations/verify.md.\n");
  check->callback([&line] { line.code = verify::run_verify(request_of(line.flags), line.verify); });
}

void add_repair(CLI::App& app, CommandLine& line) {
  CLI::App* repair =
      app.add_subcommand("repair", "send the rows that a lost slot or a gap has left unsent");
  RepairFlags& flags = line.repair;
  add_source_flags(*repair, line.flags);
  repair->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  repair->add_option("--socket", flags.socket, "the relay's socket (default: control.socket)");
  repair->add_flag("--apply", flags.apply, "do it; otherwise only show the plan");
  repair->add_option("--allow", flags.allow, "your answer, if it asks: repeats, or late rows")
      ->check(CLI::IsMember({"repeats", "late"}));
  repair->add_flag("--resume", flags.resume, "end a kept pause, if no relay runs that could");
  as_duration(repair->add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long without progress")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  repair->footer(
      "The relay may run or be stopped. The command gives no event up, and can be repeated.\n"
      "Exit code 0: nothing is left to do. 2: the plan needs --apply. 3: it names a decision\n"
      "that is yours. See docs/operations/lost-slot.md.\n");
  repair->callback([&line] {
    const Result<ExitCode> code =
        repair_command(request_of(line.flags), given_flags_of(line.flags), line.repair);
    line.code = code ? static_cast<int>(*code) : static_cast<int>(report_error(code.error()));
  });
}

void add_teardown(CLI::App& app, CommandLine& line) {
  CLI::App* teardown = app.add_subcommand(
      "teardown", "drop the slot and the publication of a stopped relay, after confirmation");
  TeardownFlags& flags = line.teardown;
  add_source_flags(*teardown, line.flags);
  teardown->get_option("--table")->needs("--debezium");
  teardown->add_option("--dsn", flags.dsn,
                       "an administrator's connection string (default: source.dsn)");
  teardown->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  teardown->add_option("--slot", flags.slot, "slot name (default: source.slot)");
  teardown->add_option("--publication", flags.publication,
                       "publication name (default: source.publication)");
  teardown->add_flag("--tables", flags.tables,
                     "also drop the outbox tables, and the dead-letter table if it is empty");
  teardown->add_flag("--yes", flags.yes, "do not ask for confirmation");
  teardown->add_flag("--accept-loss", flags.accept_loss,
                     "give up the unsent rows that a lost slot has skipped");
  teardown->footer(
      "Run this when you stop using Outrider: an unused slot retains WAL until the disk is full.\n"
      "Events that have not been published when the slot is dropped will not be published.\n");
  teardown->callback([&line] {
    line.flags.connector.needs_kafka = false;
    line.code = reported(teardown_command(request_of(line.flags), line.teardown));
  });
}

void add_adopt(CLI::App& app, CommandLine& line) {
  CLI::App* adopt = app.add_subcommand(
      "adopt", "move a pipeline to the server that has replaced its own, as after pg_upgrade");
  add_source_flags(*adopt, line.flags);
  adopt->add_option("--pipeline", line.adopt.pipeline, "the pipeline, if the file has several");
  adopt->add_option("--dsn", line.adopt.dsn,
                    "an administrator's connection, to advance sequences (default: source.dsn)");
  adopt->add_option("--since", line.adopt.since,
                    "if the receipts did not come along: send the rows from this time on");
  adopt->add_flag("--apply", line.adopt.apply, "do it; otherwise only show what was found");
  adopt->add_flag("--force", line.adopt.force,
                  "accept the warnings, and that a relay of the former server may still run");
  adopt->footer(
      "Point source.dsn at the new server first. Writers may go on. Never adopt a clone while\n"
      "its original is in use: both would publish to the same topics.\n");
  adopt->callback([&line] {
    line.code =
        reported(adopt_command(request_of(line.flags), given_flags_of(line.flags), line.adopt));
  });
}

void add_forget(CLI::App& app, CommandLine& line) {
  CLI::App* forget = app.add_subcommand(
      "forget-position", "delete the stored checkpoint, to start afresh (see also adopt)");
  add_source_flags(*forget, line.flags);
  forget->add_option("--pipeline", line.forget.pipeline, "the pipeline, if the file has several");
  forget->add_option("--database", line.forget.database,
                     "database name (default: from source.dsn)");
  forget->add_flag("--force", line.forget.force,
                   "delete it even if a relay of another server may still use it");
  forget->add_flag("--accept-loss", line.forget.accept_loss,
                   "give up open gaps, and the unsent rows that the slot has skipped");
  forget->footer(
      "Stop the relay first. Its next start accepts the slot's position unchecked, and cannot\n"
      "detect missed events without receipts, so do this only if you know why slot and\n"
      "checkpoint differ. Open gaps stay open.\n");
  forget->callback(
      [&line] { line.code = reported(forget_command(request_of(line.flags), line.forget)); });
}

void add_cleanup(CLI::App& app, CommandLine& line) {
  CLI::App* cleanup = app.add_subcommand(
      "cleanup", "show which rows and partitions cleanup.retention_ms would remove");
  add_source_flags(*cleanup, line.flags);
  cleanup->add_option("--pipeline", line.cleanup_pipeline, "the pipeline, if the file has several");
  cleanup->add_flag("--dry-run")
      ->description("only report; rows are removed by the running relay")
      ->required();
  cleanup->callback([&line] {
    line.code = reported(cleanup_command(request_of(line.flags), line.cleanup_pipeline));
  });
}

void add_change_over(CLI::App& app, CommandLine& line) {
  CLI::App* change = app.add_subcommand(
      "change-over", "switch from polling the outbox table to reading the WAL, or back");
  add_config_flags(*change, line.flags);
  change->add_option("--to", line.change_over.to, "wal or polling")
      ->required()
      ->check(CLI::IsMember({"wal", "polling"}));
  change->add_option("--pipeline", line.change_over.pipeline,
                     "the pipeline, if the file has several");
  change->add_flag(
      "--gap-is-filled", line.change_over.gap_is_filled,
      "with --to polling: mark rows as processed even if they are not known to be published");
  change
      ->add_flag("--poll-unknown", line.change_over.poll_unknown,
                 "with --to polling: publish all such rows by polling, which may repeat events")
      ->excludes("--gap-is-filled");
  change->footer(
      "Polling relays may keep running. Stop relays that read the WAL before --to polling.\n");
  change->callback([&line] {
    const auto code = change_over_command(request_of(line.flags), line.change_over);
    line.code = code ? *code : report_error(code.error());
    std::_Exit(line.code);  // As run_command() does, and for its reason.
  });
}

void add_take_over(CLI::App& app, CommandLine& line) {
  CLI::App* take = app.add_subcommand(
      "take-over", "take over a Debezium connector's slot without losing events");
  TakeOverFlags& flags = line.take_over;
  add_source_flags(*take, line.flags);
  take->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  take->add_flag("--apply", flags.apply,
                 "carry out the steps; you are told when to stop the connector");
  take->add_flag("--prepare", flags.prepare,
                 "carry out only the steps before stopping the connector")
      ->excludes("--apply");
  take->add_option(
      "--dsn", flags.dsn,
      "connection string of a role that may create the publication (default: source.dsn)");
  take->add_option("--new-slot", flags.new_slot,
                   "copy the slot to this name, and keep the old one");
  take->add_option("--ignore-check", flags.ignored_checks,
                   "continue even if the doctor check with this number fails (may be repeated)");
  as_duration(take->add_option("--lock-timeout", flags.lock_timeout_ms),
              std::chrono::milliseconds(1))
      ->description("how long locking the outbox may block its writers (a bare number is in ms)")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{30'000}));
  as_duration(take->add_option("--settle", flags.settle_seconds))
      ->description("how long the slot must be unused for the connector to count as stopped")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{86'400}));
  as_duration(take->add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long (0: no limit)")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{604'800}));
  take->footer(
      "Begin while the connector runs. Without --apply or --prepare nothing is changed. If it is\n"
      "interrupted, run it again. See docs/guides/migrating.md.\n");
  take->callback([&line] {
    LoadRequest request = request_of(line.flags);  // Makes the source.
    std::optional<ConnectorSource>& source = line.flags.source;
    if (source) source->do_without_dead_letter_table(request);
    line.code = reported(take_over_command(request, source ? &*source : nullptr, line.take_over));
  });
}

constexpr char kRunning[] = "Commands for a running relay";

CLI::App* add_control(CLI::App& parent, CommandLine& line, const char* name, const char* help,
                      const std::string& command) {
  CLI::App* added = parent.add_subcommand(name, help);
  add_config_flags(*added, line.flags);
  add_connector_flags(*added, line.flags);
  CommandFlags& flags = line.control;
  added->add_option("--socket", flags.socket,
                    "the relay's control socket (default: control.socket of the configuration)");
  added->add_option("--pipeline", flags.pipeline, "the pipeline, if the relay has several");
  added->add_flag("--json", flags.json, "print JSON lines instead of text");
  added->callback([&line, command] {
    line.control.command = command;
    line.code = control_command(request_of(line.flags), line.control);
  });
  return added;
}

void add_timeout(CLI::App& command, CommandFlags& flags) {
  as_duration(command.add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long without progress (0: no limit)")
      ->capture_default_str()
      ->check(CLI::Range(0, 604'800));
}

void add_numbers_and_ids(CLI::App& command, LetterFlags& flags) {
  command.add_option("NUMBER,--number", flags.numbers, "dead-letter numbers, as list shows them");
  command.add_option("--id,--ids", flags.ids, "only these event ids");
}

void add_filters(CLI::App& command, CommandFlags& all) {
  LetterFlags& flags = all.letters;
  add_numbers_and_ids(command, flags);
  command.add_option("--reason", flags.reason, "only this reason: " + letter_reasons());
  command.add_option("--type", flags.type, "only this event type");
  command.add_option("--for-topic", flags.for_topic, "only those that were meant for this topic");
  command.add_option("--aggregate-id", flags.aggregate_id, "only this aggregate");
  command.add_option("--key", flags.key, "only this parked key");
  add_time_range(command, "only those that last failed", all.since, all.until);
  command.add_option("--older-than", flags.older_than, "like --until with an age, such as 7d")
      ->type_name("DURATION");
}

void add_dead_letters(CLI::App& app, CommandLine& line) {
  CLI::App* group = app.add_subcommand(
      "dead-letters", "list, retry or discard the events that could not be published");
  group->group(kRunning);
  group->require_subcommand(1);
  LetterFlags& flags = line.control.letters;
  const auto add = [&](const char* name, const char* help) {
    CLI::App* added = add_control(*group, line, name, help, std::string("dead-letters.") + name);
    add_timeout(*added, line.control);
    return added;
  };
  add_filters(*add("list", "list dead letters, without their payloads"), line.control);
  CLI::App* show = add("show", "show a dead letter with its headers and payload");
  add_numbers_and_ids(*show, flags);
  show->add_flag("--full", flags.full, "do not shorten long values (--json never does)");
  // --set takes all the words after it, so in "show --set a=b 2" it has taken the number.
  show->parse_complete_callback([&flags, &sets = line.flags.sets] {
    if (sets.size() > 1 && sets.back().find('=') == std::string::npos) {
      flags.numbers.push_back(sets.back());
      sets.pop_back();
    }
  });
  CLI::App* retry = add("retry", "send dead letters again, oldest first");
  CLI::App* discard = add("discard", "delete dead letters permanently, without sending them");
  for (CLI::App* command : {retry, discard}) {
    add_filters(*command, line.control);
    command->add_flag("--all", flags.all, "all dead letters of the pipeline");
  }
  discard->add_flag("--yes", flags.yes, "on a terminal, do not ask before --all or a filter");
  retry->add_option("--topic", flags.topic,
                    "send them to this topic instead (not possible for reason unroutable)");
  retry->add_flag("--ahead", flags.ahead,
                  "send only these, such as a correction, and keep their key parked");
  CLI::App* release = add("release", "retry all dead letters of a parked key, and unblock the key");
  release->add_option("KEY,--key", flags.key, "the parked key")->required()->expected(1);
  add_control(*group, line, "cancel", "stop the retry or discard that is running",
              "dead-letters.cancel");
  for (CLI::App* command : {retry, discard, release}) {
    command->add_flag("--dry-run", flags.dry_run, "only list the selected dead letters");
  }
  for (CLI::App* command : {retry, release}) {
    command->footer(
        "Exit code 65: an event failed again, and remains a dead letter. After a timeout or\n"
        "Ctrl-C the relay continues the retry in the background, until dead-letters cancel.\n");
  }
}

void add_republish(CLI::App& app, CommandLine& line) {
  CLI::App* republish = add_control(app, line, "republish",
                                    "publish rows that are still in the outbox again", "republish");
  republish->group(kRunning);
  RepublishFlags& flags = line.control.republish;
  republish->add_option("--where", flags.where, "only rows that satisfy this SQL condition");
  republish->add_option("--id,--ids", flags.ids, "only these event ids");
  add_time_range(*republish, "only rows inserted", line.control.since, line.control.until);
  republish->add_option("--time-column", flags.time_column)
      ->description("column with the time of insertion (default: created_at, cleanup.time_column)");
  republish->add_option("--table", flags.table, "only rows of this outbox table");
  republish->add_flag("--missing", flags.missing, "only rows that the receipts show as missed");
  republish->add_flag("--dry-run", line.control.letters.dry_run, "only count the selected rows");
  add_timeout(*republish, line.control);
  republish->footer(
      "A row must match all filters. The events keep their ids, and are sent in primary key\n"
      "order, so they can arrive after newer events with the same key.\n"
      "Exit code 64: an id is not in the outbox. 65: a row could not be sent.\n");
}

void add_gaps(CLI::App& app, CommandLine& line) {
  CLI::App* group =
      app.add_subcommand("gaps", "list or accept the spans in which events are or may be missing");
  group->group(kRunning);
  group->require_subcommand(1);
  add_control(*group, line, "list", "list the open gaps, each with its remedy", "gaps.list");
  CLI::App* accept =
      add_control(*group, line, "accept", "close gaps without sending anything", "gaps.accept");
  LetterFlags& flags = line.control.letters;
  accept->add_option("NUMBER,--number", flags.numbers, "gap numbers, as list shows them");
  accept->add_flag("--all", flags.all, "all open gaps of the pipeline");
  add_timeout(*accept, line.control);
  accept->footer(
      "Rows that are known to be missing get receipts, so the clean-up may then delete them\n"
      "unsent. To send them instead, run outrider republish --missing.\n");
}

void add_skip(CLI::App& app, CommandLine& line) {
  CLI::App* skip =
      add_control(app, line, "skip", "make the event that is stuck a dead letter", "skip");
  skip->group(kRunning);
  skip->add_option("ID,--id", line.control.letters.ids, "only if the stuck event has this id")
      ->expected(1);
  add_timeout(*skip, line.control);
  skip->footer(
      "For every sink but Kafka. outrider status names the event. An attempt that is under way\n"
      "ends first. After a timeout or Ctrl-C the relay still skips the event.\n"
      "Exit code 78: no event is stuck, or another one, or the pipeline keeps no dead letters.\n");
}

void add_reload(CLI::App& app, CommandLine& line) {
  CLI::App* reload =
      add_control(app, line, "reload",
                  "apply a changed configuration: add, restart and remove pipelines", "reload");
  reload->group(kRunning);
  reload->remove_option(reload->get_option("--pipeline"));
  reload->add_option("--restart", line.control.restart,
                     "also restart this pipeline if it has not changed (may be repeated)");
  reload->footer(
      "The relay reads its own file, with its own --set flags and environment; -c and --set here\n"
      "only find its socket. Pipelines that have not changed keep running.\n"
      "Exit code 0: all is applied. 2: a pipeline is not ready after 15 s, or a setting needs a\n"
      "restart of the process. 75: a pipeline stopped before everything was confirmed. 78: the\n"
      "file was refused and nothing has changed. A pipeline that fails to start gives its own\n"
      "code (65, 69 or 78), and the others keep running.\n");
}

void add_running(CLI::App& app, CommandLine& line) {
  CLI::App* status = add_control(app, line, "status", "show the state of each pipeline", "status");
  status->group(kRunning);
  status->add_flag("--watch", line.control.watch, "refresh every second until interrupted");
  CLI::App* pause =
      add_control(app, line, "pause",
                  "stop reading events; they wait in PostgreSQL, which retains WAL", "pause");
  pause->group(kRunning);
  pause->add_flag("--keep", line.control.keep,
                  "pause all relays of the pipeline, through restarts (default: this process)");
  add_timeout(*pause, line.control);
  add_control(app, line, "resume", "continue after a pause", "resume")->group(kRunning);
  CLI::App* restart =
      add_control(app, line, "restart",
                  "start failed pipelines again (on_pipeline_failure: isolate)", "restart");
  restart->group(kRunning);
  restart->footer(
      "Without --pipeline, restarts all failed pipelines. Their settings are read again.\n"
      "Exits with 0, or with the exit code of a pipeline that fails again within 15 s.\n");
  add_reload(app, line);
  CLI::App* level =
      add_control(app, line, "log-level",
                  "change the log level until the next reload, SIGHUP or start", "log-level");
  level->group(kRunning);
  level->add_option("LEVEL", line.control.level, "debug, info, warn or error")
      ->required()
      ->expected(1);
  add_republish(app, line);
  add_skip(app, line);
  add_dead_letters(app, line);
  add_gaps(app, line);
}

void add_trace(CLI::App& app, CommandLine& line) {
  CLI::App* command = add_control(app, line, "trace", "show what became of one event", "trace");
  command->group(kRunning);
  add_connector_tables(*command, line.flags.connector);
  command->get_option("--table")->needs("--debezium");
  trace::TraceFlags& flags = line.trace;
  command->add_option("ID,--id", flags.id, "the event's id");
  command->add_option("--topic", flags.topics)
      ->description("also search this Kafka topic, for a row that is gone (may be repeated)")
      ->allow_extra_args(false);
  command->add_option("--key", flags.key, "list the newest events of this key instead")
      ->excludes("--id", "--topic");
  as_duration(command->add_option("--timeout", flags.timeout_seconds))
      ->description("give up on Kafka, the dead letters or a key's rows after this long")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  command->footer(
      "The relay remembers recent events. For older ones, or without a relay, this reads the\n"
      "outbox tables, the dead letters and Kafka. Exit code 0: the event is delivered, in flight,\n"
      "waiting or a dead letter. 2: its state is unknown, and the answer says why.\n");
  command->callback([&line] {
    line.control.command = "trace";
    line.code = trace::run_trace(request_of(line.flags), line.control, line.trace);
  });
}

void add_tail(CLI::App& app, CommandLine& line) {
  CLI::App* command = add_control(
      app, line, "tail", "show events as they are delivered or become dead letters", "tail");
  command->group(kRunning);
  trace::TailFlags& flags = line.tail;
  for (const std::string name : {"id", "key", "type", "topic", "table", "state"}) {
    command->add_option("--" + name, flags.filters[name],
                        "only events with this " + name + " (may be repeated)");
  }
  command->get_option("--state")->check(CLI::IsMember({"delivered", "dead_letter", "waiting"}));
  command->add_option("-n,--last", flags.last, "begin with this many earlier events")
      ->capture_default_str()
      ->check(CLI::Range(0, 1'000));
  command->add_flag("--no-follow", flags.no_follow, "exit after the earlier events");
  command->footer(
      "Keys and payloads are never shown. A reader that falls behind does not slow the relay: it\n"
      "misses events and is told how many. Write a table as SCHEMA.TABLE.\n");
  command->callback([&line] {
    line.control.command = "tail";
    line.code = trace::run_tail(request_of(line.flags), line.control, line.tail);
  });
}

void add_page(CLI::App& app, const char* name, const char* help, std::string (*page)()) {
  CLI::App* command = app.add_subcommand(name, help);
  command->group(kDocumentation);
  command->callback([page] { std::fputs(page().c_str(), stdout); });
}

/// Made from the finished command line, so these come last.
void add_generated(CLI::App& app) {
  CLI::App* completion =
      app.add_subcommand("completion", "print the completion script of a shell: bash or zsh");
  completion->group(kDocumentation);
  completion->require_subcommand(1);
  completion->add_subcommand("bash", "for bash")->callback([&app] {
    std::fputs(bash_completion(command_tree(app)).c_str(), stdout);
  });
  completion->add_subcommand("zsh", "for zsh")->callback([&app] {
    std::fputs(zsh_completion(command_tree(app)).c_str(), stdout);
  });
  CLI::App* man = app.add_subcommand("man", "print the man page outrider(1)");
  man->group(kDocumentation);
  man->callback([&app] { std::fputs(man_page(command_tree(app), kVersion).c_str(), stdout); });
}

void add_commands(CLI::App& app, CommandLine& line) {
  add_run(app, line);
  add_check_config(app, line);
  add_import(app, line);
  add_take_over(app, line);
  add_init(app, line);
  add_sql(app, line);
  add_doctor(app, line);
  add_verify(app, line);
  add_repair(app, line);
  add_teardown(app, line);
  add_adopt(app, line);
  add_forget(app, line);
  add_change_over(app, line);
  add_cleanup(app, line);
  add_running(app, line);
  add_trace(app, line);
  add_tail(app, line);
  CLI::App* demo =
      app.add_subcommand("demo", "run a demonstration on a temporary database and Kafka");
  demo->add_flag("--keep", line.demo.keep, "leave everything running at the end");
  demo->add_option("--bootstrap-servers,--kafka", line.demo.kafka,
                   "use this broker (HOST:PORT) instead");
  demo->add_option("--dsn", line.demo.dsn, "use this database instead, in a schema of its own");
  demo->callback([&line] {
    const Result<std::string> dsn = with_prompted_password(line.demo.dsn);
    if (dsn) line.demo.dsn = *dsn;
    line.code = dsn ? run_demo(line.demo) : report_error(dsn.error());
  });
  CLI::App* listing = app.add_subcommand("options", "list the configuration's options");
  const CLI::Option* all =
      listing->group(kDocumentation)->add_flag("--all")->description("also advanced ones");
  listing->callback([all] { std::fputs(options_help(all->count() > 0).c_str(), stdout); });
  add_page(app, "config-docs", "print docs/reference/configuration.md", configuration_markdown);
  add_page(app, "metrics-docs", "print docs/reference/metrics.md", metrics_markdown);
  add_page(app, "debezium-docs", "print docs/reference/debezium.md", debezium_markdown);
  add_generated(app);
}

// The libraries go to standard error, since scripts take all of standard output as the version.
int print_version(const char* version) {
  std::printf("%s\n", version);
  std::fflush(stdout);
  const std::string aws(aws_library_version());
  std::fprintf(stderr, "%saws-c-auth %s\n", library_versions().c_str(),
               aws.empty() ? "not built in (no IAM logins)" : aws.c_str());
  for (const SinkKind sink : kSinkKinds) {
    const std::string library = driver_of(sink).library_version();
    if (!library.empty()) std::fprintf(stderr, "%s\n", library.c_str());
  }
  return kExitOk;
}

int command_line(int argc, char** argv) {
  CLI::App app{"outrider: relays committed outbox rows from PostgreSQL to a broker or a webhook",
               "outrider"};
  app.set_version_flag("--version", std::string("outrider ") + kVersion);
  app.require_subcommand(1);
  app.footer(exit_codes_text);
  CommandLine line;
  add_commands(app, line);
  refuse_empty_values(app);
  std::vector<std::string> words = take_arguments(argc, argv);
  put_commands_first(command_tree(app), words);
  std::reverse(words.begin(), words.end());  // As CLI11 wants them.
  try {
    app.parse(std::move(words));
  } catch (const CLI::CallForVersion& version) {
    return print_version(version.what());
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0) {
      if (auto mistake = likely_mistake(app, argc, argv)) {
        std::fprintf(stderr, "outrider: %s\n", mistake->c_str());
        return kExitUsage;
      }
    }
    return app.exit(error) == 0 ? kExitOk : kExitUsage;
  }
  return line.code;
}

}  // namespace
}  // namespace outrider

int main(int argc, char** argv) {
  // Best effort. Where huge pages are the default, each touched part of the heap would take 2 MiB.
  (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
  outrider::open_standard_descriptors();
  outrider::report_crashes(outrider::kVersion);
  outrider::set_library_defaults();
  const int code = outrider::command_line(argc, argv);
  if (outrider::detached_work_running()) {
    std::fflush(nullptr);
    std::_Exit(code);
  }
  return code;
}
