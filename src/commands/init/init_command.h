// `outrider init`: show the plan or the SQL that prepares a database for the relay, or apply it.
//
// Printing connects only when a dsn is known, to choose the plugin and learn the database's name.
// Applying looks first what is there, then tries the rest in one transaction; only the slot and
// the indexes of existing tables come after it.
// What lacks a privilege is printed for an administrator, and any other error undoes all.
// Blocks. Several pipelines are prepared one after the other, up to the first such error.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

struct InitFlags {
  std::string dsn;
  std::string pipeline;
  std::string role = "outrider_relay";
  bool names_role = false;  ///< --role was given.
  std::string slot;  ///< Empty, like publication and tables: the configuration's.
  std::string publication;
  std::vector<std::string> tables;
  bool apply = false;
  bool prints_sql = false;  ///< A script for psql, in place of the plan.
  bool migration = false;  ///< Print plain SQL for a migration tool.
  bool no_event_trigger = false;
  bool all_tables = false;
  bool failover = false;          ///< Short for source.failover_slot.
  bool no_failover = false;       ///< Sets that option to false.
  std::vector<std::string> with;  ///< Files of sql/ to install too.
  std::vector<std::string> only;  ///< Files of sql/ to install, instead of all the rest.
  std::string app_role;
  bool minimal_grants = false;
  std::string payload_type;
  bool delete_at_once = false;
  bool keep_rows = false;
  std::string write_config;       ///< Path of a starter configuration; empty: none.
  std::string bootstrap_servers;  ///< For that file.
  GivenFlags given;               ///< For the commands that init advises.
  bool has_file = false;          ///< A configuration file was read.
};

/// The configuration may be incomplete or not there: the defaults stand for what is missing.
Result<> init_command(LoadRequest request, InitFlags flags);

/// Adds the command, with its flags and help, to the command line.
void add_init(CLI::App& app, CommandLine& line);

}  // namespace outrider
