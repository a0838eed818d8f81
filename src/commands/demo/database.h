// Database: one blocking connection of the application's side, apart from the relay's.
//
// Statements here are short; a signal is noticed between them. Errors repeat the server's message
// but never the conninfo. Limits: a result is held whole.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/loop/event_loop.h"
#include "base/result.h"
#include "postgres/client/sql_session.h"

namespace outrider::demo {

using Rows = std::vector<std::vector<std::string>>;  ///< NULL is an empty text.

class Database {
 public:
  static Result<Database> connect(const std::string& conninfo);

  /// Run one or several statements in one round trip; rows of the last that returns some.
  Result<Rows> run(const std::string& sql);

  /// As run(), the first column of the first row; empty if there is none.
  Result<std::string> value(const std::string& sql);

  /// "15.20".
  const std::string& server_version() const { return server_version_; }

 private:
  Database() = default;

  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<SqlSession> session_;
  std::string server_version_;
};

}  // namespace outrider::demo
