// What this thread has computed since it began, without the time in which it waited or stood still.
#pragma once

#include <chrono>
#include <ctime>

#include "base/check.h"

namespace outrider {

inline std::chrono::nanoseconds thread_time() {
  std::timespec time{};
  OUTRIDER_CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0, "a thread has a clock");
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace outrider
