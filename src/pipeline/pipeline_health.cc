// Pipeline's health reporting: readiness, stalls, role and liveness.
#include <array>
#include <bit>
#include <numeric>
#include <string_view>

#include "pipeline/error_origin.h"
#include "pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr std::chrono::minutes kStallLogInterval{1};
/// The pipeline's readiness is checked only at this interval, because building its status message
/// in every event loop iteration is too slow.
constexpr std::chrono::milliseconds kReadinessInterval{100};
/// Extends the stall timeout under exactly_once, where records are acknowledged only on commit.
constexpr std::chrono::milliseconds kCommitAllowance{2'000};

std::chrono::milliseconds stall_timeout(const PipelineConfig& config) {
  const std::chrono::milliseconds timeout(config.limits.stall_timeout_ms);
  if (config.delivery.guarantee != Delivery::exactly_once) {
    return timeout;
  }
  return std::max(timeout,
                  std::chrono::milliseconds(config.delivery.transaction_max_ms) + kCommitAllowance);
}

/// Appends `cause` unless it is there already, since several components may report the same error.
void add_cause(std::string& causes, std::string_view label, const std::string& cause) {
  if (causes.find(cause) == std::string::npos) {
    causes.append(causes.empty() ? "" : "; ").append(label).append(cause);
  }
}

}  // namespace

StallWatch::Sample Pipeline::progress_sample() const {
  // Waiting for an operator or the database is not a stall; readiness() reports it separately.
  const bool excused = relay_->paused_by_operator() || !observer_->source_trouble().empty() ||
                       relay_->source_state() == SourceState::waiting;
  const bool given_back = polling_ && polling_->rows_overdue() && !relay_->paused_by_operator();
  const bool pending = given_back || (relay_->pending_records() > 0 &&
                                      (!excused || !sink_->events().stall_reason().empty()));
  // In polling mode, acknowledged rows count as progress only once their whole batch is done,
  // because an abandoned batch is resent from its first row.
  const std::optional<AckTracker::Front> front = relay_->tracker().front();
  return {pending, meter_->transactions_acked(), front && !polling_ ? front->row.index : 0};
}

std::optional<MonoTime> Pipeline::waiting_since() const {
  if (relay_->phase() == Phase::stopped) {
    return std::nullopt;
  }
  const bool saves = !released() && relay_->source_state() == SourceState::streaming;
  return earliest(stall_watch_.waiting_since(),
                  saves ? sink_->checkpoint_pending_since() : std::nullopt);
}

void Pipeline::watch_progress(Now now) {
  const auto elapsed = [now](MonoTime since) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(now.mono - since);
  };
  if (relay_->phase() == Phase::stopped) {
    stalled_.reset();
    return;
  }
  stall_watch_.note(progress_sample(), now.mono);
  const std::optional<MonoTime> since = waiting_since();
  if (!since || now.mono - *since < stall_timeout(config_)) {
    if (stalled_) {
      observer_->on_stall_over(elapsed(stalled_->since));
      stalled_.reset();
    }
    return;
  }
  if (!stalled_ || now.mono >= stalled_->logged_at + kStallLogInterval) {
    stalled_ = Stalled{stalled_ ? stalled_->since : *since, now.mono};
    const Stall found = *stall();
    observer_->on_stall(found.side, {ErrorKind::transient, found.reason, {}, found.code},
                        elapsed(stalled_->since));
  }
}

void Pipeline::watch_readiness(Now now) {
  if (now.mono - readiness_seen_at_ < kReadinessInterval && relay_->phase() != Phase::stopped) {
    return;
  }
  readiness_seen_at_ = now.mono;
  if (readiness().ready) {
    unready_since_.reset();
  } else if (!unready_since_) {
    unready_since_ = stalled_ ? stalled_->since : now.mono;
  }
}

std::optional<MonoTime> Pipeline::stall_deadline() const {
  const std::optional<MonoTime> since = waiting_since();
  if (!since) {
    return std::nullopt;
  }
  const MonoTime due =
      stalled_ ? stalled_->logged_at + kStallLogInterval : *since + stall_timeout(config_);
  return earliest(due, stall_watch_.deadline());
}

std::optional<Stall> Pipeline::stall() const {
  if (!stalled_ || released()) {
    return std::nullopt;
  }
  const auto because = [this](const char* side, const std::string& reason) {
    const auto waited = clock_.now().mono - stalled_->since;
    return Stall{std::chrono::duration_cast<std::chrono::seconds>(waited), side, reason,
                 error_name_in(reason)};
  };
  // If the oldest pending write is a checkpoint, blame the checkpoint table and not the broker.
  if (keyed() != nullptr && waiting_since() != stall_watch_.waiting_since()) {
    const std::string store = checkpoint_trouble();
    return because("checkpoints", store.empty() ? "the table has not answered a write" : store);
  }
  const char* const sink = sink_words().section;
  if (const std::string overdue = sink_->events().stall_reason(); !overdue.empty()) {
    return because(sink, overdue);
  }
  // Blame a stall on the dead-letter table before the sink: under exactly_once, the Kafka
  // transaction cannot commit until its dead letters are stored.
  const std::string table = letters_ ? letters_->trouble() : std::string();
  if (relay_->tracker().in_flight(AckTracker::Place::dead_letters) > 0 || !table.empty()) {
    return because("dead_letters", table.empty() ? "the table has not answered a write" : table);
  }
  if (const std::string store = checkpoint_trouble(); !store.empty()) {
    return because("checkpoints", store);
  }
  if (const std::string broker = sink_trouble(); !broker.empty()) {
    return because(sink, broker);
  }
  if (const std::string held = relay_->trouble(); !held.empty()) {
    return because("relay", held);
  }
  return because(sink, "no broker has acknowledged the oldest write");
}

std::string Pipeline::sink_trouble() const {
  std::string causes;
  // sink_error() may hold an error of the checkpoint table. Omit that, as it is not the broker's.
  const std::optional<Error>& error = relay_->sink_error();
  if (error && checkpoint_trouble().find(error->message) == std::string::npos) {
    causes = describe(*error);
  }
  add_cause(causes, "", sink_->broker_trouble());
  return causes;
}

std::string Pipeline::broker_trouble() const {
  if (released()) {
    return {};
  }
  std::string causes = sink_trouble();
  if (const auto found = stall(); found && std::string_view(found->side) == sink_words().section) {
    add_cause(causes, "", found->reason);
  }
  return causes;
}

/// Explains why the pipeline is not streaming. It is not called while the relay is a standby.
std::string Pipeline::connection_trouble() const {
  if (relay_->source_state() == SourceState::streaming) {
    const std::string store = keyed() != nullptr ? "checkpoints" : sink_words().section;
    const bool told = !sink_trouble().empty() || !checkpoint_trouble().empty();
    return told ? "" : store + ": reading the slot's position";
  }
  const std::string& trouble = observer_->source_trouble();
  if (trouble.empty()) {
    return relay_->sink_error() ? "" : "database: connecting";
  }
  return "database: " + trouble;
}

Pipeline::Readiness Pipeline::readiness() const {
  const Phase phase = relay_->phase();
  if (relay_->stop_error()) {
    return {false, "stopped: " + describe(*relay_->stop_error())};
  }
  if (phase == Phase::draining || phase == Phase::finishing || phase == Phase::stopped) {
    return {false, std::string(to_string(phase)) + ": asked to stop"};
  }
  const bool standby = std::string_view(role()) == "standby";
  const bool streams = phase == Phase::streaming || phase == Phase::paused;
  std::string causes = standby || streams ? std::string() : connection_trouble();
  add_cause(causes, "", relay_->trouble());
  if (const std::optional<Error> slot = polling_ ? polling_->slot_trouble() : std::nullopt) {
    add_cause(causes, "database: ", describe(*slot));
  }
  add_cause(causes, std::string(sink_words().section) + ": ", broker_trouble());
  add_cause(causes, "checkpoints: ", checkpoint_trouble());
  if (const std::optional<Stall> found = stall()) {
    const bool letters = std::string_view(found->side) == "dead_letters";
    add_cause(causes, letters ? "dead letters: " : std::string(found->side) + ": ", found->reason);
    return {false, "stalled: nothing acknowledged for " + std::to_string(found->duration.count()) +
                       " s: " + causes};
  }
  // Phase::paused includes backpressure, but "paused" is shown only for an operator's pause.
  const bool backpressure = phase == Phase::paused && !relay_->paused_by_operator();
  if (!causes.empty()) {
    return {false, std::string(backpressure ? "waiting" : to_string(phase)) + ": " + causes};
  }
  if (standby) {
    return {true, polling_
                      ? "standby: a slot exists, so events are streamed from the WAL and not polled"
                      : "standby: the slot is held by another process"};
  }
  if (source_ && source_->awaits_first_look()) {
    return {false, "starting: reading the catalog"};
  }
  return {true, (backpressure ? "streaming, waiting for acknowledgements" : to_string(phase)) +
                    snapshot_words()};
}

std::string Pipeline::snapshot_words() const {
  const SnapshotStatus status = snapshot_ ? snapshot_->status() : SnapshotStatus{};
  if (status.state != SnapshotStatus::State::reading) {
    return {};
  }
  return ": publishing rows older than the slot, " + std::to_string(status.rows) +
         (status.total ? " of " + std::to_string(*status.total) : "") + " so far";
}

std::vector<Error> Pipeline::table_problems() const {
  if (released()) return {};
  std::vector<Error> problems = polling_ ? polling_->table_problems() : source_->table_problems();
  if (cleaner_) {
    const std::vector<Error> uncleaned = cleaner_->table_problems();
    problems.insert(problems.end(), uncleaned.begin(), uncleaned.end());
  }
  return problems;
}

std::uint64_t Pipeline::pending_events() const {
  return std::max(relay_->pending_records(), waiting_rows_ ? waiting_rows_->count() : 0);
}

const char* Pipeline::role() const {
  if (polling_ && polling_->stands_by()) {
    return "standby";
  }
  switch (relay_->source_state()) {
    case SourceState::waiting:
      return "standby";
    case SourceState::streaming:
    case SourceState::finishing:
      return "active";
    case SourceState::closed:
    case SourceState::opening:
    case SourceState::asking:
      break;
  }
  return "none";
}

std::uint64_t Pipeline::progress_mark() const {
  using Numbers = std::array<std::uint64_t, sizeof(RelayCounters) / sizeof(std::uint64_t)>;
  const auto counters = std::bit_cast<Numbers>(relay_->counters());
  std::uint64_t mark = std::accumulate(counters.begin(), counters.end(), std::uint64_t{0});
  mark += polling_ ? polling_->opens() + polling_->batches() + polling_->answers()
                   : source_->opens() + source_->control_reconnects();
  mark += relay_->tracker().received_lsn().to_wire() + relay_->tracker().flushed_lsn().to_wire();
  mark += static_cast<std::uint64_t>(relay_->source_state()) +
          (static_cast<std::uint64_t>(relay_->phase()) << 8U);
  if (const std::optional<SlotHealth>& health = slot_health()) {
    mark += static_cast<std::uint64_t>(health->seen_at.time_since_epoch().count());
  }
  return mark;
}

bool Pipeline::owes_progress(Now now) const {
  const std::optional<MonoTime> due = relay_->deadline(now);
  return (due && *due <= now.mono) || (source_ && source_->state() == SourceState::streaming);
}

}  // namespace outrider
