// The configuration file that `outrider init --write-config` writes.
//
// It holds the options that init was given, and what a first run needs besides: the relay's
// connection and the brokers. It never holds a password, and never replaces a
// file. Errors are `configuration`.
#pragma once

#include <string>

#include "commands/init/init_command.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// The environment variable from which the generated file takes the database password.
inline constexpr char kRelayPasswordVariable[] = "RELAY_PASSWORD";

/// The connection string that init used, and the database and user that the server reports.
struct AdminLogin {
  std::string conninfo;  ///< The connection string, with its secrets resolved.
  std::string database;
  std::string user;
};

/// Returns the new file's YAML, after checking that it loads. `loaded` comes from flags and the
/// environment, and has at most one pipeline.
Result<std::string> starter_config_text(LoadedConfig loaded, const InitFlags& flags,
                                        const AdminLogin& admin);

bool file_has_text(const std::string& path, const std::string& text);

/// Creates the file and returns true. If the file exists, returns false if it holds exactly `text`,
/// and fails otherwise.
Result<bool> create_config_file(const std::string& path, const std::string& text);

}  // namespace outrider
