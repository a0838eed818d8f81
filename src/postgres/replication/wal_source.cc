#include "postgres/replication/wal_source.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "core/checkpoint/recovery_progress.h"
#include "postgres/client/side_connection.h"

namespace outrider {

ConnectionOptions walsender_options(const SourceConfig& source, const DsnProvider& dsn) {
  ConnectionOptions options =
      source_connection(source, dsn, walsender_application_name(source.slot));
  options.replication = true;
  options.wal_sender_timeout = std::chrono::milliseconds(source.wal_sender_timeout_ms);
  options.decoding_work_mem_mb = source.decoding_work_mem_mb;
  return options;
}

namespace {

using std::chrono::milliseconds;

ConnectionOptions control_options(const WalSettings& settings, const DsnProvider& dsn) {
  ConnectionOptions options =
      SideConnection::options_for(SideConnection::Purpose::control, settings.source, dsn);
  options.on_lock_wait = noted_lock_waits("the control connection", settings.note);
  return options;
}

/// Passes when the server is up again or has room, however often it comes. 40000 does not: under
/// exit_on_error the server raises it each time it streams a transaction that has been rolled back.
bool passes_by_itself(std::string_view code) {
  return is_in_class(code, {"57", "08", "53", "55", "40001", "40P01", "58030"});
}

/// Before 14.18, 15.13, 16.9 and 17.5, a WAL sender can go on skipping the rows of a table that was
/// added to the publication beside an open transaction. A new WAL sender does not.
bool may_miss_added_tables(const StartPlan& plan) {
  const auto lacks = [version = plan.server_version_num](int fix) {
    return version / 10'000 == fix / 10'000 && version < fix;
  };
  return plan.plugin == Plugin::pgoutput &&
         (lacks(140018) || lacks(150013) || lacks(160009) || lacks(170005));
}

}  // namespace

Result<std::unique_ptr<WalSource>> WalSource::create(EventLoop& loop, const SourceConfig& source,
                                                     const OutboxConfig& outbox,
                                                     const RouteConfig& route,
                                                     const DsnProvider& dsn, NoteSink note,
                                                     bool leave_nothing) {
  Result<PartitionMap> partitions =
      PartitionMap::create(source.former_partitions, source.foreign_tables);
  if (!partitions) return fail(std::move(partitions).error());
  OUTRIDER_TRY(TableRule rule, TableRule::create(outbox));
  const WalSettings settings{source, outbox, route, std::move(note), leave_nothing};
  partitions->follow(std::move(rule), [settings](const Relation& relation) {
    return check_event_columns(relation.columns, settings).has_value();
  });
  return std::unique_ptr<WalSource>(new WalSource(loop, settings, dsn, std::move(*partitions)));
}

WalSource::WalSource(EventLoop& loop, WalSettings settings, const DsnProvider& dsn,
                     PartitionMap partitions)
    : settings_(std::move(settings)),
      control_(libpq_connector(loop, control_options(settings_, dsn))),
      replication_(loop, walsender_options(settings_.source, dsn),
                   {std::chrono::microseconds(settings_.source.read_pause_us),
                    settings_.source.busy_threshold}),
      claim_(libpq_connector(loop, SideConnection::options_for(SideConnection::Purpose::claim,
                                                               settings_.source, dsn)),
             settings_.source.slot, settings_.note),
      pooled_locks_(loop, settings_.source, dsn, settings_.note),
      shutdown_(loop, settings_.source, dsn, settings_.note),
      unread_(loop, settings_, dsn),
      catalog_(settings_.source, settings_.outbox),
      slot_gaps_(catalog_.gaps(), !settings_.outbox.messages.prefixes.empty()),
      slot_watch_(settings_.source.slot, milliseconds(settings_.source.watch_interval_ms),
                  settings_.note),
      partitions_(std::move(partitions)),
      watch_(control_, settings_.source, catalog_, partitions_, slot_watch_, settings_.note,
             settings_.route.sink) {
  slot_watch_.wal_only = &wal_only_;
  slot_watch_.peers = &peers_;
  peers_.is_pooled = [this] { return control_.connection().pooled(); };
  slot_watch_.shutdown = &shutdown_;
  slot_watch_.share = &share_;
  watch_.near_matches = &near_matches_;
  watch_.on_look = [this] {
    problems_.update(catalog_, settings_);
    const std::vector<TableDoubt> doubts = catalog_.take_doubts();
    tell_doubts(doubts, settings_.note);
    if (!doubts.empty() && may_miss_added_tables(slot_.plan) && !settings_.dry_run) {
      stream_->reconnect();
    }
  };
}

void WalSource::own_slot_as(const PipelineConfig& config) {
  peers_.ownership = &ownership_.emplace(config, settings_.note);
  peers_.owner_of = [](const StoredPosition& stored) {
    return CatalogState::decode(stored.catalog).owner;
  };
}

void WalSource::open(std::optional<Lsn> resume_from, Now) {
  OUTRIDER_CHECK(!opener_ && !stream_, "a source is opened when closed");
  opener_.emplace(settings_, control_, replication_.connection(), slot_watch_, partitions_,
                  history_, resume_from, replay_from_);
  progress_.bound = bound_;
  progress_.bound_reached = false;
  ++opens_;
}

void WalSource::plan_return(Now now) {
  returning_ = true;
  if ((!stream_ && !consistency_) || settings_.dry_run) return;
  history_.leaving_pid = history_.last_pid;
  lingers_until_ = now.mono + SlotClaim::kPatience;
  claim_.take(now);
}

void WalSource::close() {
  if (!std::exchange(returning_, false)) {
    claim_.release();
    lingers_until_.reset();
  }
  disconnect();
}

void WalSource::end_tenure(TenureEnd why) {
  if (opener_) opener_->forget_position();
  catalog_.end_tenure();
  if (ownership_) ownership_->end_tenure();
  knows_gaps_ = false;
  told_flushed_lsn_ = Lsn();
  if (why != TenureEnd::superseded) return;
  settings_.note({LogLevel::info,
                  "another relay has held the slot, so this one will go on from the checkpoint; no "
                  "event is lost",
                  {}});
}

void WalSource::disconnect() {
  peers_.closed();
  consistency_.reset();
  opener_.reset();
  // The stream may hold source.streaming_bytes_max of open transactions.
  if (stream_) free_promptly([this] { stream_.reset(); });
  if (lingers_until_) {
    replication_.set_reading(false);
  } else {
    replication_.close();
  }
  control_.close();
  pooled_locks_.release();
  watch_.end();
  unread_.rest();
  slot_gaps_.stream_ended();
  slot_watch_.lost();
}

tl::unexpected<Error> WalSource::close_with(Error error, Now now) {
  if (watch_.drift()) error = *watch_.drift();
  // The server may have failed at a row that will never be committed.
  if (open_transaction_failed(error)) {
    suspend_streaming("server error " + error.code + " while the transaction was open", now);
    history_.leaving_pid = slot_.walsender_pid;
    error = {ErrorKind::transient, "the server could not stream an open transaction",
             "nothing to do: it is read again after its commit", error.code};
  }
  // The next preflight finds the slot invalidated, and decides whether to replace it.
  if (settings_.replaces_lost_slot && error.cause == ErrorCause::slot_lost &&
      has_asked_for_stream()) {
    error = transient(error.headline(), "the next attempt looks at the slot again", error.code);
  }
  error = with_last_good(judge_repeated(std::move(error)));
  if (slot_.identity.slot.empty()) slot_.identity = latest().identity;
  close();
  return fail(std::move(error));
}

// What preflight refuses at a reconnect may have been so for a while.
Error WalSource::with_last_good(Error error) const {
  std::optional<Lsn> good = catalog_.last_good();
  if (good && in_phase(SlotOpener::Phase::preflight) && error.stops && error.code.empty()) {
    error.message += "; the schema was last known to be correct at " + good->to_string() +
                     ", and rows written since may never arrive";
    error.events_may_be_missing = true;
  }
  return error;
}

/// A configuration error within the stream that meets the same row each time.
bool WalSource::comes_again(const Error& error) {
  return error.kind == ErrorKind::configuration && !passes_by_itself(error.code) &&
         count_repeats(error.code) >= kSameErrorMax;
}

int WalSource::count_repeats(const std::string& code) {
  const bool same = code == repeated_.code && progress_.furthest == repeated_.at;
  repeated_ = {progress_.furthest, code, same ? repeated_.count + 1 : 1};
  return repeated_.count;
}

// A row that the server cannot decode ends the stream each time it is reached. It must not be
// skipped, and to try for ever would only hide it.
Error WalSource::judge_repeated(Error error) {
  bool in_stream = has_asked_for_stream() && state() != SourceState::finishing;
  if (!in_stream || error.kind != ErrorKind::transient || error.code.empty() ||
      passes_by_itself(error.code)) {
    return error;
  }
  if (count_repeats(error.code) >= kSameErrorMax) {
    error.kind = ErrorKind::fatal;
    error.message = "the server failed " + std::to_string(repeated_.count) +
                    " times at the same place (" + repeated_.at.to_string() + "): " + error.message;
    if (error.hint.empty()) {
      error.hint = "see the server's log for the row or setting at fault; nothing was skipped";
    }
  }
  return error;
}

Result<> WalSource::drive(Now now) {
  claim_.drive(now);
  if (lingers_until_) {
    if (claim_.pending() && now.mono < *lingers_until_) return {};
    lingers_until_.reset();
    replication_.close();
  }
  if (!opener_ && !stream_) return {};
  shutdown_.drive(now);
  if (Result<> driven = opener_ ? drive_opening(now) : drive_streaming(now); !driven) {
    return close_with(std::move(driven).error(), now);
  }
  if (ownership_ && ownership_->refusal()) return close_with(*ownership_->refusal(), now);
  if (peers_.has_lost_slot()) {
    return close_with(transient("the stream lost the slot while the checkpoint was read"), now);
  }
  pooled_locks_.hold(peers_.pooled_locks_sql(), now);
  return {};
}

Result<> WalSource::drive_opening(Now now) {
  OUTRIDER_TRY(opener_->drive(now));
  peers_.waits(state() == SourceState::waiting && opener_->holder().is_relay);
  if (opener_->slot().waited) {
    claim_.release();
    knows_gaps_ = false;
  }
  if (!in_phase(SlotOpener::Phase::started)) {
    return {};
  }
  claim_.release();
  if (!consistency_) consistency_.emplace(replication_, now);
  Result<bool> is_consistent = consistency_->drive(now);
  if (!is_consistent) {
    return fail(explain_stream_error(std::move(is_consistent).error(), settings_.source,
                                     opener_->slot().plan));
  }
  if (*is_consistent) begin_stream(now);
  return {};
}

void WalSource::begin_stream(Now now) {
  slot_ = opener_->slot();
  consistency_->describe(slot_);
  consistency_.reset();
  if (!slot_.consistent_point.is_valid() && !std::exchange(has_warned_of_no_notices_, true)) {
    settings_.note({LogLevel::warn,
                    "the server does not name its consistent point, so the relay cannot notice if "
                    "it skips commits of a copied slot",
                    {{"hint", "keep outbox rows and receipts, which reveal such a gap"}}});
  }
  peers_.streams(slot_.walsender_pid, slot_.plan.confirmed_flush_lsn);
  progress_.sent_until = slot_.start_lsn;
  opener_.reset();
  const StartPlan& plan = slot_.plan;
  // Layout ids are unique within one decoder only, and rows of the last stream may be in flight.
  if (decoder_ == nullptr) {
    decoder_ = plan.plugin == Plugin::wal2json
                   ? make_wal2json_decoder()
                   : make_pgoutput_decoder(settings_.route.router == RouterKind::debezium);
  }
  const bool guards_positions = slot_.skips_empty_transactions && partitions_.is_filtered();
  history_.needs_empty_transactions &= partitions_.has_plain_filter();
  catalog_.begin({plan.plugin, plan.server_version_num, slot_.start_lsn, slot_.created,
                  plan.used_columns, slot_kind_text(to_string(plan.plugin), plan.failover),
                  guards_positions || history_.needs_empty_transactions});
  watch_.gate().guard_positions(guards_positions);
  slot_gaps_.stream_started(now.wall + plan.clock_ahead);
  watch_.begin(slot_.walsender_pid, walsender_application_name(settings_.source.slot), now);
  stream_.emplace(
      settings_, slot_, replication_, *decoder_, watch_,
      RelationResolver(plan.plugin, settings_.route.router, partitions_, watch_, settings_.note),
      partitions_.rule(), progress_, now);
  stream_->set_reading(reading_);
  settings_.note({LogLevel::info,
                  "streaming",
                  {{"slot", settings_.source.slot},
                   {"plugin", to_string(plan.plugin)},
                   {"lsn", slot_.start_lsn.to_string()},
                   {"walsender_pid", std::to_string(slot_.walsender_pid)}}});
}

Result<> WalSource::drive_streaming(Now now) {
  OUTRIDER_TRY(stream_->drive(now));
  catalog_.passed(stream_->confirmed());
  unread_.drive(slot_, std::max(stream_->confirmed(), slot_.plan.confirmed_flush_lsn), now);
  if (progress(now.mono).work_ahead) stream_->ask_position(now);
  // A stream from a standby outlives its promotion.
  if (watch_.timeline() > slot_.identity.timeline) {
    settings_.note({LogLevel::warn,
                    "the server was promoted while it streams to us",
                    {{"timeline", std::to_string(watch_.timeline())}}});
    slot_.identity.timeline = history_.streamed_timeline = watch_.timeline();
    history_.was_primary = true;
  }
  switch_streaming(now);
  return switch_empty_transactions();
}

// An open migration may last for hours, and the relay cannot tell it from one that has committed
// and is not visible yet. A stream with every transaction shows which it is.
Result<> WalSource::switch_empty_transactions() {
  if (watch_.gate().is_stuck() && !stream_->finishing()) {
    history_.needs_empty_transactions = true;
    return fail(transient("a transaction may be changing an outbox table or its schema",
                          "nothing to do: meanwhile the stream has empty transactions too",
                          "FILTER_OUTDATED"));
  }
  if (history_.needs_empty_transactions && watch_.gate().is_vouched()) {
    history_.needs_empty_transactions = false;
    repeated_ = {};  // The next migration is no repetition of this one.
    stream_->reconnect_when_confirmed();
  }
  return {};
}

void WalSource::switch_streaming(Now now) {
  if (const std::optional<CommitGate>& gate = stream_->commit_gate()) {
    if (gate->gave_up() == nullptr || history_.streaming.suspended()) return;
    suspend_streaming(gate->gave_up(), now);
    stream_->reconnect();
  } else if (const std::optional<SlotHealth>& health = slot_health();
             health && !health->large_transaction_since &&
             history_.streaming.resume(health->restart_lsn, now.mono)) {
    settings_.note({LogLevel::info,
                    "reconnecting to stream open transactions again, as soon as no record is stuck",
                    {}});
    stream_->reconnect_when_confirmed();
  }
}

void WalSource::suspend_streaming(const std::string& why, Now now) {
  history_.streaming.suspend(progress_.furthest, now.mono);
  settings_.note({LogLevel::info,
                  "reconnecting to read a large transaction after its commit; later events may "
                  "wait for it, and none is lost",
                  {{"why", why}, {"lsn", progress_.furthest.to_string()}}});
}

bool WalSource::open_transaction_failed(const Error& error) const {
  return streams_open_transactions() && !stream_->commit_gate()->streamed().empty() &&
         !history_.streaming.suspended() && is_sqlstate(error.code) &&
         !passes_by_itself(error.code);
}

// One named result, so that it is built in place: this runs for every row.
Result<bool> WalSource::next(Change& change, Now now) {
  Result<bool> given = stream_ ? stream_->next(change, now) : Result<bool>(false);
  if (!given) {
    if (!stream_->take_table_fault() && given.error().kind != ErrorKind::poison) {
      given.error().stops = given.error().stops || comes_again(given.error());
      given = close_with(std::move(given.error()), now);
    }
  } else if (*given && std::holds_alternative<StreamEnd>(change) &&
             !std::get<StreamEnd>(change).rewinds) {
    disconnect();
  }
  return given;
}

bool WalSource::knows_slot(MonoTime now) const {
  const milliseconds interval(settings_.source.watch_interval_ms);
  return slot_health() && now - slot_health()->seen_at < 2 * interval;
}

SourceProgress WalSource::progress(MonoTime now) const {
  const std::uint64_t advances =
      progress_.advances + slot_watch_.decoding_advances() + watch_.signs_of_work();
  if (!stream_) {
    const bool waits = state() == SourceState::waiting;
    return {waits && (opener_->holder().is_foreign || opener_->holder().is_stuck), advances};
  }
  const bool at_end = knows_slot(now) && slot_health()->wal_end <= progress_.sent_until &&
                      !stream_->awaits_catalog() &&
                      watch_.walsender().replay == ReplayTrouble::none;
  return {!at_end && !progress_.bound_reached, advances};
}

std::string WalSource::active_relay() const {
  if (state() != SourceState::waiting) return {};
  if (!peers_.active_address().empty()) return peers_.active_address();
  const std::string& host = opener_->holder().host;
  return host.empty() ? slot_holder() : slot_holder() + " for a client at " + host;
}

Trouble WalSource::stuck_holder() const {
  if (state() != SourceState::waiting) return {};
  if (opener_->holder().hang) return opener_->holder().hang;
  if (!opener_->holder().is_stuck) return {};
  return transient("the slot is held by " + slot_holder() + ", which serves no relay",
                   "events are safe; if PostgreSQL does not end that walsender within "
                   "wal_sender_timeout, find out why it hangs",
                   "SLOT_HELD");
}

Error WalSource::hold_up(MonoTime now) const {
  if (Trouble stuck = stuck_holder()) return *stuck;
  if (state() == SourceState::waiting) {
    return transient("the slot is held by " + slot_holder(),
                     "stop that program, which is not an Outrider", "SLOT_HELD");
  }
  if (stream_ && stream_->awaits_catalog()) {
    return watch_.check_hold_up();
  }
  if (!knows_slot(now)) {
    return transient("PostgreSQL answers on neither of the relay's connections",
                     "check the server and the network", "NO_PROGRESS");
  }
  return watch_.walsender().hold_up(slot_.walsender_pid);
}

std::optional<Lsn> WalSource::fork_of(std::uint32_t timeline) const {
  return latest().fork_of(timeline);
}

std::optional<Lsn> WalSource::commits_end(MonoTime time) const {
  const std::optional<SlotHealth>& health = slot_health();
  if (!health || health->seen_at < time + health->write_delay) return std::nullopt;
  return health->wal_end;
}

WalOnlyRisk WalSource::wal_only_risk() const {
  WalOnlyRisk risk = wal_only_.risk();
  risk.has_messages = !settings_.outbox.messages.prefixes.empty();
  risk.is_under_patroni = (opener_ ? opener_->slot() : slot_).plan.is_under_patroni;
  return risk;
}

bool WalSource::plan_slot_like(const StoredPosition& stored) {
  const LostSlot lost = LostSlot::of(stored);
  const StartPlan& plan = latest().plan;
  const bool failover = lost.chooses_failover(settings_.source);
  const bool differs = (failover && !plan.failover) ||
                       (lost.chooses_plugin(settings_.source) &&
                        lost.has_wal2json() != (plan.plugin == Plugin::wal2json));
  if (!differs || !opener_ || opener_->has_model()) return false;
  // A standby can have no failover slot.
  if (on_standby_server() && failover) return false;
  history_.model = lost;
  return true;
}

std::string WalSource::catalog_before_snapshot(std::string_view former, bool was_lost) const {
  CatalogState kept = CatalogState::decode(former);
  kept.identity.clear();  // The check of the catalog goes with it.
  if (was_lost) kept.slot_note = "lost";
  return kept.encode();
}

void WalSource::allow_creation() {
  if (opener_) opener_->allow_creation();
}

void WalSource::watch_catalog(const std::optional<StoredPosition>& stored) {
  catalog_.remember(
      stored ? stored->catalog : std::string_view(), !stored && !slot_.decoded,
      {std::max(told_flushed_lsn_, stored ? stored->flushed : Lsn()), stored.has_value()});
  slot_gaps_.stream_joined(stored);
  if (ownership_) {
    const CheckpointContents before = CheckpointContents::of(stored);
    ownership_->joined(slot_.walsender_pid, before.catalog.owner, before.delivered_until,
                       slot_gaps_.started_at(), gaps());
    catalog_.note_owner(ownership_->text());
  }
  knows_gaps_ = true;
  peers_.joined(gaps());
  watch_.watch_catalog();
}

Result<> WalSource::join(std::optional<StoredPosition>& stored, StreamStart&, Lsn) {
  watch_catalog(stored);
  if (!snapshot_of(stored).empty()) {
    return fail(unfinished_snapshot());
  }
  return {};
}

void WalSource::set_reading(bool on) {
  reading_ = on;
  if (stream_) stream_->set_reading(on);
}

Result<> WalSource::send_status(const StandbyStatus& status, Now now) {
  OUTRIDER_CHECK(state() == SourceState::streaming, "a status needs a stream");
  told_flushed_lsn_ = std::max(told_flushed_lsn_, status.flushed_lsn);
  stream_->send_status(status, now);
  return {};
}

void WalSource::finish() {
  OUTRIDER_CHECK(state() == SourceState::streaming, "only a stream can be finished");
  stream_->finish();
}

SourceState WalSource::state() const {
  if (stream_) return stream_->finishing() ? SourceState::finishing : SourceState::streaming;
  if (in_phase(SlotOpener::Phase::waiting) && opener_->slot().waited) return SourceState::waiting;
  if (in_phase(SlotOpener::Phase::asking)) return SourceState::asking;
  return opener_ ? SourceState::opening : SourceState::closed;
}

bool WalSource::has_buffered() const { return stream_ && stream_->has_buffered(); }

std::optional<MonoTime> WalSource::next_tick() const {
  return stream_ ? replication_.next_tick() : std::nullopt;
}

std::optional<MonoTime> WalSource::deadline() const {
  if (lingers_until_) {
    return claim_.pending() ? earliest(claim_.deadline(), lingers_until_) : MonoTime{};
  }
  const std::optional<MonoTime> others =
      earliest(earliest(claim_.deadline(), shutdown_.deadline()), pooled_locks_.deadline());
  if (stream_) {
    return earliest(earliest(stream_->deadline(), unread_.deadline()), others);
  }
  if (!opener_) return std::nullopt;
  const std::optional<MonoTime> waiting = consistency_ ? consistency_->deadline() : std::nullopt;
  return earliest(earliest(opener_->deadline(), waiting), others);
}

}  // namespace outrider
