// Pollable is the base of the relay's I/O interfaces (ports), such as the source and the sink.
//
// In each event loop iteration (turn), the relay drives each port and collects its results. No port
// calls back into the relay, and none blocks. Thread: loop.
#pragma once

#include <optional>

#include "base/clock.h"
#include "base/result.h"

namespace outrider {

class Pollable {
 public:
  virtual ~Pollable() = default;

  /// Advances pending I/O. Each derived interface documents what an error means.
  virtual Result<> drive(Now now) = 0;

  /// Returns the time by which drive() must be called again, even if no file descriptor becomes
  /// ready.
  virtual std::optional<MonoTime> deadline() const = 0;
};

}  // namespace outrider
