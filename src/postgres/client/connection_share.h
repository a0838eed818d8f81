// ConnectionShare watches how many of a server's connections the relays hold.
//
// The server counts them, so the figure includes other pipelines and standby relays. The question
// is a column of a recurring query that somebody else sends. Thread: loop. Errors: none; a role
// that may not see sessions leaves the share unknown.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "postgres/client/connection.h"
#include "postgres/client/notes.h"

namespace outrider {

/// An expression for max_connections less the connections that are reserved for special roles.
inline constexpr char kUsableConnectionsSql[] =
    R"((pg_catalog.current_setting('max_connections')::integer
  - pg_catalog.current_setting('superuser_reserved_connections')::integer
  - coalesce(pg_catalog.current_setting('reserved_connections', true)::integer, 0)))";

/// A FROM and WHERE clause for the sessions `a` that count against max_connections. The
/// type of another role's backend is hidden, but a client has both a database and a role.
inline constexpr char kClientSessionsSql[] = R"(FROM pg_catalog.pg_stat_get_activity(NULL) a
WHERE a.datid IS NOT NULL
  AND a.usesysid IS NOT NULL
  AND a.pid NOT IN (SELECT pid FROM pg_catalog.pg_stat_get_wal_senders()))";

/// A condition: the session `a` is Outrider's. A DSN may give all of them a name of its own.
inline constexpr char kIsOurSessionSql[] =
    R"((pg_catalog.starts_with(a.application_name, 'outrider_')
  OR a.application_name = nullif(pg_catalog.current_setting('application_name'), '')) IS TRUE)";

inline bool is_most_of(std::int64_t held, std::int64_t usable) { return 2 * held > usable; }

class ConnectionShare {
 public:
  struct Count {
    std::int64_t of_relays = 0;
    std::int64_t usable = 0;

    /// Set if the relays hold most of the server's connections.
    Trouble warning() const;
  };

  explicit ConnectionShare(const NoteSink& note) : note_(note) {}

  /// Returns columns, after a comma, for a query whose answer goes to take(); or none if not due.
  std::string ask(MonoTime now);
  void take(const Answer& answer);
  void connection_lost();

  const std::optional<Count>& count() const { return count_; }

 private:
  const NoteSink& note_;
  std::optional<Count> count_;
  MonoTime next_question_{};
  bool has_warned_ = false;
};

}  // namespace outrider
