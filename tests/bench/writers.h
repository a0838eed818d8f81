// Writers: an application that commits events at a steady rate and notes when each commit returned.
//
// Owns one connection and one thread a writer. Event `number` is one row, and writers take
// transactions in turns, so all events of a key are one writer's and rise. A writer
// that is late goes on at once, until it has caught up: the rate that was reached is part of the
// result. Thread: any one; commit times may be read after join(). Errors: the process ends.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

namespace outrider::bench {

struct Load {
  std::string dsn;
  std::string table = "public.outbox";
  std::uint64_t first = 1;
  std::uint64_t count = 0;
  std::uint64_t rate = 1'000;  ///< Events a second, all writers together.
  std::uint64_t lead_in = 0;   ///< So many of the first events come at `lead_in_rate`.
  std::uint64_t lead_in_rate = 500;
  std::uint64_t keys = 1'000;  ///< A multiple of writers × transaction_rows.
  std::uint64_t writers = 4;
  std::uint64_t transaction_rows = 1;  ///< `count` is a multiple of it.
  std::uint64_t payload_bytes = 160;
};

/// Nanoseconds of a clock that all threads share.
std::int64_t now_ns();

class Writers {
 public:
  explicit Writers(const Load& load);

  void start();
  void join();
  bool finished() const { return running_ == 0; }

  /// When the commit of the event returned to its writer; 0: it has not been written.
  std::int64_t committed_ns(std::uint64_t number) const { return committed_[number - load_.first]; }

 private:
  void write(std::uint64_t writer);

  Load load_;
  std::vector<std::int64_t> committed_;
  std::vector<std::thread> threads_;
  std::atomic<std::uint64_t> running_ = 0;
  std::int64_t began_ns_ = 0;
};

}  // namespace outrider::bench
