// RelayLink is all that a service's threads and the relay's thread share, apart from the events.
//
// The service asks for a stop or a report, and waits for the end. A report is made only on request,
// since the pipelines belong to the relay's thread. Thread: any.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "base/loop/doorbell.h"
#include "outrider/embedded.h"

namespace outrider {

struct RelayReport {
  RelayStatus status;
  std::string metrics = {};
};

class RelayLink {
 public:
  // The service's side.

  /// Safe in a signal handler.
  void request_stop() noexcept;
  RelayReport ask_for_report(bool with_metrics);
  RelayEnd await_end();

  // The relay's side.

  /// Names the calling thread as the relay's, which cannot wait for its own report.
  void begin();
  /// Rings with each request.
  const Doorbell& doorbell() const { return doorbell_; }
  bool wants_stop() const { return wants_stop_; }

  struct Question {
    std::uint64_t number = 0;
    bool with_metrics = false;
  };
  /// Returns all questions since the last answer as one.
  std::optional<Question> open_question() const;
  void answer(const Question& question, RelayReport report);
  void end(RelayEnd how);

 private:
  Doorbell doorbell_;
  std::atomic<bool> wants_stop_ = false;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::thread::id relay_thread_;
  std::uint64_t last_asked_ = 0;
  std::uint64_t last_asked_for_metrics_ = 0;
  std::uint64_t last_answered_ = 0;
  RelayReport report_;
  std::optional<RelayEnd> end_;
};

}  // namespace outrider
