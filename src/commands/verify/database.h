// Database: a read-only connection on which each query is a transaction of its own.
//
// A long verification therefore holds no lock or snapshot between queries, and leaves no setting
// behind in a connection pooler. Row-level security causes an error instead of hiding rows. Calls
// block in Activity::wait(), and return connection and server errors. The Activity must outlive
// this object.
#pragma once

#include <string>

#include "commands/shared/terminal/activity.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"

namespace outrider::verify {

class Database {
 public:
  /// The connection opens at the first query. `dsn_name` names the DSN's option in error messages.
  Database(Activity& activity, const SourceConfig& source, const SecretText& dsn,
           const char* dsn_name);

  Result<QueryResult> query(const std::string& sql);
  /// send() and receive() are the two halves of query(). The caller can do other work between them.
  Result<> send(const std::string& sql);
  Result<QueryResult> receive();
  /// Returns true if the server rejected the last statement, which leaves the connection usable.
  bool refused() const { return refused_; }

 private:
  const ConnectionOptions options_;
  SqlSession session_;
  bool refused_ = false;
};

}  // namespace outrider::verify
