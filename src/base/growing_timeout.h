// GrowingTimeout: a timeout that doubles each time it expires, for requests that cannot be split.
//
// With a fixed timeout, a large message on a slow link would time out on every retry. The timeout
// grows to at most kFactorMax times the configured value, and resets once it has not expired for
// the duration kRemembered. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "base/clock.h"

namespace outrider {

class GrowingTimeout {
 public:
  /// A smaller request does not time out for its size.
  static constexpr std::size_t kLargeBytes = std::size_t{64} * 1024;
  static constexpr int kFactorMax = 16;
  static constexpr std::chrono::minutes kRemembered{10};

  /// The timeout for a request that starts at `begun`.
  std::chrono::milliseconds at(MonoTime begun, std::chrono::milliseconds configured) const {
    return configured * factor_at(begun);
  }

  /// Doubles the timeout after a request timed out. Concurrent requests double it only once.
  void expired(MonoTime begun, MonoTime now) {
    if (begun < expired_at_) return;
    factor_ = std::min(2 * factor_at(begun), kFactorMax);
    expired_at_ = now;
  }

 private:
  int factor_at(MonoTime time) const { return time - expired_at_ < kRemembered ? factor_ : 1; }

  int factor_ = 1;
  MonoTime expired_at_{};
};

}  // namespace outrider
