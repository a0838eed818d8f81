#include "postgres/replication/wal_source.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "outrider/base/check.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// A server that shuts down asks for replies tens of thousands of times a second.
constexpr milliseconds kReplyGap{5};

ConnectionOptions connection_options(const SourceConfig& source, const DsnProvider& dsn,
                                     bool replication) {
  ConnectionOptions options;
  options.dsn = dsn;
  options.replication = replication;
  options.application_name =
      replication ? walsender_application_name(source.slot) : "outrider_control";
  options.connect_timeout = milliseconds(source.connect_timeout_ms);
  options.dead_after = milliseconds(2 * source.silence_probe_ms);
  options.lock_timeout = milliseconds(source.lock_timeout_ms);
  options.wal_sender_timeout = milliseconds(source.wal_sender_timeout_ms);
  return options;
}

/// Passes when the server is up again or has room, however often it comes.
bool passes_by_itself(std::string_view code) {
  return code.starts_with("57") || code.starts_with("08") || code.starts_with("53") ||
         code.starts_with("55");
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
  return std::unique_ptr<WalSource>(new WalSource(
      loop, {source, outbox, route, std::move(note), leave_nothing}, dsn, std::move(*partitions)));
}

WalSource::WalSource(EventLoop& loop, WalSettings settings, const DsnProvider& dsn,
                     PartitionMap partitions)
    : settings_(std::move(settings)),
      control_(libpq_connector(loop, connection_options(settings_.source, dsn, false))),
      stream_(loop, connection_options(settings_.source, dsn, true),
              std::chrono::microseconds(settings_.source.read_pause_us)),
      catalog_(settings_.source, settings_.outbox),
      slot_watch_(settings_.source.slot, milliseconds(settings_.source.watch_interval_ms),
                  settings_.note),
      partitions_(std::move(partitions)),
      watch_(control_.connection(), settings_.source, catalog_, partitions_, slot_watch_,
             settings_.note),
      silence_(milliseconds(settings_.source.silence_probe_ms)) {}

void WalSource::open(std::optional<Lsn> resume_from, Now) {
  OUTRIDER_CHECK(step_ == Step::closed, "a source is opened when closed");
  opener_.emplace(settings_, control_, stream_.connection(), slot_watch_, partitions_, history_,
                  resume_from, replay_from_);
  step_ = Step::opening;
  bound_reached_ = false;
  ++opens_;
}

void WalSource::close() {
  stream_.close();
  control_.close();
  watch_.end();
  slot_watch_.lost();
  opener_.reset();
  resolver_.reset();
  deferred_reply_.reset();
  start_pending_ = false;
  step_ = Step::closed;
}

tl::unexpected<Error> WalSource::close_with(Error error) {
  error = with_last_good(judge_repeated(std::move(error)));
  close();
  return fail(std::move(error));
}

// What preflight refuses at a reconnect may have been so for a while.
Error WalSource::with_last_good(Error error) const {
  std::optional<Lsn> good = catalog_.last_good();
  if (good && in_phase(SlotOpener::Phase::preflight) && error.kind == ErrorKind::configuration &&
      error.code.empty()) {
    error.message += "; the catalogue was last seen good at " + good->to_string() +
                     ", and rows written since may never arrive";
  }
  return error;
}

// A row that the server cannot decode ends the stream each time it is reached. It must not be
// skipped, and to try for ever would only hide it.
Error WalSource::judge_repeated(Error error) {
  bool in_stream = step_ == Step::streaming || in_phase(SlotOpener::Phase::starting);
  if (!in_stream || error.kind != ErrorKind::transient || error.code.empty() ||
      passes_by_itself(error.code)) {
    return error;
  }
  same_errors_ = error.code == error_code_ && furthest_ == error_at_ ? same_errors_ + 1 : 1;
  error_code_ = error.code;
  error_at_ = furthest_;
  if (same_errors_ >= kSameErrorMax) {
    error.kind = ErrorKind::fatal;
    error.message = "the server failed " + std::to_string(same_errors_) +
                    " times at the same place (" + furthest_.to_string() + "): " + error.message;
    if (error.hint.empty()) {
      error.hint = "see the server's log for the row or setting at fault; nothing was skipped";
    }
  }
  return error;
}

Result<> WalSource::drive(Now now) {
  if (step_ == Step::closed) return {};
  if (Result<> driven = opener_ ? drive_opening(now) : drive_streaming(now); !driven) {
    return close_with(std::move(driven).error());
  }
  return {};
}

Result<> WalSource::drive_opening(Now now) {
  OUTRIDER_TRY(opener_->drive(now));
  if (!in_phase(SlotOpener::Phase::started)) {
    return {};
  }
  slot_ = opener_->slot();
  opener_.reset();
  const StartPlan& plan = slot_.plan;
  // Layout ids are unique within one decoder only, and rows of the last stream may be in flight.
  if (decoder_ == nullptr) {
    decoder_ = plan.plugin == Plugin::wal2json
                   ? make_wal2json_decoder()
                   : make_pgoutput_decoder(settings_.route.router == RouterKind::debezium);
  }
  decoder_->reset();
  catalog_.begin({plan.plugin, plan.server_version_num, slot_.start_lsn, slot_.created,
                  plan.confirmed_flush_lsn, slot_.decoded ? Lsn() : slot_.restart_lsn});
  watch_.begin(slot_.walsender_pid, walsender_application_name(settings_.source.slot), now);
  step_ = Step::streaming;
  message_encoding_ = MessageEncoding(plan.encoding, settings_.outbox, settings_.route);
  resolver_.emplace(plan.plugin, settings_.route.router, partitions_, catalog_, watch_,
                    settings_.note);
  stream_.begin(now);
  apply_reading();
  silence_.restart(now.mono);
  start_pending_ = true;
  last_status_ = StandbyStatus{};
  settings_.note({LogLevel::info,
                  "streaming",
                  {{"slot", settings_.source.slot},
                   {"plugin", to_string(plan.plugin)},
                   {"lsn", slot_.start_lsn.to_string()},
                   {"walsender_pid", std::to_string(slot_.walsender_pid)}}});
  return {};
}

Result<> WalSource::drive_streaming(Now now) {
  OUTRIDER_TRY(stream_.drive(now));
  if (step_ == Step::finishing) {
    return {};
  }
  OUTRIDER_TRY(watch_.drive(now));
  OUTRIDER_TRY(resolver_->check_timeout(now));
  // A stream from a standby outlives its promotion.
  if (watch_.timeline() > slot_.identity.timeline) {
    settings_.note({LogLevel::warn,
                    "the server was promoted while it streams to us",
                    {{"timeline", std::to_string(watch_.timeline())}}});
    slot_.identity.timeline = watch_.timeline();
  }
  return judge_silence(now);
}

Result<> WalSource::judge_silence(Now now) {
  if (!reading_ || holding()) {
    silence_.restart(now.mono);
    return {};
  }
  WalsenderActivity activity = watch_.activity_since(silence_.overdue_since());
  switch (silence_.judge(now.mono, stream_.last_heard(), activity)) {
    case SilenceJudge::Verdict::fine:
      return {};
    case SilenceJudge::Verdict::probe:
      return stream_.send_status(last_status_, true, now);
    case SilenceJudge::Verdict::ask:
      watch_.ask_now(now);
      return {};
    case SilenceJudge::Verdict::dead:
      break;
  }
  return fail(ErrorKind::transient, "the server has been silent for " +
                                        std::to_string(2 * settings_.source.silence_probe_ms) +
                                        " ms and does not answer: the link is dead");
}

Result<bool> WalSource::next(Change& change, Now now) {
  if (step_ != Step::streaming && step_ != Step::finishing) {
    return false;
  }
  if (start_pending_) {
    start_pending_ = false;
    change = StreamStart{slot_.start_lsn,      milliseconds(slot_.plan.wal_sender_timeout_ms),
                         slot_.waited,         slot_.created,
                         slot_.server_wal_end, slot_.plan.confirmed_flush_lsn,
                         slot_.restart_lsn};
    return true;
  }
  if (deferred_reply_ && now.mono >= reply_allowed_) {
    change = *std::exchange(deferred_reply_, std::nullopt);
    reply_allowed_ = now.mono + kReplyGap;
    return true;
  }
  const bool held = holding();
  Result<bool> given = held ? resolver_->resume(change, now) : pull_change(change, now);
  if (held) apply_reading();
  if (!given && !resolver_->take_table_fault() && given.error().kind != ErrorKind::poison) {
    return close_with(std::move(given).error());
  }
  return given;
}

std::optional<Lsn> WalSource::fork_of(std::uint32_t timeline) const {
  return latest().fork_of(timeline);
}

void WalSource::allow_creation() {
  if (opener_) opener_->allow_creation();
}

void WalSource::watch_catalog(const std::optional<StoredPosition>& stored) {
  catalog_.remember(stored ? stored->catalog : std::string_view(), !stored && !slot_.decoded,
                    {std::max(told_flushed_lsn_, stored ? stored->point.lsn : Lsn()),
                     std::max(told_flushed_lsn_, stored ? stored->flushed : Lsn())});
  watch_.watch_catalog();
}

Result<> WalSource::join(std::optional<StoredPosition>& stored, StreamStart&, Lsn) {
  watch_catalog(stored);
  if (stored && !stored->point.snapshot.empty()) {
    return fail(unfinished_snapshot());
  }
  return {};
}

Result<bool> WalSource::pull_change(Change& change, Now now) {
  if (bound_reached_ && step_ != Step::finishing) {
    return false;
  }
  for (;;) {
    auto pulled = receive_time_.run([&] { return stream_.pull(now); });
    if (!pulled) {
      return fail(explain_stream_error(std::move(pulled).error(), settings_.source, slot_.plan));
    }
    switch (pulled->what) {
      case ReplicationStream::Pulled::What::nothing:
        return false;
      case ReplicationStream::Pulled::What::ended:
        close();
        change = StreamEnd{};
        return true;
      case ReplicationStream::Pulled::What::message:
        break;
    }
    OUTRIDER_TRY(bool given, on_message(pulled->message, change, now));
    if (given) return true;
    if (holding() || bound_reached_) {
      apply_reading();
      return false;
    }
  }
}

Result<bool> WalSource::on_message(std::span<char> message, Change& change, Now now) {
  OUTRIDER_TRY(ServerMessage parsed, parse_server_message(message));
  if (const auto* keepalive = std::get_if<PrimaryKeepalive>(&parsed)) {
    return on_keepalive(*keepalive, change, now);
  }
  const XLogData& data = std::get<XLogData>(parsed);
  furthest_ = std::max(furthest_, data.wal_start);
  Result<Change> decoded =
      decode_time_.run([&] { return decoder_->decode(data.wal_start, data.payload); });
  if (!decoded) {
    refused_bytes_ = {data.payload.data(), data.payload.size()};
    return fail(std::move(decoded).error());
  }
  change = *decoded;
  if (const auto* begin = std::get_if<Begin>(&change)) {
    stream_.note_transaction(begin->commit_time, data.sent_at);
  } else if (auto* logical = std::get_if<LogicalMessage>(&change)) {
    message_encoding_.to_utf8(*logical);
  }
  if (bound_.passed_by(change)) {
    bound_reached_ = true;
    return false;
  }
  return resolver_->resolve(change, data.wal_start, now);
}

/// A request for a reply inside the gap is kept for later, never forgotten.
bool WalSource::on_keepalive(const PrimaryKeepalive& keepalive, Change& change, Now now) {
  bool reply = keepalive.reply_requested;
  if (reply && now.mono < reply_allowed_) {
    deferred_reply_ = Keepalive{keepalive.wal_end, true};
    return false;
  }
  if (reply) {
    reply_allowed_ = now.mono + kReplyGap;
    deferred_reply_.reset();
  }
  change = Keepalive{keepalive.wal_end, reply};
  bound_reached_ = bound_.lsn && !resolver_->in_transaction() && keepalive.wal_end >= *bound_.lsn;
  return true;
}

void WalSource::set_reading(bool on) {
  reading_ = on;
  apply_reading();
}

/// While a row waits for the catalogue, what lies behind it must not wake anybody.
void WalSource::apply_reading() { stream_.set_reading(reading_ && !holding() && !bound_reached_); }

Result<> WalSource::send_status(const StandbyStatus& status, Now now) {
  OUTRIDER_CHECK(step_ == Step::streaming, "a status needs a stream");
  OUTRIDER_CHECK(status.flushed_lsn >= last_status_.flushed_lsn, "a status never goes back");
  told_flushed_lsn_ = std::max(told_flushed_lsn_, status.flushed_lsn);
  last_status_ = status;
  if (Result<> sent = stream_.send_status(status, false, now); !sent) {
    return close_with(std::move(sent).error());
  }
  return {};
}

void WalSource::finish() {
  OUTRIDER_CHECK(step_ == Step::streaming, "only a stream can be finished");
  step_ = Step::finishing;
  deferred_reply_.reset();
  resolver_->drop_held();
  // A failure shows when the answer is read.
  (void)stream_.finish();
}

SourceState WalSource::state() const {
  switch (step_) {
    case Step::closed:
      return SourceState::closed;
    case Step::streaming:
      return SourceState::streaming;
    case Step::finishing:
      return SourceState::finishing;
    default:
      if (in_phase(SlotOpener::Phase::waiting)) return SourceState::waiting;
      return in_phase(SlotOpener::Phase::asking) ? SourceState::asking : SourceState::opening;
  }
}

bool WalSource::has_buffered() const {
  if (step_ != Step::streaming && step_ != Step::finishing) {
    return false;
  }
  if (holding()) {
    return resolver_->can_resume();
  }
  return start_pending_ || (!bound_reached_ && stream_.has_buffered());
}

std::optional<MonoTime> WalSource::deadline() const {
  switch (step_) {
    case Step::closed:
      return std::nullopt;
    case Step::streaming: {
      std::optional<MonoTime> at = first_deadline(stream_.deadline(), watch_.deadline());
      if (reading_ && !holding()) {
        at = first_deadline(at, silence_.deadline());
      }
      return deferred_reply_ ? first_deadline(at, reply_allowed_) : at;
    }
    case Step::finishing:
      return stream_.deadline();
    default:
      return opener_->deadline();
  }
}

}  // namespace outrider
