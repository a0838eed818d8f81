// RelayLink is all that a service's threads and the relay's thread share, apart from the events.
//
// The service asks for a stop, makes calls, and waits for the end. The relay's thread answers each
// call, since the pipelines belong to it. Thread: any. Limits: one call for each waiting thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/loop/doorbell.h"
#include "outrider/embedded.h"
#include "service/control/control_request.h"

namespace outrider {

/// Returns the time that lies so far ahead, but at most a year, since more could overflow.
MonoTime time_after(std::chrono::milliseconds wait);

class RelayLink {
 public:
  struct Question {
    enum class Kind : std::uint8_t { status, metrics, command } kind = Kind::status;
    ControlRequest command = {};
  };
  struct Reply {
    std::vector<std::string> lines;  ///< Of a command that is not finished, only the last one.
    bool is_finished = false;
  };
  struct Call {
    const Question question;
    Reply reply = {};  ///< The link's mutex guards it.
  };

  // The service's side.

  /// Safe in a signal handler.
  void request_stop() noexcept;
  /// The reply is unfinished after the timeout, at the relay's end, and on the relay's own thread.
  Reply ask(Question question, std::chrono::milliseconds timeout);
  /// Whether the relay's thread has left a call lying for a long time.
  bool is_hung() const;
  bool is_relay_thread() const;
  std::optional<RelayEnd> known_end() const;
  RelayEnd await_end();

  /// The configuration for the next reload, if it is given as text.
  void set_config_text(std::string text);
  std::optional<std::string> config_text() const;

  // The relay's side.

  /// Names the calling thread as the relay's.
  void begin();
  /// Rings with each request, and when a caller gives up.
  const Doorbell& doorbell() const { return doorbell_; }
  bool wants_stop() const { return wants_stop_; }
  /// Returns each call once. It expires when its caller gives up.
  std::vector<std::weak_ptr<Call>> take_calls();
  void answer(Call& call, Reply reply);
  void end(RelayEnd how);

 private:
  Doorbell doorbell_;
  std::atomic<bool> wants_stop_ = false;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::thread::id relay_thread_;
  std::vector<std::weak_ptr<Call>> calls_;
  std::optional<MonoTime> untaken_since_;
  std::optional<std::string> config_text_;
  std::optional<RelayEnd> end_;
};

}  // namespace outrider
