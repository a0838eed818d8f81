#include "service/admin/control_status.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/version.h"
#include "service/admin/gap_words.h"
#include "service/admin/reload_job.h"
#include "service/admin/skip_job.h"
#include "service/admin/status_fault.h"
#include "service/admin/status_health.h"
#include "service/admin/table_problems.h"

namespace outrider {
namespace {

/// The names are those of the metrics without prefix and suffix.
constexpr std::pair<const char*, std::uint64_t RelayCounters::*> kCounters[] = {
    {"events_failed", &RelayCounters::refused},
    {"events_filtered", &RelayCounters::filtered},
    {"dead_letters", &RelayCounters::dead_letters},
    {"dead_letter_followers", &RelayCounters::followers},
    {"transactions", &RelayCounters::transactions},
    {"known_rows", &RelayCounters::known_rows},
    {"pauses", &RelayCounters::pauses},
    {"source_losses", &RelayCounters::source_losses},
    {"producer_restarts", &RelayCounters::sink_restarts},
};

const char* place_of(const PipelineConfig& config) {
  if (!config.dead_letters.topic.empty()) {
    return "topic";
  }
  return polls(config) || needs_dead_letter_table(config) ? "table" : "none";
}

void append_error(JsonWriter& json, const Error& error) {
  json.open_object().name("kind").text(to_string(error.kind));
  json.name("message").text(error.message).name("hint").text(error.hint);
  json.name("code").text(error.code).close_object();
}

}  // namespace

void append_process_status(JsonWriter& json, MonoTime started,
                           const std::vector<const ControlTarget*>& targets, Now now,
                           const CommandAccess& access, const ConfigControl* config) {
  json.open_object().name("schema_version").number(kStatusSchemaVersion);
  json.name("version").text(kVersion).name("pid").number(std::int64_t{getpid()});
  json.name("uptime_s")
      .number(std::int64_t{
          std::chrono::duration_cast<std::chrono::seconds>(now.mono - started).count()});
  json.name("control_socket");
  access.control_socket.empty() ? json.null() : json.text(access.control_socket);
  append_texts(json, "config_args", access.config_args);
  json.name("config_file");
  append_file_status(json, config != nullptr ? config->file_status() : std::nullopt, now);
  json.name("pipelines").open_array();
  for (const ControlTarget* target : targets) {
    target->append_status(json, now);
  }
  json.close_array().close_object();
}

void PipelineTarget::append_status(JsonWriter& json, Now now) const {
  const Relay& relay = current().relay();
  const Pipeline::Readiness readiness = supervised_.readiness();
  const PipelineConfig& config = current().config();
  json.open_object().name("name").text(current().name());
  json.name("phase").text(to_string(relay.phase()));
  json.name("ready").boolean(readiness.ready).name("reason").text(readiness.reason);
  append_fault(json, supervised_, now);
  json.name("alive").boolean(!supervised_.stuck(now.mono));
  json.name("role").text(current().role());
  json.name("paused_by_operator").boolean(relay.paused_by_operator());
  json.name("guarantee")
      .text(config.delivery.guarantee == Delivery::exactly_once ? "exactly_once" : "at_least_once");
  const WalSource* wal = current().wal();
  json.name("paused_for_all").boolean(relay.paused_for_all());
  json.name("can_pause_all").boolean(wal != nullptr && wal->peers().has_tables());
  json.name("active_relay").text(current().active_relay());
  append_companions(json, current());
  json.name("mode").text(wal != nullptr ? "wal" : "polling");
  json.name("slot").text(wal != nullptr ? config.source.slot : std::string());
  json.name("plugin");
  wal != nullptr&& relay.ever_streamed() ? json.text(to_string(wal->plan().plugin)) : json.null();
  append_positions(json);
  json.name("oldest_unconfirmed_age_s");
  const std::optional<WallTime> oldest = relay.tracker().oldest_commit_time();
  const auto age =
      oldest ? std::max(now.wall - *oldest, WallTime::duration(0)) : WallTime::duration(0);
  json.number(std::int64_t{std::chrono::duration_cast<std::chrono::seconds>(age).count()});
  append_snapshot(json);
  append_recovery(json);
  append_counters(json);
  append_limits(json, current());
  append_catch_up(json, current(), readiness.ready, now);
  append_slot_health(json, current(), now);
  append_connections(json, current());
  append_recent_transactions(json, current(), now);
  append_latency(json, current());
  append_sink(json, current(), now);
  append_stuck_event(json, current().released() ? nullptr : &relay, now);
  append_letters(json, now);
  append_links(json);
  append_gaps(json, current().shown_gaps(), &current().observer());
  append_table_problems(json, current().table_problems());
  append_cleanup_obstacles(json, current().cleaner() != nullptr ? current().cleaner()->obstacles()
                                                                : std::vector<CleanupObstacle>());
  append_failure(json);
  append_recent_errors(json, current());
  json.close_object();
}

void PipelineTarget::append_positions(JsonWriter& json) const {
  const Relay& relay = current().relay();
  const AckTracker& tracker = relay.tracker();
  json.name("received_lsn").text(current().at_server(tracker.received_lsn()).to_string());
  json.name("flushed_lsn").text(current().at_server(tracker.flushed_lsn()).to_string());
  json.name("confirmed_lsn").text(current().at_server(relay.confirmed_lsn()).to_string());
  json.name("in_flight_records").number(tracker.in_flight_records());
  json.name("in_flight_bytes").number(tracker.in_flight_bytes());
}

void PipelineTarget::append_snapshot(JsonWriter& json) const {
  const SnapshotSource* snapshot = current().snapshot();
  const SnapshotStatus status = snapshot != nullptr ? snapshot->status() : SnapshotStatus{};
  json.name("snapshot").open_object().name("state").text(to_string(status.state));
  json.name("table").text(status.table).name("published").number(status.rows).name("total");
  status.total ? json.number(*status.total) : json.null();
  json.close_object();
}

void PipelineTarget::append_recovery(JsonWriter& json) const {
  const RecoverySource* recovery = current().recovery();
  const RecoveryStatus status = recovery != nullptr ? recovery->status() : RecoveryStatus{};
  json.name("recovery").open_object().name("running").boolean(status.is_running);
  json.name("sent").number(status.rows).name("total");
  status.total ? json.number(*status.total) : json.null();
  json.name("finished").number(status.finished).name("all_rows").number(status.all_rows);
  json.close_object();
}

void PipelineTarget::append_counters(JsonWriter& json) const {
  json.name("counters").open_object();
  json.name("events_published").number(current().published_events());
  json.name("events_produced").number(current().produced_events());
  for (const auto& [label, member] : kCounters) {
    json.name(label).number(current().relay().counters().*member);
  }
  json.close_object();
}

void PipelineTarget::append_letters(JsonWriter& json, Now now) const {
  const RetryProgress& retry = current().relay().retry_progress();
  const DeadLetterReader* place = current().dead_letters();
  json.name("dead_letters").open_object();
  json.name("place").text(place_of(current().config()));
  json.name("ready").boolean(place != nullptr && place->ready());
  json.name("trouble").text(place != nullptr ? describe(place->trouble()) : std::string());
  json.name("stored").number(current().relay().counters().dead_letters);
  json.name("retried").number(current().meter().retried_delivered());
  json.name("parked_keys").number(std::uint64_t{current().relay().parked_keys()});
  json.name("retry_running").boolean(retry.running);
  append_letter_summary(json, current(), now);
  json.close_object();
}

void PipelineTarget::append_links(JsonWriter& json) const {
  json.name("database_trouble").text(describe(current().source_trouble()));
  const std::string broker = describe(current().broker_trouble());
  json.name("sink_trouble").text(broker);
  json.name("kafka_trouble").text(current().config().sink() == SinkKind::kafka ? broker : "");
  json.name("checkpoint_trouble").text(describe(current().checkpoint_trouble()));
  json.name("receipts").boolean(current().writes_receipts());
  json.name("relay_trouble").text(describe(current().relay_trouble()));
  json.name("stop_error");
  if (Trouble error = supervised_.lasting_error()) {
    error->hint = current().observer().advice(error->hint);
    append_error(json, *error);
  } else {
    json.null();
  }
}

void PipelineTarget::append_failure(JsonWriter& json) const {
  json.name("failed").boolean(supervised_.has_lasting_failure());
  json.name("under_repair").boolean(supervised_.is_under_repair());
  json.name("restarting").boolean(supervised_.restarting());
  json.name("restarts").number(supervised_.restarts());
  json.name("stall");
  if (const std::optional<Stall> stall = current().stall()) {
    json.open_object().name("seconds").number(std::int64_t{stall->duration.count()});
    json.name("side").text(current().observer().name_of(stall->why.side));
    json.name("code").text(stall->why.code);
    json.name("reason").text(describe(stall->why)).close_object();
  } else {
    json.null();
  }
}

ControlTarget::Health PipelineTarget::health() const {
  Pipeline::Readiness readiness = supervised_.readiness();
  return {readiness.ready,
          supervised_.has_lasting_failure() ? supervised_.lasting_error() : std::nullopt,
          std::move(readiness.reason), unready_cause(supervised_)};
}

Result<> PipelineTarget::request_restart() {
  if (!load_) {
    return supervised_.request_restart(current().config());
  }
  OUTRIDER_TRY(PipelineConfig config, load_(name()));
  return supervised_.request_restart(std::move(config));
}

Error PipelineTarget::not_running() const {
  return {ErrorKind::transient,
          "pipeline \"" + name() + "\" is not running",
          "see why with \"outrider status\", and start it with \"outrider restart\"",
          {}};
}

Result<std::unique_ptr<Republish>> PipelineTarget::republish(const RepublishOrder& order) {
  // A repair sends rows ahead of the stream.
  if (current().released() && (order.missing || !supervised_.is_under_repair())) {
    return fail(not_running());
  }
  if (order.missing) OUTRIDER_TRY(require_active());
  return current().republish(order);
}

Result<> PipelineTarget::require_active() const {
  const std::string active = current().active_relay();
  if (active.empty()) return {};
  return fail(ErrorKind::transient,
              "this relay is a standby of pipeline \"" + name() + "\", so nothing was done",
              "ask the relay that holds the slot: " + active, kStandbyCode);
}

Result<GapBook*> PipelineTarget::gaps() {
  if (current().gaps() != nullptr || current().wal() == nullptr) return current().gaps();
  OUTRIDER_TRY(require_active());
  return fail(ErrorKind::transient,
              "pipeline \"" + name() + "\" does not hold its slot, and so does not know its gaps",
              "ask the relay that holds the slot, or run \"outrider doctor\"");
}

Result<Relay*> PipelineTarget::running_relay() {
  if (current().released()) {
    return fail(not_running());
  }
  OUTRIDER_TRY(require_active());
  return &current().relay();
}

void PipelineTarget::pause(Now) { current().relay().pause(); }

void PipelineTarget::resume(Now) { current().relay().resume(); }

Error PipelineTarget::no_letters() const {
  if (current().released()) {
    return not_running();
  }
  const DeadLetterConfig& config = current().config().dead_letters;
  if (!config.topic.empty()) {
    return {ErrorKind::configuration,
            "pipeline \"" + current().name() + "\" keeps its dead letters in the topic \"" +
                config.topic + "\"",
            "read them there with a consumer; only a table can be listed and retried from",
            {}};
  }
  return {ErrorKind::configuration,
          "pipeline \"" + current().name() + "\" keeps no dead letters",
          "set dead_letters.on_poison to dead_letter or park_key to keep them in a table",
          {}};
}

bool PipelineTarget::start_retry(const RetryRequest& request) {
  if (PollingLetters* letters = current().polled_letters()) {
    return letters->start_retry(request.filter);
  }
  return current().relay().start_retry(request);
}

bool PipelineTarget::hold_retries(bool on) { return current().relay().hold_retries(on); }

void PipelineTarget::retry_parked_key(const std::string& key) {
  current().relay().retry_parked_key(key);
}

RetryProgress PipelineTarget::retry_progress() const {
  if (const PollingLetters* letters = current().polled_letters()) {
    RetryProgress progress;
    progress.running = letters->retrying();
    progress.queued = letters->retried();
    return progress;
  }
  return current().relay().retry_progress();
}

}  // namespace outrider
