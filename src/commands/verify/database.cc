#include "commands/verify/database.h"

#include <utility>

#include "postgres/client/lock_watch.h"
#include "postgres/client/side_connection.h"
#include "service/pipeline/dsn_provider.h"

namespace outrider::verify {
namespace {

ConnectionOptions connection_options(const SourceConfig& source, const SecretText& dsn,
                                     const char* dsn_name) {
  const auto resolve = dsn_provider(dsn);
  ConnectionOptions options =
      SideConnection::options_for(SideConnection::Purpose::verify, source, resolve);
  options.dsn_name = dsn_name;
  options.on_lock_wait = print_lock_wait;
  return options;
}

}  // namespace

Database::Database(Activity& activity, const SourceConfig& source, const SecretText& dsn,
                   const char* dsn_name)
    : options_(connection_options(source, dsn, dsn_name)),
      session_(activity.loop(), options_,
               [&activity](std::optional<MonoTime> deadline) { return activity.wait(deadline); }) {}

Result<QueryResult> Database::query(const std::string& sql) {
  OUTRIDER_TRY(send(sql));
  return receive();
}

Result<> Database::send(const std::string& sql) {
  refused_ = false;
  if (session_.closed()) {
    OUTRIDER_TRY(session_.connect());
  }
  // Use READ COMMITTED, since a snapshot taken before a table rewrite sees the table as empty.
  return session_.send(
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ ONLY; SET LOCAL row_security = off; " +
          sql,
      options_.statement_timeout);
}

Result<QueryResult> Database::receive() {
  OUTRIDER_TRY(Answer answer, session_.receive());
  if (answer.error) {
    refused_ = true;
    Error error = classify_server_error("cannot read the database", *answer.error);
    if (error.code == "42501") {
      error.hint =
          "verify needs SELECT on the outbox and dead-letter tables and USAGE on their schemas: "
          "grant these, or give another login with --set (docs/guides/verifying.md)";
    }
    return fail(std::move(error));
  }
  return std::move(answer.rows);
}

}  // namespace outrider::verify
