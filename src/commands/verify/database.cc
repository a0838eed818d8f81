#include "commands/verify/database.h"

#include <utility>

#include "outrider/config/secrets.h"
#include "postgres/client/lock_watch.h"

namespace outrider::verify {
namespace {

/// The timeout is long because one statement counts the rows of a whole table.
constexpr std::chrono::minutes kQueryTimeout{30};

ConnectionOptions connection_options(const SourceConfig& source, const SecretText& dsn,
                                     const char* dsn_name) {
  const auto resolve = [dsn] { return resolve_conninfo(dsn); };
  ConnectionOptions options = pooled_connection(source, resolve, "outrider_verify");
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
  const std::string settings =
      // Use READ COMMITTED, since a snapshot taken before a table rewrite sees the table as empty.
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ ONLY; SET LOCAL row_security = off; "
      "SET LOCAL jit = off; " +
      local_settings_sql(options_, session_.server_version(), {});
  return session_.send(settings + "; " + sql, kQueryTimeout);
}

Result<QueryResult> Database::receive() {
  OUTRIDER_TRY(Answer answer, session_.receive());
  if (answer.error) {
    refused_ = true;
    Error error = classify_server_error("cannot read the database", *answer.error);
    if (error.code == "42501") {
      error.hint =
          "verify needs SELECT on the outbox and dead-letter tables and USAGE on their schemas: "
          "grant these, or give another login with --set (docs/operations/verify.md)";
    }
    return fail(std::move(error));
  }
  return std::move(answer.rows);
}

}  // namespace outrider::verify
