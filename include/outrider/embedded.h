// outrider::EmbeddedRelay runs the relay inside a service. C++17; link Outrider::embedded.
//
// It runs the daemon's pipelines from the daemon's configuration, on a thread of its own, and never
// ends the service. The events of a pipeline with the sink `handler` go to the service's threads,
// which pull them in batches. Later releases may add members at the end of these structs, so set
// and read members by name. Guide: docs/guides/embedding.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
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

/// What `outrider status` says of one pipeline, or of all together. None of it is a reason to
/// restart the service or to keep requests from it: events wait in the database.
struct RelayHealth {
  bool ready = false;   ///< Events arrive, or this instance is a fit standby.
  bool active = false;  ///< This instance reads the events, and so is no standby.
  bool paused = false;
  /// It has stopped on an error for which the daemon would exit, and has left its slot.
  bool failed = false;
  /// A gap is open, or the slot is lost. New events may arrive all the same.
  bool events_may_be_missing = false;
  std::uint64_t gaps = 0;  ///< Those that are open, as far as this instance knows them.
  /// Refused events, as last counted. It is at least 1 if one has come since, or has gone to a
  /// dead-letter topic within the last hour.
  std::uint64_t dead_letters = 0;
  std::uint64_t waiting_events = 0;  ///< Events that wait in the dead-letter table, not refused.
  std::chrono::milliseconds lag{0};  ///< The age of the oldest unsent event, at most.
  /// One line for an operator: the state and, if something is wrong, whether events are safe and
  /// what to do.
  std::string reason;
};

struct PipelineStatus : RelayHealth {
  std::string name;
  std::string code;  ///< Of the cause in `reason`, as in docs/reference/errors.md; or empty.
};

/// `ready` holds if it does for all pipelines, and the other flags if they do for any. The counts
/// are sums, and `lag` is the largest.
struct RelayStatus : RelayHealth {
  /// False only if the relay hangs, which a restart of the process mends. For a liveness probe.
  bool alive = true;
  std::vector<PipelineStatus> pipelines;  ///< Empty if the relay has not answered, or has ended.
  std::string json;                       ///< As `outrider status --json`; empty likewise.
};

enum class RelayLogLevel { debug, info, warn, error };

/// Its views are valid only during the call. It has no payload, key or secret.
struct RelayLogEntry {
  RelayLogLevel level = RelayLogLevel::info;
  std::string_view message;
  /// Names and values, such as "pipeline" and "hint". They are not escaped.
  std::vector<std::pair<std::string_view, std::string_view>> fields;
  std::string_view line;  ///< All of that as the daemon writes it, without the line break.
};

/// The callbacks run on the relay's thread. They must not block, nor call the relay's members other
/// than stop(). Their exceptions are ignored.
struct EmbeddedOptions {
  std::string config_file;
  /// Options that override the configuration, each as for the daemon's --set: "log.level=debug".
  std::vector<std::string> overrides = {};
  std::string config_text = {};  ///< The YAML itself, in place of `config_file`.
  std::function<void(const RelayLogEntry&)> log = {};  ///< Empty: standard error.
  /// Is told when a pipeline has failed, but not again while it keeps failing for the same reason.
  std::function<void(const PipelineStatus&)> on_failure = {};
  /// How long pause(), resume(), reload() and the calls about dead letters wait.
  std::chrono::milliseconds operation_timeout = std::chrono::seconds(60);
};

struct RelayEnd {
  int exit_code = 0;   ///< What the daemon would exit with.
  std::string reason;  ///< For an operator: what has happened, and what to do.
};

/// Thrown if the configuration has a mistake, or an operation is refused or times out.
class RelayError : public std::runtime_error {
 public:
  explicit RelayError(const RelayEnd& end)
      : std::runtime_error(end.reason), exit_code_(end.exit_code) {}

  /// What the same command of `outrider` would exit with.
  int exit_code() const noexcept { return exit_code_; }

 private:
  int exit_code_;
};

enum class PauseScope {
  all_instances,  ///< As `outrider pause --keep`: it is stored, and outlasts restarts.
  this_instance,  ///< If this one stops, another takes the slot and goes on.
};

struct ReloadResult {
  bool is_complete = false;        ///< All changes are in effect, and no pipeline has failed by it.
  std::vector<std::string> notes;  ///< For an operator: what is not in effect, and any warnings.
};

/// The dead letters that meet all conditions that are set. A retry or discard needs at least one
/// condition, or else `all`.
struct LetterSelection {
  std::vector<std::int64_t> numbers = {};
  std::vector<std::string> event_ids = {};
  std::string parked_key = {};
  std::string event_type = {};
  bool all = false;
  std::string pipeline = {};  ///< Needed if there are several.
};

/// A dead letter, without its payload. The members are those of `outrider dead-letters list`.
struct RelayLetter {
  std::int64_t number = 0;
  std::string event_id;
  std::string event_type;
  std::string aggregate_id;
  std::string topic;
  std::optional<std::string> parked_key;
  std::string reason;
  std::string code;
  std::string message;  ///< It may quote the handler's exception, and so the payload.
  std::uint64_t attempts = 0;
  std::optional<std::chrono::system_clock::time_point> failed_at;
};

struct LetterPage {
  std::vector<RelayLetter> letters;
  std::optional<std::int64_t> next;  ///< If more may follow, the `after` for the next page.
};

struct RetriedLetters {
  std::uint64_t delivered = 0;
  std::uint64_t refused = 0;  ///< They have failed again, and stay.
  std::uint64_t skipped = 0;  ///< They stay too, behind a refused event of their key.
  std::uint64_t queued = 0;   ///< With polling, they were only marked for the next poll.
};

/// Any thread may call any member. All such calls must have returned before the destructor runs.
class EmbeddedRelay {
 public:
  using Handler = std::function<void(const EventBatch&)>;

  /// Reads the configuration and starts the relay's thread, but waits for no server.
  explicit EmbeddedRelay(EmbeddedOptions options);
  /// Calls stop() and wait().
  ~EmbeddedRelay();
  EmbeddedRelay(const EmbeddedRelay&) = delete;
  EmbeddedRelay& operator=(const EmbeddedRelay&) = delete;

  // Events

  /// Calls `handler` for batch after batch, until the relay has ended. A return counts as done(),
  /// and an exception as fail(). Call it on as many threads as should work at once.
  void serve(const Handler& handler);
  /// Blocks until there is a batch for the caller to answer. Returns nothing once the relay has
  /// ended.
  [[nodiscard]] std::optional<EventBatch> next();
  /// Also returns nothing after the timeout, which may be zero. has_ended() tells which it was.
  [[nodiscard]] std::optional<EventBatch> next(std::chrono::milliseconds timeout);

  // The end. It comes only by stop(), or when the work of `source.snapshot: only` is done.

  /// Asks the relay to deliver the events in flight, and then to end. It returns at once, and may
  /// be called in a signal handler.
  void stop() noexcept;
  /// Blocks until the relay has ended, and has left its slots.
  [[nodiscard]] RelayEnd wait();
  bool has_ended() const;

  // Watching. These wait at most half a second for the relay's thread, and never for a server.

  RelayStatus status() const;
  /// Returns the daemon's metrics as Prometheus text, or nothing if the relay has not answered.
  std::string metrics() const;

  // Operating. Each does what the command of that name does, blocks until that is done, and throws
  // RelayError. After a timeout it may still take effect. A handler must not wait for one.

  /// An empty `pipeline` means all of them.
  void pause(PauseScope scope, const std::string& pipeline = {});
  /// Ends a pause of either scope.
  void resume(const std::string& pipeline = {});
  /// Reads the configuration again, applies its changes, and starts the pipelines that have failed.
  /// It concerns only this instance. If it throws for a mistake, nothing has changed.
  ReloadResult reload();
  /// The same with a new `config_text`, for a relay that was given one.
  ReloadResult reload(std::string config_text);

  /// Lists at most `limit` letters, which is 1 to 1,000, by their number.
  LetterPage dead_letters(const LetterSelection& which = {}, std::int64_t after = 0,
                          std::size_t limit = 100);
  /// Any instance may call these two, and the one that holds the slot carries them out.
  RetriedLetters retry_dead_letters(const LetterSelection& which);
  /// Returns how many were deleted. An event that only waits goes only if `numbers` has it.
  std::uint64_t discard_dead_letters(const LetterSelection& which);

 private:
  class Parts;
  std::unique_ptr<Parts> parts_;
};

#pragma GCC visibility pop

}  // namespace outrider
