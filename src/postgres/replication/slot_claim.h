// SlotClaim keeps standby relays off the slot while its holder makes a planned reconnect.
//
// A standby would publish again whatever was acknowledged but not confirmed. The claim is an
// advisory lock in an open transaction on a connection of its own, so it works through a pooler and
// ends with the process. Thread: loop. Errors: none; without the claim a standby may take over,
// which loses nothing. Limits: the server ends the claim of a frozen process after 30 s.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"

namespace outrider {

/// Returns a query whose column `claimed` tells whether a relay is about to return to the slot, or
/// has just done so.
std::string slot_claimed_sql(const std::string& slot);

class SlotClaim {
 public:
  /// The old stream holds the slot until the claim does, but no longer than this.
  static constexpr std::chrono::seconds kPatience{2};

  SlotClaim(std::unique_ptr<SqlConnection> connection, std::string slot, const NoteSink& note)
      : runner_(std::move(connection)), slot_(std::move(slot)), note_(note) {}

  /// Starts to take the claim. pending() is true until that has succeeded or failed.
  void take(Now now);
  void drive(Now now);
  void release() { runner_.close(); }

  bool pending() const { return !runner_.closed() && !runner_.idle(); }
  std::optional<MonoTime> deadline() const { return pending() ? runner_.deadline() : std::nullopt; }

 private:
  void release_on_error(const Result<>& result);

  SqlRunner runner_;
  const std::string slot_;
  const NoteSink& note_;
};

}  // namespace outrider
