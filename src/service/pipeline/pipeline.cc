#include "service/pipeline/pipeline.h"

#include <limits>
#include <random>
#include <set>
#include <utility>

#include "base/check.h"
#include "config/sink_address.h"
#include "core/route/source_headers.h"
#include "formats/debezium/debezium_mapper.h"
#include "formats/debezium/outbox_columns.h"
#include "formats/registry/framing_mapper.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/recovery/reconciler.h"
#include "postgres/recovery/slot_replacer.h"
#include "service/pipeline/dsn_provider.h"
#include "service/pipeline/file_neighbours.h"
#include "service/pipeline/recent_timestamps.h"
#include "sinks/handler/handler_queue.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// A stop waits so long for a thread of the service to ask for the events in flight.
constexpr milliseconds kHandlerGrace{200};

/// A refused row stays in its table and comes again by itself, so nothing limits how many there
/// are. But a receiver that refuses every row would use up their attempts, so a sink that names its
/// refusals is held back while it delivers none.
void poll(const PipelineConfig& config, EventSink& sink, RelayOptions& options) {
  options.confirm_interval = milliseconds(0);
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  options.limits_only_streaks = sink.refusals() != nullptr;
  if (!options.limits_only_streaks) {
    options.dead_letters.burst = std::numeric_limits<std::int32_t>::max();
  }
  options.dead_letters.parked_keys_max = std::numeric_limits<std::int32_t>::max();
  if (options.dead_letters.on_poison != OnPoison::stop) {
    options.dead_letters.on_poison = config.source.polling.ordering == PollingOrder::per_key
                                         ? OnPoison::park_key
                                         : OnPoison::dead_letter;
  }
}

RelayOptions relay_options(const PipelineConfig& config, EventSink& sink, bool dry_run) {
  RelayOptions options;
  options.in_flight_records_max = static_cast<std::uint64_t>(config.limits.in_flight_records_max);
  options.in_flight_bytes_max = static_cast<std::uint64_t>(config.limits.in_flight_bytes_max);
  options.status_interval = milliseconds(config.source.status_interval_ms);
  options.confirm_interval = milliseconds(config.source.confirm_interval_ms);
  options.checkpoint_pace = WritePace(config.source);
  options.reconnect_first = milliseconds(config.source.reconnect_first_ms);
  options.reconnect_max = milliseconds(config.source.reconnect_max_ms);
  options.shutdown_timeout = milliseconds(config.limits.shutdown_timeout_ms);
  options.yield_time += milliseconds(config.source.slot_poll_interval_ms);
  options.sink_losses_max = static_cast<std::uint32_t>(config.kafka.fatal_errors_max);
  options.random_seed = std::random_device{}();
  options.confirm = !dry_run;
  options.retry_configuration_errors = !dry_run;
  options.slot = slot_policy(config);
  options.slot.witness = options.slot.witness && !dry_run;
  options.dead_letters = config.dead_letters;
  if (polls(config)) {
    poll(config, sink, options);
  }
  if (dry_run) {
    options.dead_letters.on_poison = OnPoison::stop;
    options.dead_letters.on_topic_error = OnTopicError::stop;
  }
  return options;
}

std::unique_ptr<DeadLetterTable> make_dead_letter_table(EventLoop& loop,
                                                        const PipelineConfig& config,
                                                        const WalSource& source,
                                                        RelayLog& observer) {
  const SecretText dsn =
      config.dead_letters.dsn.empty() ? config.source.dsn : config.dead_letters.dsn;
  DeadLetterTableOptions options = dead_letter_table_options(config, dsn_provider(dsn));
  // With Kafka a transaction may wait for a letter; the other sinks go on meanwhile.
  if (config.sink() != SinkKind::kafka) options.store_interval = milliseconds(50);
  options.holder = [&source, is_apart = options.own_dsn]() -> HolderFence {
    if (is_apart || source.slot().in_recovery) return std::nullopt;
    return source.state() == SourceState::streaming ? source.slot().walsender_pid : 0;
  };
  return std::make_unique<DeadLetterTable>(loop, std::move(options), observer.source_notes());
}

/// Also keeps a snapshot's report of lost rows as a gap, which only an operator can close.
NoteSink opening_gaps(NoteSink write, WalSource& source, const Clock& clock) {
  return [write = std::move(write), &source, &clock](const SourceNote& note) {
    write(note);
    if (!note.events_may_be_missing) return;
    const WallTime server_now = clock.now().wall + source.clock_ahead();
    source.gaps().open({.table = "",
                        .until = server_now,
                        .found_at = server_now,
                        .cause = note.message,
                        .rows_may_be_gone = true});
  };
}

}  // namespace

SlotPolicy slot_policy(const PipelineConfig& config) {
  return {config.delivery.witness,
          config.delivery.on_slot_lost,
          makes_slot(config.source),
          config.sink(),
          has_checkpoints_in_source(config),
          sends_missed_rows(config),
          milliseconds(config.source.reconnect_max_ms) + std::chrono::seconds(1),
          config.source.snapshot != SnapshotMode::never,
          insists_on_recovery(config)};
}

bool needs_dead_letter_table(const PipelineConfig& config) {
  const DeadLetterConfig& letters = config.dead_letters;
  return !polls(config) && letters.topic.empty() &&
         (letters.on_poison != OnPoison::stop ||
          letters.on_topic_error == OnTopicError::dead_letter);
}

Result<std::unique_ptr<RecordMapper>> make_mapper(const PipelineConfig& config, WallTime now,
                                                  SchemaIds& ids) {
  OUTRIDER_TRY(check_registry_use(config));
  OUTRIDER_TRY(auto mapper, config.route.router == RouterKind::debezium
                                ? make_debezium_mapper(config.outbox, config.route, config.debezium,
                                                       make_run_id(now), ids)
                                : make_record_mapper(config.outbox, config.route));
  if (config.outbox.source_headers) {
    mapper = with_source_headers(std::move(mapper));
  }
  if (config.schema_registry.framing == Framing::none) {
    return mapper;
  }
  return make_framing_mapper(std::move(mapper), config.schema_registry, ids);
}

Result<std::unique_ptr<Pipeline>> Pipeline::create(EventLoop& loop, Log& log, const Clock& clock,
                                                   const PipelineConfig& config,
                                                   std::FILE* dry_run_out, PipelineStart start) {
  std::unique_ptr<Pipeline> pipeline(new Pipeline(loop, log, clock, config, dry_run_out));
  if (polls(config)) {
    // Positions that are made up are no witness of anything.
    pipeline->config_.delivery.witness = false;
  }
  if (config.outbox.tables.empty() && config.source.snapshot == SnapshotMode::initial) {
    // Messages have no older rows; of the snapshot only the making of the slot remains.
    pipeline->config_.source.snapshot = SnapshotMode::never;
    pipeline->config_.source.create_slot = true;
  }
  pipeline->observer_ = std::make_unique<RelayLog>(
      log, config.name, polls(config) ? std::string() : config.source.slot, config.sink(), clock);
  RelayLog& observer = *pipeline->observer_;
  pipeline->meter_ =
      std::make_unique<PipelineMeter>(observer,
                                      milliseconds(polls(config) ? config.source.polling.interval_ms
                                                                 : config.source.watch_interval_ms),
                                      clock.now().mono);
  pipeline->registry_ = make_schema_registry(config, dry_run_out != nullptr);
  PipelineConfig mapped = config;
  // Polling filters in its query, and marks each row that it has read as sent.
  if (polls(config)) mapped.outbox.filter = {};
  OUTRIDER_TRY(pipeline->mapper_, make_mapper(mapped, clock.now().wall, *pipeline->registry_));
  if (polls(config)) {
    pipeline->mapper_ = with_recent_timestamps(std::move(pipeline->mapper_), clock);
  }
  OUTRIDER_TRY(ChangeSource * source, pipeline->make_source(dry_run_out != nullptr));
  pipeline->follow_file(config);
  if (dry_run_out == nullptr) {
    OUTRIDER_TRY(source, pipeline->add_receipts(*source));
  }
  Result<std::unique_ptr<PipelineSink>> sink = make_failed_sink({});
  if (!start.without_sink) {
    sink = dry_run_out != nullptr
               ? open_dry_run_sink(dry_run_out)
               : open_sink(loop, pipeline->config_, observer, start.handler_queue);
  }
  if (!sink && !start.defer_sink_error) {
    return fail(std::move(sink).error());
  }
  pipeline->sink_ = sink ? std::move(*sink) : make_failed_sink(sink.error());
  RelayPorts ports{*source, pipeline->sink_->events(), pipeline->sink_->checkpoints(),
                   *pipeline->mapper_, *pipeline->meter_};
  ports.journal = pipeline->journal_ = start.journal;
  pipeline->address_ = std::move(start.address);
  pipeline->handler_queue_ = start.handler_queue;
  pipeline->attach_tracer(ports, std::move(start.emit_span));
  if (dry_run_out == nullptr && pipeline->source_) pipeline->attach_slot(ports);
  if (dry_run_out == nullptr && needs_dead_letter_table(config)) {
    pipeline->letters_ = make_dead_letter_table(loop, config, *pipeline->source_, observer);
    pipeline->desk_ = std::make_unique<LetterDesk>(*pipeline->letters_);
    ports.letter_writer = pipeline->letters_.get();
    ports.letter_reader = &pipeline->desk_->for_core();
  } else if (pipeline->polling_) {
    pipeline->attach_polling(ports);
  }
  ports.receipts = pipeline->receipts_.get();
  ports.table_recovery = pipeline->recovery_.get();
  RelayOptions options = relay_options(pipeline->config_, ports.sink, dry_run_out != nullptr);
  options.proven = start.proven;
  pipeline->relay_ = std::make_unique<Relay>(options, ports);
  if (dry_run_out == nullptr && config.cleanup.retention_ms > 0) {
    OUTRIDER_TRY(pipeline->add_cleaner(config));
  }
  return pipeline;
}

Result<> Pipeline::add_cleaner(const PipelineConfig& config) {
  OUTRIDER_TRY(cleaner_,
               OutboxCleaner::create(loop_, with_native_columns(config),
                                     pipelines_elsewhere(config), source_dsn(),
                                     observer_->source_notes(), source_.get(), receipts_.get()));
  return {};
}

/// Returns the source that the core reads.
Result<ChangeSource*> Pipeline::add_receipts(ChangeSource& source) {
  OUTRIDER_TRY(check_receipts_option(config_));
  if (source_) source_->gaps().set_policy(config_.delivery.on_missed_rows);
  if (!wants_receipts(config_)) return &source;
  const NoteSink note = observer_->source_notes();
  receipts_ = std::make_shared<ReceiptTable>(loop_, with_native_columns(config_), source_dsn(),
                                             note, &source_->slot());
  if (slot_policy(config_).recovers) {
    recovery_ = std::make_unique<RecoverySource>(loop_, with_native_columns(config_), source_dsn(),
                                                 note, source, *source_, *receipts_);
    // Only an audit finds the rows of a gap that lie below the floor.
    recovery_->on_ended = [this](bool had_gap) {
      had_gap ? reconciler_->request_audit(clock_.now().mono) : reconciler_->request_round();
    };
  }
  reconciler_ =
      std::make_shared<Reconciler>(loop_, config_.source, source_dsn(), note, *receipts_, *source_,
                                   recovery_ ? &recovery_->late_rows() : nullptr);
  return recovery_ ? recovery_.get() : &source;
}

void Pipeline::attach_slot(RelayPorts& ports) {
  source_->peers().set_address(address_);
  source_->own_slot_as(with_resolved_addresses(with_native_columns(config_)));
  ports.peers = &source_->peers();
  if (config_.delivery.on_slot_lost == OnSlotLost::recreate) source_->recreate_invalidated_slots();
  if (!replaces_before_stop(config_)) return;
  ConnectionOptions options = walsender_options(config_.source, source_dsn());
  options.on_lock_wait = noted_lock_waits("the new slot", observer_->source_notes());
  replacement_ = std::make_unique<SlotReplacer>(libpq_connector(loop_, std::move(options)), config_,
                                                observer_->source_notes());
  ports.replacement = replacement_.get();
}

void Pipeline::attach_polling(RelayPorts& ports) {
  polled_letters_ = std::make_unique<PollingLetters>(loop_, *polling_);
  ports.letter_writer = polled_letters_.get();
  ports.letter_reader = polled_letters_.get();
  waiting_rows_ = std::make_unique<WaitingRows>(loop_, *polling_);
  polling_->learn_settled_from([this](Lsn row) { return relay_->tracker().has_settled(row); });
  polling_->learn_broker_fault_from([&sink = ports.sink] { return !sink.healthy(); });
  observer_->learn_attempts_from([this](Lsn row) { return polling_->attempt_at(row); });
}

void Pipeline::attach_tracer(RelayPorts& ports, SpanTracer::Emit emit_span) {
  emit_span_ = std::move(emit_span);
  if (emit_span_) tracer_ = std::make_unique<SpanTracer>(config_, emit_span_);
  ports.tracer = tracer_.get();
}

/// The stream compares the clocks after the server's answer, and the watch before its query.
void Pipeline::tell_tracer_of_clock() {
  const std::chrono::microseconds at_least = source_->clock_ahead();
  const std::optional<SlotHealth>& health = slot_health();
  tracer_->set_clock_ahead(at_least, health ? health->clock_ahead : std::max(at_least, {}));
}

Result<std::unique_ptr<Pipeline>> Pipeline::successor(const PipelineConfig& config,
                                                      PipelineStart start) const {
  start.journal = journal_;
  start.emit_span = emit_span_;
  start.address = address_;
  start.handler_queue = handler_queue_;
  OUTRIDER_TRY(auto next, create(loop_, log_, clock_, config, dry_run_out_, start));
  next->observer_->inherit(*observer_);
  if (relay_->paused_here()) {
    next->relay_->pause();
  }
  return next;
}

void Pipeline::release(Now now) {
  OUTRIDER_CHECK(relay_->phase() == Phase::stopped, "only a stopped relay leaves its ports alone");
  cleaner_.reset();
  reconciler_.reset();
  if (snapshot_) {
    snapshot_->reader().close();
  }
  if (recovery_) {
    recovery_->drop_run();
  }
  if (receipts_) {
    receipts_->disconnect();
  }
  desk_.reset();
  letters_.reset();
  polled_letters_.reset();
  waiting_rows_.reset();
  if (polling_) {
    polling_->retire(relay_->stop_error().has_value());
  }
  if (!sink_->leave_loop()) {
    sink_.reset();
    return;
  }
  closing_.emplace(
      [sink = std::move(sink_)]() mutable {
        sink.reset();
        return true;
      },
      now.mono);
}

DsnProvider Pipeline::source_dsn() const { return dsn_provider(config_.source.dsn); }

void Pipeline::turn(Now now) {
  if (released()) {
    if (closing_ && closing_->poll(now.mono).has_value()) {
      closing_.reset();
    }
    return;
  }
  // It takes a system call, and only a turn that is late needs to know.
  if (now.mono - work_noted_at_ >= std::chrono::milliseconds(10)) {
    work_noted_at_ = now.mono;
    relay_->note_work(thread_time());
  }
  registry_->drive(now.mono);
  if (awaits_handler_to_stop() &&
      handler_queue_->unattended_since().value_or(now.mono) + kHandlerGrace <= now.mono) {
    relay_->skip_drain();
  }
  if (tracer_ && source_) tell_tracer_of_clock();
  if (handler_queue_ != nullptr && source_) tell_sink_of_unsent(now);
  relay_->turn(now);
  // An error closes the reader, and the next stream takes a new snapshot.
  if (RowReader* const reader = resting_reader()) (void)reader->drive(now);
  if (desk_) {
    observe_letters(now);
    desk_->drive(now);
  }
  if (waiting_rows_) {
    waiting_rows_->drive(now);
  }
  if (reconciler_) {
    const bool streams = relay_->phase() == Phase::streaming || relay_->phase() == Phase::paused;
    reconciler_->set_suspended(recovery_ && (!streams || recovery_->is_running()));
    reconciler_->set_snapshot_running(sends_older_rows());
    reconciler_->drive(now);
  }
  if (cleaner_) {
    cleaner_->drive(now, cleaned_until());
  }
  watch_progress(now);
  watch_readiness(now);
  stall_due_ = stall_deadline();
}

bool Pipeline::awaits_handler_to_stop() const {
  return relay_->phase() == Phase::draining && handler_queue_ != nullptr &&
         config_.sink() == SinkKind::handler && relay_->pending_records() > 0;
}

void Pipeline::tell_sink_of_unsent(Now now) {
  const bool is_alone = relay_->source_state() == SourceState::streaming && !sends_older_rows() &&
                        republishing_.use_count() == 1;
  unsent_.note(is_alone ? std::optional(source_->opens()) : std::nullopt, slot_health(), now.mono);
  sink_->events().set_unsent_from(unsent_.from());
}

// Each attempt opens the table anew, since it may have led to another server.
void Pipeline::observe_letters(Now now) {
  const PeerWatch& peers = source_->peers();
  if (!peers.another_relay_holds() || peers.system_id().empty()) return;
  if (std::exchange(observed_open_, source_->opens()) == source_->opens()) return;
  letters_->observe({peers.system_id(), "", config_.source.slot}, now);
}

std::vector<std::string> Pipeline::differences() const {
  if (released()) return {};
  return polling_ ? polling_->differences() : source_->differences();
}

const GapBook* Pipeline::shown_gaps() const {
  return gaps() != nullptr || !source_ ? gaps() : source_->peers().active_gaps();
}

std::optional<MonoTime> Pipeline::deadline(Now now) const {
  if (released()) {
    return closing_ ? std::optional(closing_->deadline()) : std::nullopt;
  }
  std::optional<MonoTime> count = earliest(waiting_rows_ ? waiting_rows_->deadline() : std::nullopt,
                                           reconciler_ ? reconciler_->deadline() : std::nullopt);
  if (const RowReader* const reader = resting_reader()) count = earliest(count, reader->deadline());
  if (awaits_handler_to_stop()) count = earliest(count, now.mono + kHandlerGrace / 4);
  return earliest(earliest(earliest(relay_->deadline(now), count), stall_due_),
                  earliest(registry_->deadline(), cleaner_ ? cleaner_->deadline() : std::nullopt));
}

RowReader* Pipeline::resting_reader() const {
  if (relay_->source_state() != SourceState::closed) return nullptr;
  if (snapshot_ && snapshot_->reader().holds()) return &snapshot_->reader();
  RowReader* const reader = recovery_ ? recovery_->reader() : nullptr;
  return reader != nullptr && reader->holds() ? reader : nullptr;
}

std::optional<milliseconds> Pipeline::snapshot_age(Now now) const {
  if (!snapshot_ || !snapshot_->reader().ready()) return std::nullopt;
  return std::chrono::duration_cast<milliseconds>(now.wall + source_->clock_ahead() -
                                                  snapshot_->reader().taken_at());
}

bool Pipeline::sends_older_rows() const {
  return (recovery_ && recovery_->is_running()) ||
         (snapshot_ && snapshot_->status().state == SnapshotStatus::State::reading);
}

/// While older rows are read from the tables, and at a standby, none may go.
std::optional<Lsn> Pipeline::cleaned_until() const {
  const Phase phase = relay_->phase();
  const bool relays = phase == Phase::streaming || phase == Phase::paused;
  if (!relays || sends_older_rows() || std::string_view(role()) != "active") {
    return std::nullopt;
  }
  return relay_->confirmed_lsn();
}

Result<ChangeSource*> Pipeline::make_source(bool dry_run) {
  const PipelineConfig known = with_native_columns(config_);
  const DsnProvider dsn = source_dsn();
  const NoteSink note = observer_->source_notes();
  if (polls(config_)) {
    if (dry_run) {
      return fail(ErrorKind::configuration,
                  "a dry run cannot work with source.mode: polling: it marks no rows, so it would "
                  "print the same ones for ever",
                  "look at the rows in the table, or set source.mode: wal for the dry run");
    }
    OUTRIDER_TRY(polling_, PollingSource::create(loop_, with_resolved_addresses(known), dsn, note));
    return polling_.get();
  }
  OUTRIDER_TRY(source_, WalSource::create(loop_, config_.source, known.outbox, known.route, dsn,
                                          note, dry_run));
  source_->learn_in_flight_from([this] { return relay_->tracker().in_flight_records() > 0; });
  if (!config_.delivery.witness) {
    source_->catalog_watch().expect_no_checkpoints();
  }
  if (config_.source.snapshot == SnapshotMode::never) {
    return source_.get();
  }
  OUTRIDER_TRY(snapshot_, SnapshotSource::create(loop_, known, dsn,
                                                 opening_gaps(note, *source_, clock_), *source_));
  return snapshot_.get();
}

void Pipeline::stop_before(const StreamBound& bound) {
  if (source_) {
    source_->stop_before(bound);
  }
}

const std::optional<SlotHealth>& Pipeline::slot_health() const {
  static const std::optional<SlotHealth> none;
  return source_ ? source_->slot_health() : none;
}

bool Pipeline::published_all_since(MonoTime since) const {
  if (polling_) {
    return polling_->empty_at() >= since;
  }
  const std::optional<Lsn> end = source_ ? source_->commits_end(since) : std::nullopt;
  return end && relay_->tracker().flushed_lsn() >= *end;
}

const LetterSummary* Pipeline::letter_summary() const {
  const std::optional<LetterSummary>* summary = nullptr;
  if (polled_letters_) {
    if (!source_trouble()) summary = &polled_letters_->summary();
  } else if (letters_) {
    summary = &letters_->summary();
  }
  return summary != nullptr && *summary ? &**summary : nullptr;
}

MonoTime Pipeline::letter_summary_at() const {
  if (polling_) {
    return polling_->looked_at();
  }
  return letters_ ? letters_->summary_at() : MonoTime{};
}

std::optional<std::uint64_t> Pipeline::refused_events(Now now) const {
  const LetterSummary* summary = letter_summary();
  if (summary == nullptr) return std::nullopt;
  if (!polled_letters_) return summary->letters - summary->waiting + letters_->unstored_refusals();
  // A polled row is refused once for each attempt, and the last count may have it already.
  std::set<std::pair<std::string_view, std::string_view>> uncounted;
  for (const RecentTroubles::Letter& each : observer_->recent().letters()) {
    if (now.wall - each.when < now.mono - letter_summary_at()) {
      uncounted.emplace(each.table, each.event_id);
    }
  }
  return std::max<std::uint64_t>(summary->letters, uncounted.size());
}

std::uint64_t Pipeline::produced_events() const {
  return relay_->counters().events + meter_->retried_delivered() + meter_->retried_refused();
}

std::uint64_t Pipeline::published_events() const {
  return relay_->counters().acknowledged + meter_->retried_delivered();
}

DeadLetterReader* Pipeline::dead_letters() {
  return desk_ ? &desk_->for_commands() : polled_letters_.get();
}

void Pipeline::follow_file(const PipelineConfig& reloaded) {
  config_.cleanup.file_pipelines = reloaded.cleanup.file_pipelines;
  const OtherPipelines others = other_pipelines_of(config_);
  if (source_) source_->set_other_pipelines(others);
  if (polling_) polling_->set_other_pipelines(others);
  if (cleaner_) cleaner_->follow_file(with_native_columns(config_), pipelines_elsewhere(config_));
}

void Pipeline::set_limits(const LimitConfig& limits) {
  config_.limits = limits;
  relay_->set_limits(static_cast<std::uint64_t>(limits.in_flight_records_max),
                     static_cast<std::uint64_t>(limits.in_flight_bytes_max),
                     milliseconds(limits.shutdown_timeout_ms));
}

}  // namespace outrider
