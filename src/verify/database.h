// Database: a read-only connection on which each query is a transaction of its own.
//
// So a long check holds no lock and no snapshot, and leaves no setting behind in a connection
// pooler. Row-level security is an error instead of hiding rows. Blocks through Activity, which
// outlives it. Errors: those of the connection and of the server.
#pragma once

#include <string>

#include "outrider/config/config.h"
#include "postgres/client/connection.h"
#include "verify/activity.h"

namespace outrider::verify {

class Database {
 public:
  /// Connects at the first query. `dsn_name` is the option that holds `dsn`, for messages.
  Database(Activity& activity, const SourceConfig& source, const SecretText& dsn,
           const char* dsn_name);

  Result<QueryResult> query(const std::string& sql);
  /// send() and receive() split query(), so that the caller can work while the server does.
  Result<> send(const std::string& sql);
  Result<QueryResult> receive();
  /// Whether the last error was a rejected statement, which leaves the connection usable.
  bool refused() const { return refused_; }

 private:
  Result<> wait_until_idle();

  Activity& activity_;
  const ConnectionOptions options_;
  Connection connection_;
  bool refused_ = false;
};

}  // namespace outrider::verify
