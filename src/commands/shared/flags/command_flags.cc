#include "commands/shared/flags/command_flags.h"

#include <unistd.h>

#include <set>

#include <CLI/CLI.hpp>

#include "base/text.h"
#include "config/time_argument.h"

namespace outrider {

void add_config_flags(CLI::App& command, ConfigFlags& flags) {
  command.add_option("-c,--config", flags.path, "configuration file (YAML)");
  command.add_option("--set", flags.sets,
                     "override an option, as in --set log.level=debug (may be repeated)");
}

void add_connector_details(CLI::App& command, ConnectorFlags& flags) {
  command.add_option("--bootstrap-servers", flags.bootstrap_servers,
                     "Kafka brokers (HOST:PORT), for a Debezium file or a starter configuration");
}

void add_connector_flags(CLI::App& command, ConfigFlags& flags) {
  command
      .add_option("--debezium", flags.connector.path,
                  "use this Debezium connector file as the configuration")
      ->excludes("--config");
  add_connector_details(command, flags.connector);
}

void add_connector_tables(CLI::App& command, ConnectorFlags& flags) {
  command.add_option("--table", flags.tables,
                     "outbox table or pattern, overriding the Debezium file (may be repeated)");
}

void add_source_flags(CLI::App& command, ConfigFlags& flags) {
  add_config_flags(command, flags);
  add_connector_flags(command, flags);
  add_connector_tables(command, flags.connector);
}

CLI::Option* as_duration(CLI::Option* option, std::chrono::milliseconds unit) {
  const auto to_number = [unit](std::string& text) -> std::string {
    if (text.empty() || !is_letter(text.back())) return {};
    const std::optional<std::chrono::milliseconds> duration = parse_duration(text);
    if (!duration) return "write a duration such as 30s, 5m or 1h";
    // Rounding down could give 0, which for some flags means no limit.
    text = std::to_string((duration->count() + unit.count() - 1) / unit.count());
    return {};
  };
  return option->transform(CLI::Validator(to_number, ""))->type_name("DURATION");
}

void add_time_range(CLI::App& command, const std::string& subject, std::string& since,
                    std::string& until) {
  command.add_option("--since", since)
      ->description(subject + " at or after this time: 1h (ago), '2026-02-03 04:05' (UTC), " +
                    "2026-02-03T04:05:06+01:00 or @SECONDS; for a column without a zone, the " +
                    "range is widened to fit any zone")
      ->type_name("TIME");
  command.add_option("--until", until, subject + " before this time")->type_name("TIME");
}

void refuse_empty_values(CLI::App& command) {
  // These flags select nothing, and scripts pass them empty to get the default.
  static const std::set<std::string> may_be_empty = {
      "--app-role", "--bootstrap-servers", "--config",      "--database", "--debezium",
      "--dsn",      "--new-slot",          "--publication", "--role",     "--set",
      "--slot",     "--socket",            "--time-column", "--with",     "NAME"};
  // But these name what a command destroys, and their default is the pipeline's own.
  static const std::set<std::string> destructive = {
      "teardown --slot", "teardown --publication", "forget-position --database"};
  for (CLI::Option* option : command.get_options()) {
    const std::string name = option->get_name();
    const bool destroys = destructive.contains(command.get_name() + " " + name);
    if (option->get_expected_max() == 0 || (may_be_empty.contains(name) && !destroys)) continue;
    option->check([is_list = option->get_expected_max() > 1](const std::string& value) {
      // From version 2.2 on, CLI11 reads "{}" as an empty list.
      const bool empty = value.empty() || (is_list && value == "{}");
      return std::string(empty ? "it is empty; give a value, or leave the flag out" : "");
    });
  }
  for (CLI::App* each : command.get_subcommands({})) refuse_empty_values(*each);
}

LoadRequest request_of(ConfigFlags& flags) {
  LoadRequest request;
  request.environment = environment_of(environ);
  request.sets = flags.sets;
  if (!flags.connector.path.empty()) {
    flags.source.emplace(flags.connector);
    flags.source->add_to(request);
  }
  if (!flags.path.empty()) {
    request.path = flags.path;
  }
  return request;
}

GivenFlags given_flags_of(const ConfigFlags& flags) {
  const ConnectorFlags& connector = flags.connector;
  if (connector.path.empty()) return {flags.path, false, "", {}, flags.sets};
  return {connector.path, true, connector.bootstrap_servers, connector.tables, flags.sets};
}

}  // namespace outrider
