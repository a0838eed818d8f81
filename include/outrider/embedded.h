// outrider::EmbeddedRelay runs the relay inside a service. C++17; link Outrider::embedded.
//
// It runs the daemon's pipelines from the daemon's file, on a thread of its own. The events of a
// pipeline with the sink `handler` go to the service's threads, which pull them in batches.
// The API is experimental, and may change in the next release. Guide: docs/guides/embedding.md.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/event_batch.h"

namespace outrider {

// A service that is compiled with hidden visibility must still find these in the library.
#pragma GCC visibility push(default)

enum class RelayLogLevel { debug, info, warn, error };

struct EmbeddedOptions {
  std::string config_file;
  /// Options that override the file, each as for the daemon's --set: "log.level=debug".
  std::vector<std::string> overrides = {};
  /// Gets each line of the log on the relay's thread, and must not block. Empty: standard error.
  std::function<void(RelayLogLevel, std::string_view line)> log = {};
};

struct RelayStatus {
  bool ready = false;   ///< As the daemon's /readyz: events arrive, or the relay is a fit standby.
  bool active = false;  ///< It reads events itself, and so is no standby.
  std::string reason;   ///< What each pipeline is doing, or why it is not ready.
};

struct RelayEnd {
  int exit_code = 0;   ///< What the daemon would exit with.
  std::string reason;  ///< For an operator: what has happened, and what to do.
};

/// Thrown if the relay cannot start, as for a mistake in its file.
class RelayError : public std::runtime_error {
 public:
  explicit RelayError(const RelayEnd& end)
      : std::runtime_error(end.reason), exit_code_(end.exit_code) {}

  int exit_code() const noexcept { return exit_code_; }

 private:
  int exit_code_;
};

/// Any thread may call any member. All such calls must have returned before the destructor runs.
class EmbeddedRelay {
 public:
  using Handler = std::function<void(const EventBatch&)>;
  using EndHandler = std::function<void(const RelayEnd&)>;

  /// Reads the file and starts the relay's thread, but waits for no server.
  ///
  /// `on_end` is called on that thread if the relay ends although nobody has called stop(). No
  /// event is relayed from then on, so it should end the service or raise an alarm. It is required,
  /// and must neither throw nor destroy the relay.
  EmbeddedRelay(EmbeddedOptions options, EndHandler on_end);
  /// Calls stop() and wait().
  ~EmbeddedRelay();
  EmbeddedRelay(const EmbeddedRelay&) = delete;
  EmbeddedRelay& operator=(const EmbeddedRelay&) = delete;

  /// Calls `handler` for batch after batch, until the relay has ended. A return counts as done(),
  /// and an exception as fail(). Call it on as many threads as should work at once.
  void serve(const Handler& handler);
  /// Blocks until there is a batch for the caller to answer. Returns nothing once the relay has
  /// ended.
  [[nodiscard]] std::optional<EventBatch> next();

  /// Asks the relay to deliver the events in flight, and then to end. It returns at once, and may
  /// be called in a signal handler.
  void stop() noexcept;
  /// Blocks until the relay has ended, and has left its slots.
  [[nodiscard]] RelayEnd wait();

  /// These two ask the relay's thread, and wait at most a second for it.
  RelayStatus status() const;
  /// Returns the daemon's metrics as Prometheus text, or nothing if the relay does not run.
  std::string metrics() const;

 private:
  class Parts;
  std::unique_ptr<Parts> parts_;
};

#pragma GCC visibility pop

}  // namespace outrider
