// An administrator's connection, for the commands that take --dsn.
//
// If the server wants a password and libpq has none, it is asked for on the terminal, once for each
// server and user. Without a terminal the error says how to supply it. The password stays in
// memory. Blocks; for the main thread only.
#pragma once

#include <memory>
#include <string>

#include "outrider/base/result.h"

namespace outrider {

class SqlSession;

/// Connects, and prompts for a password if one is needed. `dsn_name` is the flag or option that
/// `conninfo` came from, for error hints.
Result<std::unique_ptr<SqlSession>> open_admin_session(const std::string& conninfo,
                                                       const std::string& application_name,
                                                       const std::string& dsn_name);

/// Test-connects with `dsn` and returns it, with a password added from a terminal prompt if the
/// server requires one. Other connection errors are ignored: the calling command reports them when
/// it opens its own connection.
Result<std::string> with_prompted_password(const std::string& dsn);

/// A session's loop keeps SIGINT and SIGTERM to itself. After this they end the process again.
void unblock_signals();

}  // namespace outrider
