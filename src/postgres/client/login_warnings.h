// LoginWarnings passes on what a server warns of at login, such as a password that will expire.
//
// Such a warning concerns the role or the database, and whichever connection is opened next gets
// it. So one listener hears of all connections of its thread, for as long as it lives. Without a
// listener the warnings are dropped.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "postgres/client/sqlstate.h"

namespace outrider {

struct LoginWarning {
  std::string role;
  std::string address;  ///< host:port
  ServerError said;

  /// Lacks the server's detail, which may count down.
  std::string headline() const {
    return "PostgreSQL at " + address + " warns at the login of role \"" + role +
           "\": " + said.message;
  }

  std::string message() const {
    return said.detail.empty() ? headline() : headline() + " (" + said.detail + ")";
  }

  std::string hint() const {
    if (!said.hint.empty()) return said.hint;
    return "this login worked; have an administrator remove the cause, because events wait if a "
           "later login fails";
  }
};

class LoginWarnings {
 public:
  using Listener = std::function<void(const LoginWarning&)>;

  explicit LoginWarnings(Listener listener)
      : outer_(std::exchange(current(), std::move(listener))) {}
  ~LoginWarnings() { current() = std::move(outer_); }
  LoginWarnings(const LoginWarnings&) = delete;
  LoginWarnings& operator=(const LoginWarnings&) = delete;

  static void report(const LoginWarning& warning) {
    if (current()) current()(warning);
  }

 private:
  static Listener& current() {
    thread_local Listener listener;
    return listener;
  }

  Listener outer_;
};

}  // namespace outrider
