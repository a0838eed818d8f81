// LoginPatience: what to make of a login that is refused.
//
// A process that was never let in has a wrong configuration, and says so at once. One that was is
// in the middle of a change of password, certificate or pg_hba.conf more often than not: its file
// and the server's mind change at different moments. So a refusal is tried again, with the caller's
// back-off and the dsn read anew each time, for kPatience after the first one. Pure: the caller
// tells the time and what happened. One for each session that logs in.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"

namespace outrider {

class LoginPatience {
 public:
  static constexpr std::chrono::seconds kPatience{60};

  void let_in() {
    was_in_ = true;
    refused_since_.reset();
  }

  /// `error`: why a connection was not made. One of kind `configuration` comes back as `transient`
  /// while patience lasts.
  Error judge(Error error, MonoTime now) {
    if (error.kind != ErrorKind::configuration || !was_in_) {
      return error;
    }
    if (!refused_since_) {
      refused_since_ = now;
    }
    const std::string patience = std::to_string(kPatience.count()) + " s";
    if (now - *refused_since_ >= kPatience) {
      error.message += "; it was let in before, and has been refused for " + patience;
      return error;
    }
    error.kind = ErrorKind::transient;
    error.message += "; it was let in before, and tries again for " + patience;
    return error;
  }

 private:
  bool was_in_ = false;
  std::optional<MonoTime> refused_since_;
};

}  // namespace outrider
