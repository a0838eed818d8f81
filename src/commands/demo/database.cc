#include "commands/demo/database.h"

namespace outrider::demo {

Result<Database> Database::connect(const std::string& conninfo) {
  Database database;
  OUTRIDER_TRY(database.loop_, EventLoop::create_without_signals());
  ConnectionOptions options;
  options.dsn = [conninfo]() -> Result<std::string> { return conninfo; };
  options.dsn_name = "--dsn";
  options.application_name = "outrider demo";
  options.pin_settings = false;
  const auto wait = [&loop = *database.loop_](std::optional<MonoTime> deadline) -> Result<> {
    loop.wait(deadline);
    return {};
  };
  database.session_ = std::make_unique<SqlSession>(*database.loop_, options, wait);
  if (Result<> connected = database.session_->connect(); !connected) {
    // The relay's hints name options of its configuration, which the demo does not have.
    Error& error = connected.error();
    error.hint = error.cause == ErrorCause::no_password
                     ? "set PGPASSWORD, or list the password in ~/.pgpass"
                     : "";
    return fail(error);
  }
  OUTRIDER_TRY(database.server_version_,
               database.value("SELECT split_part(current_setting('server_version'), ' ', 1)"));
  return database;
}

Result<Rows> Database::run(const std::string& sql) {
  OUTRIDER_TRY(const QueryResult result, session_->query(sql));
  Rows rows;
  for (const auto& row : result.rows) {
    std::vector<std::string>& fields = rows.emplace_back();
    for (const std::optional<std::string>& field : row) fields.push_back(field.value_or(""));
  }
  return rows;
}

Result<std::string> Database::value(const std::string& sql) {
  OUTRIDER_TRY(Rows rows, run(sql));
  return rows.empty() || rows[0].empty() ? std::string() : rows[0][0];
}

}  // namespace outrider::demo
