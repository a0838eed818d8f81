// What the ports of the core have in common.
//
// The core pulls: once a turn it drives each port and takes what it has to report. No port calls
// back into the core, and none blocks. Thread: loop.
#pragma once

#include <optional>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"

namespace outrider {

class Pollable {
 public:
  virtual ~Pollable() = default;

  /// Makes progress with whatever is in flight. Each port says what an error means.
  virtual Result<> drive(Now now) = 0;

  /// The latest time for the next drive(), even if no file descriptor becomes ready.
  virtual std::optional<MonoTime> deadline() const = 0;
};

}  // namespace outrider
