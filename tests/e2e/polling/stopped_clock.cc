// Preloaded into a relay: its own clock stands still once the file $STOP_CLOCK_FILE exists.
//
// librdkafka and libpq read the time elsewhere, and go on.
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <ctime>

namespace {

std::chrono::nanoseconds real_time() {
  timespec time{};
  clock_gettime(CLOCK_MONOTONIC, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

std::chrono::steady_clock::time_point std::chrono::steady_clock::now() noexcept {
  const char* const file = std::getenv("STOP_CLOCK_FILE");
  if (file == nullptr || access(file, F_OK) != 0) return time_point(real_time());
  static const time_point stopped(real_time());
  return stopped;
}
