// PooledLocks holds a relay's advisory locks when its control connection leads through a pooler.
//
// A session's locks would stay in the pool, and outlive the relay. So an open transaction on a
// connection of its own holds them. That has neither an xid nor a snapshot, and delays no vacuum.
// Thread: loop. Errors: none; the locks only inform other relays, and are taken again.
#pragma once

#include <optional>
#include <string>

#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"

namespace outrider {

class PooledLocks {
 public:
  PooledLocks(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn,
              const NoteSink& note);

  /// Called in each turn, with the statement that takes all the locks. Empty: there are none.
  void hold(const std::string& sql, Now now);
  void release();
  std::optional<MonoTime> deadline() const {
    return wanted_.empty() ? std::nullopt : connection_.deadline();
  }

 private:
  Result<> take(Now now);

  SideConnection connection_;
  const NoteSink& note_;
  std::string wanted_;
};

}  // namespace outrider
