// ShutdownWatch lets a smart shutdown of PostgreSQL finish once only relays are connected.
//
// Such a shutdown waits for every ordinary session, and shows only in refused logins. So the watch
// tries a login now and then, but only while the server has no other client: until then events may
// still be written, and leaving would not help. After a refusal it ends the relay's sessions as a
// fast shutdown would, which each of their owners handles already. Thread: loop. Errors: none.
#pragma once

#include <optional>
#include <string>

#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"

namespace outrider {

class ShutdownWatch {
 public:
  ShutdownWatch(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn,
                const NoteSink& note, const Connector& connector = libpq_connector)
      : probe_(loop, SideConnection::Purpose::probe, source, dsn, connector), note_(note) {}

  /// Returns a column, after a comma, for a recurring query whose answers go to take().
  std::string ask() const;
  void take(const Answer& answer, Now asked);
  /// The statement to send now on the connection of that query, if any.
  std::optional<std::string> next_statement();
  void connection_lost();
  /// Nobody drives the watch for a while.
  void rest() { probe_.close(); }

  void drive(Now now);
  std::optional<MonoTime> deadline() const;

 private:
  void on_failed_login(const Error& error, Now now);

  SideConnection probe_;
  const NoteSink& note_;
  std::optional<MonoTime> next_probe_;  ///< Nothing while the server has other clients.
  bool may_ask_ = true;  ///< A role that may not see sessions must not lose the rest of the query.
  bool is_shutting_down_ = false;
};

}  // namespace outrider
