// LoginWarnings passes on what a login finds, such as a password that will expire or a silent host.
//
// Such a warning concerns the role or the server, and whichever connection is opened next gets it.
// So one listener hears of all connections of its thread, for as long as it lives. Without a
// listener the warnings are dropped.
#pragma once

#include <functional>
#include <string>
#include <utility>

namespace outrider {

struct LoginWarning {
  std::string summary;
  std::string detail;
  std::string remedy;

  /// Lacks the detail, which may count down.
  const std::string& headline() const { return summary; }
  std::string message() const { return detail.empty() ? summary : summary + " (" + detail + ")"; }
  const std::string& hint() const { return remedy; }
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
