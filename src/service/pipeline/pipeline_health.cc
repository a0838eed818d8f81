// Pipeline's health reporting: readiness, stalls, role and liveness.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "postgres/recovery/reconciler.h"
#include "postgres/snapshot/snapshot_reader.h"
#include "service/pipeline/pipeline.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

constexpr std::chrono::minutes kStallLogInterval{1};
constexpr std::chrono::seconds kNewCauseGap{5};
/// The pipeline's readiness is checked only at this interval, because building its status message
/// in every event loop iteration is too slow.
constexpr std::chrono::milliseconds kReadinessInterval{100};
/// Extends the stall timeout under exactly_once, where records are acknowledged only on commit.
constexpr std::chrono::milliseconds kCommitAllowance{2'000};
/// The source is asked about its progress once in each of its intervals, so a stall needs several.
constexpr int kSourceIntervalsMin = 3;
/// Extends the source's timeout while the walsender computes without any sign of progress.
constexpr std::chrono::seconds kComputingAllowance{5};
/// A snapshot begins by counting its rows.
constexpr std::chrono::milliseconds kSnapshotTimeoutMin =
    SnapshotReader::kCountPatience + std::chrono::seconds(1);
/// A key that waits for less than this is not worth a word.
constexpr std::chrono::seconds kNotableWait{2};
/// A turn that comes this much too late shows that the process itself did not run.
constexpr std::chrono::seconds kOverslept{2};

std::chrono::milliseconds source_timeout(const PipelineConfig& config) {
  const SourceConfig& source = config.source;
  const std::int64_t interval =
      polls(config) ? source.polling.interval_ms : source.watch_interval_ms;
  return std::chrono::milliseconds(
      std::max(config.limits.stall_timeout_ms, kSourceIntervalsMin * interval));
}

std::chrono::milliseconds stall_timeout(const PipelineConfig& config) {
  const std::chrono::milliseconds timeout(config.limits.stall_timeout_ms);
  if (config.delivery.guarantee != Delivery::exactly_once) {
    return timeout;
  }
  return std::max(timeout,
                  std::chrono::milliseconds(config.delivery.transaction_max_ms) + kCommitAllowance);
}

/// As describe(), for a line that may be cut: the hint comes last. Only a refused login or
/// handshake keeps the library's text, which says what was refused.
std::string brief(Error error) {
  if (error.cause != ErrorCause::login && error.cause != ErrorCause::tls) {
    error.message = error.headline();
  }
  const std::string hint = std::exchange(error.hint, {});
  return describe(error) + (hint.empty() ? "" : "; hint: " + hint);
}

/// The database has answered that the slot is missing, which outdates the source's last error.
bool awaits_sink_for_slot(const Pipeline& pipeline) {
  return !pipeline.released() && pipeline.relay().source_state() == SourceState::asking &&
         pipeline.client_trouble();
}

}  // namespace

StallWatch::Sample Pipeline::progress_sample() const {
  // Waiting for an operator or the database is not a stall; readiness() reports it separately.
  const bool excused = relay_->paused_by_operator() || observer_->source_trouble() ||
                       relay_->source_state() == SourceState::waiting;
  const bool given_back = polling_ && polling_->rows_overdue() && !relay_->paused_by_operator();
  const bool pending = given_back || (relay_->pending_records() > 0 && !relay_->lone_wait() &&
                                      (!excused || sink_->events().stall_reason()));
  // In polling mode, acknowledged rows count as progress only once their whole batch is done,
  // because an abandoned batch is resent from its first row.
  const std::optional<AckTracker::Front> front = relay_->tracker().front();
  return {pending, meter_->transactions_acked(), front && !polling_ ? front->row.index : 0};
}

// The one rule for the source: while work lies ahead of it, something has to advance. A record that
// waits for the sink holds the source back, and is the sink's stall.
void Pipeline::watch_source(Now now) {
  const bool held = relay_->phase() == Phase::paused;
  const bool standby = source_ && relay_->source_state() == SourceState::waiting;
  SourceProgress own = source_ ? source_->progress(now.mono)
                               : SourceProgress{!polling_->stands_by(), polling_->finished_polls()};
  // The stream may go on beside a snapshot, but its events wait for the snapshot's end.
  if (snapshot_ && snapshot_->reads_tables() && !standby) own = {true, snapshot_->answers()};
  const bool recovers = recovery_ && recovery_->is_running() && !standby;
  if (recovers) own = {true, own.advances + recovery_->answers()};
  // A poller that connects reads its table's indexes, and so waits for a lock as a poll does.
  const bool reads = relay_->phase() == Phase::streaming || (polling_ && observer_->lock_wait());
  const bool awaits_sink = relay_->pending_records() > 0 && !relay_->lone_wait();
  if (relay_->stopping() || awaits_sink || relay_->trouble() ||
      ((held || recovers) && (sink_trouble() || checkpoint_trouble()))) {
    own.work_ahead = false;
  } else if (!reads && !held && !standby) {
    // A source that connects is not ready anyway, but reconnecting is no progress.
    if (!stalled_ || !stalled_->of_source) source_watch_.suspend(now.mono);
    return;
  }
  const RelayCounters& done = relay_->counters();
  const std::uint64_t rows = done.events + done.dead_letters + done.known_rows + done.transactions;
  source_watch_.note(own.work_ahead, rows + own.advances, now.mono);
}

/// Longer where the server is known to be at work that shows no progress.
std::chrono::milliseconds Pipeline::source_patience() const {
  const std::chrono::milliseconds timeout = source_timeout(config_);
  if ((stalled_ && stalled_->of_source) || observer_->lock_wait()) return timeout;
  if (snapshot_ && snapshot_->reads_tables()) return std::max(timeout, kSnapshotTimeoutMin);
  return source_ && source_->server_computes() ? timeout + kComputingAllowance : timeout;
}

std::optional<MonoTime> Pipeline::unacknowledged_since() const {
  const bool saves = relay_->source_state() == SourceState::streaming;
  return earliest(stall_watch_.waiting_since(),
                  saves ? sink_->checkpoint_pending_since() : std::nullopt);
}

std::optional<Pipeline::Wait> Pipeline::longest_wait() const {
  std::optional<Wait> wait;
  if (const std::optional<MonoTime> since = unacknowledged_since()) {
    wait = Wait{*since, std::max(*since, awake_since_) + stall_timeout(config_), false};
  }
  if (const std::optional<MonoTime> since = source_watch_.waiting_since()) {
    const MonoTime due = std::max(*since, awake_since_) + source_patience();
    if (!wait || due < wait->stalls_at) wait = Wait{*since, due, true};
  }
  return wait;
}

void Pipeline::watch_progress(Now now) {
  const auto elapsed = [now](MonoTime since) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(now.mono - since);
  };
  if (relay_->phase() == Phase::stopped) {
    stalled_.reset();
    return;
  }
  const bool due = stall_due_ && now.mono >= *stall_due_;
  if (due && !stalled_ && now.mono > *stall_due_ + kOverslept) {
    awake_since_ = now.mono;  // Nobody else is to blame for that time.
  }
  stall_watch_.note(progress_sample(), now.mono);
  if (due || stalled_ || now.mono - readiness_seen_at_ >= kReadinessInterval) {
    watch_source(now);
  }
  const std::optional<Wait> wait = longest_wait();
  if (!wait || now.mono < wait->stalls_at) {
    if (stalled_) {
      observer_->on_stall_over(elapsed(stalled_->since));
      stalled_.reset();
    }
    return;
  }
  // The source's cause may be found only after the stall has begun.
  const bool news = stalled_ && wait->of_source && now.mono >= stalled_->logged_at + kNewCauseGap &&
                    source_stall().code != stalled_->logged_code;
  if (!stalled_ || news || now.mono >= stalled_->logged_at + kStallLogInterval ||
      stalled_->of_source != wait->of_source) {
    stalled_ = Stalled{stalled_ ? stalled_->since : wait->since, now.mono, wait->of_source,
                       stalled_ ? stalled_->acknowledged : relay_->counters().acknowledged};
    const Error why = wait->of_source ? on_side(ErrorSide::database, source_stall()) : sink_stall();
    stalled_->logged_code = why.code;
    observer_->on_stall(why, elapsed(stalled_->since));
  }
}

std::optional<StuckEvent> Pipeline::waiting_key() const {
  const std::optional<StuckEvent> event = released() ? std::nullopt : relay_->lone_wait();
  return event && clock_.now().mono - event->since >= kNotableWait ? event : std::nullopt;
}

void Pipeline::watch_waiting_key(Now now) {
  const std::optional<StuckEvent> event =
      now.mono >= next_waiting_key_note_ ? waiting_key() : std::nullopt;
  if (!event || now.mono - event->since < stall_timeout(config_)) return;
  next_waiting_key_note_ = now.mono + kStallLogInterval;
  observer_->on_waiting_key(
      *event, std::chrono::duration_cast<std::chrono::milliseconds>(now.mono - event->since));
}

void Pipeline::watch_readiness(Now now) {
  if (now.mono - readiness_seen_at_ < kReadinessInterval && relay_->phase() != Phase::stopped) {
    return;
  }
  readiness_seen_at_ = now.mono;
  watch_waiting_key(now);
  if (relay_->ever_streamed() && relay_->source_state() == SourceState::asking) {
    observer_->on_slot_missing();
  }
  if (readiness().ready) {
    unready_since_.reset();
    observer_->on_ready();
  } else if (!unready_since_) {
    unready_since_ = stalled_ ? stalled_->since : now.mono;
  }
}

std::optional<MonoTime> Pipeline::stall_deadline() const {
  const std::optional<Wait> wait =
      relay_->phase() == Phase::stopped ? std::nullopt : longest_wait();
  if (!wait) {
    return std::nullopt;
  }
  return earliest(stalled_ ? stalled_->logged_at + kStallLogInterval : wait->stalls_at,
                  stall_watch_.deadline());
}

std::optional<Stall> Pipeline::stall() const {
  if (!stalled_ || released()) {
    return std::nullopt;
  }
  const auto waited = clock_.now().mono - stalled_->since;
  return Stall{std::chrono::duration_cast<std::chrono::seconds>(waited),
               stalled_->of_source ? on_side(ErrorSide::database, source_stall()) : sink_stall()};
}

Error Pipeline::source_stall() const {
  if (const Trouble lost = source_trouble()) {
    return *lost;
  }
  if (relay_->phase() == Phase::paused) {
    return on_side(ErrorSide::relay,
                   transient("the relay has stopped reading", "see \"outrider status\" and the log",
                             "NO_PROGRESS"));
  }
  if (const Trouble lock = observer_->lock_wait()) {
    return *lock;
  }
  if (recovery_ && recovery_->is_running() && relay_->source_state() != SourceState::waiting) {
    return recovery_->wait().value_or(transient("PostgreSQL does not answer the recovery's query",
                                                "look for outrider_snapshot in pg_stat_activity",
                                                "NO_PROGRESS"));
  }
  if (snapshot_ && snapshot_->reads_tables() && relay_->source_state() != SourceState::waiting) {
    return transient("PostgreSQL does not answer the snapshot's query",
                     "look for outrider_snapshot in pg_stat_activity", "NO_PROGRESS");
  }
  return source_ ? source_->hold_up(clock_.now().mono) : polling_->hold_up();
}

Error Pipeline::sink_stall() const {
  const Error unanswered = transient("the table has not answered a write");
  const Trouble store = checkpoint_trouble();
  // If the oldest pending write is a checkpoint, blame the checkpoint table and not the broker.
  if (keyed() != nullptr && unacknowledged_since() != stall_watch_.waiting_since()) {
    return on_side(ErrorSide::checkpoints, store.value_or(unanswered));
  }
  if (const Trouble overdue = sink_->events().stall_reason()) {
    return on_side(ErrorSide::sink, *overdue);
  }
  // Blame a stall on the dead-letter table before the sink: under exactly_once, the Kafka
  // transaction cannot commit until its dead letters are stored.
  const Trouble table = letters_ ? letters_->trouble() : Trouble();
  if (relay_->tracker().in_flight(AckTracker::Place::dead_letters) > 0 || table) {
    return on_side(ErrorSide::dead_letters, table.value_or(unanswered));
  }
  for (const Trouble& trouble : {store, sink_trouble(), relay_->trouble()}) {
    if (trouble) return on_side(ErrorSide::relay, *trouble);
  }
  const std::string nobody = config_.sink() == SinkKind::kafka
                                 ? "no broker has"
                                 : std::string(words_of(config_.sink()).name) + " has not";
  return on_side(ErrorSide::sink, transient(nobody + " acknowledged the oldest write"));
}

// After a reconnect the last error stays set until rows flow.
Trouble Pipeline::source_trouble() const {
  if (const Trouble wait = source_ ? source_->creation_wait() : std::nullopt) {
    return on_side(ErrorSide::database, *wait);
  }
  const Trouble& last = observer_->source_trouble();
  const bool own = last && last->side != ErrorSide::sink && std::string_view(role()) == "none";
  return own && !awaits_sink_for_slot(*this) ? last : std::nullopt;
}

Trouble Pipeline::checkpoint_trouble() const {
  if (released()) return {};
  return receipts_ && receipts_->trouble() ? receipts_->trouble() : sink_->checkpoint_trouble();
}

bool Pipeline::writes_receipts() const { return reconciler_ && reconciler_->is_running(); }

Trouble Pipeline::client_trouble() const {
  const Trouble trouble = sink_->broker_trouble();
  return trouble ? on_side(ErrorSide::sink, *trouble) : trouble;
}

Trouble Pipeline::sink_trouble() const {
  const Trouble client = client_trouble();
  const Trouble& lost = relay_->sink_error();
  const bool explains = lost && lost->side == ErrorSide::sink && !(client && is_outage(*client));
  return explains ? lost : client;
}

Trouble Pipeline::broker_trouble() const {
  if (released()) {
    return {};
  }
  if (Trouble trouble = sink_trouble()) {
    return trouble;
  }
  const std::optional<Stall> found = stall();
  return found && found->why.side == ErrorSide::sink ? Trouble(found->why) : std::nullopt;
}

/// Everything that keeps rows from arriving, each once, and what explains the most first.
std::string Pipeline::causes() const {
  std::vector<Error> found;
  const auto add = [&found](ErrorSide side, const Trouble& trouble) {
    if (!trouble) return;
    const Error error = on_side(side, *trouble);
    const auto same = [&error](const Error& each) {
      return each.side == error.side && (each.code == error.code || is_outage(each));
    };
    if (std::ranges::none_of(found, same)) found.push_back(error);
  };
  const bool standby = std::string_view(role()) == "standby";
  const bool streams = relay_->phase() == Phase::streaming || relay_->phase() == Phase::paused;
  const bool connected = relay_->source_state() == SourceState::streaming;
  if (!standby && !streams && !connected && !awaits_sink_for_slot(*this)) {
    add(ErrorSide::database, source_ ? source_->creation_wait() : std::nullopt);
    add(ErrorSide::database, observer_->lock_wait());
    add(ErrorSide::database, observer_->source_trouble());
  }
  if (const Trouble client = client_trouble(); client && is_outage(*client)) add({}, client);
  add(ErrorSide::relay, relay_->trouble());
  add(ErrorSide::database, polling_ ? polling_->slot_trouble() : source_->stuck_holder());
  add(ErrorSide::database, recovery_ ? recovery_->wait() : std::nullopt);
  add(ErrorSide::checkpoints, checkpoint_trouble());
  add(ErrorSide::sink, relay_->sink_error());
  add(ErrorSide::sink, client_trouble());
  if (const std::optional<Stall> stalled = stall()) add({}, stalled->why);
  if (found.empty() && !standby && !streams) {
    add(!connected           ? ErrorSide::database
        : keyed() != nullptr ? ErrorSide::checkpoints
                             : ErrorSide::sink,
        transient(connected ? "reading the slot's position" : "connecting"));
  }
  return join(found, "; ", [this](const Error& error) {
    if (error.side == ErrorSide::relay) return brief(error);
    return replace_all(observer_->name_of(error.side), "_", " ") + ": " + brief(error);
  });
}

Pipeline::Readiness Pipeline::readiness() const {
  const Phase phase = relay_->phase();
  if (relay_->stop_error()) {
    return {false, "stopped: " + describe(*relay_->stop_error())};
  }
  if (phase == Phase::draining || phase == Phase::finishing || phase == Phase::stopped) {
    return {false, std::string(to_string(phase)) + ": asked to stop"};
  }
  const std::string why = causes();
  if (const std::optional<Stall> found = stall()) {
    // Requests that were in flight as the stall began do not count as later deliveries.
    const bool others_arrive =
        keyed() != nullptr ? keyed()->last_delivery() > stalled_->since + std::chrono::seconds(1)
                           : relay_->counters().acknowledged > stalled_->acknowledged;
    if (found->why.side == ErrorSide::sink && others_arrive) {
      return {false, fmt::format("stalled: an event has waited {} s while others arrived: {}",
                                 found->duration.count(), why)};
    }
    return {false, fmt::format("stalled: nothing {} for {} s: {}",
                               stalled_->of_source ? "received" : "acknowledged",
                               found->duration.count(), why)};
  }
  // Phase::paused includes backpressure, but "paused" is shown only for an operator's pause.
  const bool backpressure = phase == Phase::paused && !relay_->paused_by_operator();
  if (!why.empty()) {
    return {false, std::string(backpressure ? "waiting" : to_string(phase)) + ": " + why};
  }
  if (std::string_view(role()) == "standby") {
    return {true, polling_
                      ? "standby: a slot exists, so events are streamed from the WAL and not polled"
                      : "standby: the slot is held by " + source_->slot_holder()};
  }
  if (source_ && source_->awaits_first_look()) {
    const Trouble lock = observer_->lock_wait();
    return {false, "starting: " + (lock ? brief(*lock) : "reading the catalog")};
  }
  return {true, (backpressure ? "streaming, waiting for acknowledgements" : to_string(phase)) +
                    snapshot_words() + (waiting_key() ? "; one key waits for its receiver" : "")};
}

std::string Pipeline::snapshot_words() const {
  if (recovery_ && recovery_->is_running()) {
    const RecoveryStatus recovery = recovery_->status();
    return ": recovering rows from the table, " + std::to_string(recovery.rows) +
           (recovery.total ? " of " + std::to_string(*recovery.total) : "") + " so far";
  }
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
  if (writes_receipts()) {
    std::ranges::copy(reconciler_->problems(), std::back_inserter(problems));
  }
  const std::string unsendable = "delivery.on_missed_rows: send cannot recover a lost slot: ";
  const bool insists = recovery_ && insists_on_recovery(config_);
  if (writes_receipts() && insists) {
    for (const Error& obstacle : receipts_->directory().recovery_obstacles()) {
      problems.push_back(prefixed(unsendable, obstacle));
    }
  } else if (insists && receipts_->state() == ReceiptStore::State::unused) {
    problems.push_back({ErrorKind::configuration, unsendable + "the pipeline has no receipts",
                        "events flow; run \"outrider init --apply\" as an administrator, after "
                        "setting cleanup.time_column if the table's time has another name",
                        ""});
  } else if (writes_receipts() && config_.delivery.receipts == Receipts::on) {
    for (const Error& obstacle : receipts_->directory().obstacles()) {
      problems.push_back(prefixed("a table has no receipts: ", obstacle));
    }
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
