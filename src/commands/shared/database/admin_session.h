// The database sessions of commands, and an administrator's for those that take --dsn.
//
// An administrator's password that libpq lacks is asked for on the terminal, once for each server
// and user. Without a terminal the error says how to supply it. The password stays in memory.
// Blocks; for the main thread only.
#pragma once

#include <cstdio>
#include <memory>
#include <string>

#include "config/config.h"
#include "config/secret_text.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// Resolves the secrets of `dsn`, and connects.
Result<std::unique_ptr<SqlSession>> open_dsn(const SecretText& dsn,
                                             const SqlSession::Options& options);

/// Reads the facts of the server, and of `slot` unless that is empty.
Result<ServerFacts> read_server(SqlSession& session, const std::string& application_name,
                                const std::string& slot = {});

/// What preflight asks, for a pipeline with its native columns; `facts` has what was read so far.
Result<> read_catalogue(SqlSession& session, const PipelineConfig& pipeline, ServerFacts& facts);

/// Returns an empty text if the role may not read it.
std::string system_identifier_of(SqlSession& session);

/// Runs a query that may read a whole outbox table. Only the user ends the wait for it.
Result<QueryResult> scan_outbox(SqlSession& session, const std::string& sql);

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

/// Asks on `screen` whether to go on. Only "yes" on standard input agrees; signals end the wait.
bool agreed(std::FILE* screen);

}  // namespace outrider
