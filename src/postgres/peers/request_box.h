// RequestBox takes the commands that standby relays have left in outrider.requests for the holder
// of the slot, and writes their answers there. ForwardedRequest is the other end.
//
// It has no connection: PeerWatch adds its column to the slot's query, and sends its statements.
// Thread: loop. Errors: none; a request that is not taken expires.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "postgres/client/sql_runner.h"

namespace outrider {

class RequestBox {
 public:
  explicit RequestBox(std::string slot) : slot_(std::move(slot)) {}

  struct Taken {
    std::string id;
    std::string request;
  };
  /// Returns each request once. None is claimed until somebody has called this.
  std::vector<Taken> take();
  /// Replaces what was said before about that request.
  void answer(const std::string& id, std::string line, bool is_last);

  // For PeerWatch.

  /// Returns a column for the holder's next query, after a comma; or nothing.
  std::string ask();
  void note(const Answer& answer);
  void connection_lost() { asked_ = Asked::nothing; }
  struct Statement {
    std::string sql;
    SqlRunner::OnAnswer then;
  };
  /// `walsender_pid` is zero unless this relay holds the slot.
  std::optional<Statement> next_statement(int walsender_pid);

 private:
  enum class Asked : std::uint8_t { nothing, for_table, for_requests };
  struct Reply {
    std::string line;
    bool is_last = false;

    bool operator==(const Reply&) const = default;
  };

  std::string waiting_sql() const;

  const std::string slot_;
  Asked asked_ = Asked::nothing;
  bool is_served_ = false;
  bool has_table_ = false;
  bool has_waiting_ = false;
  std::vector<Taken> taken_;
  std::map<std::string, Reply> unwritten_;
};

}  // namespace outrider
