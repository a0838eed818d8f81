// Failure: what an attempt to process an event has thrown, and under which circumstances.
//
// Plain data. Database::attempt() makes it, and Judge decides what follows from it.
#pragma once

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/client/handler_errors.h"

namespace outrider::client_detail {

using InboxClock = std::chrono::steady_clock;

/// How long a statement may wait for a lock, unless the user has set lock_timeout.
inline constexpr std::chrono::milliseconds kLockTimeout{2'000};
/// The limit of a try that is to show whether a timeout was due to a lock. It overrides the user's.
inline constexpr std::chrono::milliseconds kNoLockWait{5};

/// How far an attempt came.
enum class Stage { checking, connecting, noting, handling };

/// Stands in for the handler of a type that has none.
class NoHandler : public RejectEvent {
 public:
  using RejectEvent::RejectEvent;
};

struct Failure {
  /// What the handler has asked for by the class of its exception.
  enum class Request { none, retry_later, reject, no_handler };

  std::string message;
  std::string sqlstate;  ///< Empty unless the error is the database's.
  Request request = Request::none;
  std::optional<std::chrono::milliseconds> delay = {};  ///< Of RetryLater.
  Stage stage = Stage::checking;
  bool is_connected = false;
  /// The attempt's length, if that was enough for the inbox's own lock timeout to have ended it.
  std::optional<std::chrono::milliseconds> possible_lock_wait = {};

  bool is_rejection() const { return request == Request::reject || request == Request::no_handler; }
  /// Whether a handler ran, and did not ask for this outcome.
  bool is_the_handlers() const { return stage == Stage::handling && request == Request::none; }
};

inline bool is_one_of(std::string_view sqlstate, std::initializer_list<std::string_view> prefixes) {
  return std::any_of(prefixes.begin(), prefixes.end(), [sqlstate](std::string_view prefix) {
    return sqlstate.substr(0, prefix.size()) == prefix;
  });
}

/// Whether only a new connection helps: the session is read-only, has lost a prepared statement,
/// or has one whose result a migration has changed.
inline bool spoils_session(std::string_view sqlstate) {
  return is_one_of(sqlstate, {"08", "25006", "26", "0A"});
}

/// Whether storing an event's id has failed because the id is invalid text or too long.
inline bool is_due_to_the_id(std::string_view sqlstate) {
  return is_one_of(sqlstate, {"22", "54"});
}

/// Returns the message for the log, with a remedy where the inbox knows one.
inline std::string explained(const Failure& failure) {
  if (failure.stage != Stage::noting || !is_one_of(failure.sqlstate, {"3F", "42"})) {
    return failure.message;
  }
  return failure.message +
         "; the inbox's tables are missing, outdated or closed to this role, so run "
         "\"outrider init --only inbox --app-role ROLE --apply\" in this database";
}

}  // namespace outrider::client_detail
