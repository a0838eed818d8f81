#include "postgres/replication/wal_stream.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/check.h"

namespace outrider {
namespace {

/// The minimum time between keepalive replies. A server that is shutting down requests tens of
/// thousands a second.
constexpr std::chrono::milliseconds kReplyGap{5};
/// The rows of a large transaction lie behind the furthest position, so they count by their number.
/// The few messages that each reconnect repeats before a held one do not.
constexpr std::uint32_t kMessagesPerAdvance = 64;

/// The wire can carry times whose difference overflows an integer.
std::chrono::duration<double> age_at(WallTime sent, WallTime committed) {
  return std::chrono::duration<double>(sent.time_since_epoch()) - committed.time_since_epoch();
}

}  // namespace

WalStream::WalStream(const WalSettings& settings, const OpenedSlot& slot,
                     ReplicationStream& connection, Decoder& decoder, StreamWatch& watch,
                     const RelationResolver& resolver, const TableRule& rule, Progress& progress,
                     Now now)
    : source_(settings.source),
      slot_(slot),
      connection_(connection),
      decoder_(decoder),
      watch_(watch),
      progress_(progress),
      resolver_(resolver),
      silence_(std::chrono::milliseconds(source_.silence_probe_ms)) {
  if (slot.streams_open_transactions) {
    gate_.emplace(static_cast<std::size_t>(source_.streaming_bytes_max),
                  RollbackCheck(source_, rule, slot.start_lsn), watch);
  }
  decoder_.reset();
  progress_.transaction_age.reset();
  connection_.begin(now);
  silence_.restart(now.mono);
}

Result<> WalStream::drive(Now now) {
  OUTRIDER_TRY(connection_.drive(now));
  if (reconnect_) reconnect_->drive(delivery(), now);
  if (reconnect_ && reconnect_->called_off()) {
    reconnect_.reset();
    reconnect_when_confirmed();
    apply_reading();
  }
  if (finishing_) {
    return {};
  }
  watch_.note_silence(listens() && owes_answer() ? std::optional(asked_at_) : std::nullopt);
  OUTRIDER_TRY(watch_.drive(now));
  if (gate_) gate_->drive(now.mono);
  if (paused_ != watch_.awaits_first_look()) {
    paused_ = !paused_;
    apply_reading();
  }
  OUTRIDER_TRY(resolver_.check_timeout(now));
  return check_silence(now);
}

Result<> WalStream::check_silence(Now now) {
  if (!listens()) {
    silence_.restart(now.mono);
    return {};
  }
  const WalsenderActivity activity = watch_.activity_since(silence_.overdue_since());
  switch (silence_.judge(now.mono, connection_.last_heard(), activity)) {
    case SilenceJudge::Verdict::fine:
      return {};
    case SilenceJudge::Verdict::probe:
      connection_.send_status(last_status_, true, now);
      return {};
    case SilenceJudge::Verdict::ask:
      watch_.ask_now(now);
      return {};
    case SilenceJudge::Verdict::dead:
      break;
  }
  return fail(ErrorKind::transient, "the server has been silent for " +
                                        std::to_string(2 * source_.silence_probe_ms) +
                                        " ms and does not answer: the link is dead");
}

// A walsender that waits for a standby logs a warning each time it is woken, so it is not asked.
void WalStream::ask_position(Now now) {
  const std::chrono::milliseconds interval(source_.watch_interval_ms);
  if (!listens() || finishing_ || owes_answer() ||
      now.mono - connection_.last_heard() < interval / 2 ||
      watch_.walsender().activity == WalsenderActivity::blocked) {
    return;
  }
  asked_at_ = now.mono;
  connection_.send_status(last_status_, true, now);
}

Result<bool> WalStream::next(Change& change, Now now) {
  if (start_pending_) {
    start_pending_ = false;
    const Lsn confirmed = slot_.plan.confirmed_flush_lsn;
    change = StreamStart{
        .confirmed_flush_lsn = slot_.start_lsn,
        .wal_sender_timeout = std::chrono::milliseconds(slot_.plan.wal_sender_timeout_ms),
        .after_standby = slot_.follows_another,
        .created = slot_.created,
        .server_wal_end = slot_.server_wal_end,
        .slot_confirmed_lsn = slot_.first_lsn(),
        .slot_restart_lsn = slot_.restart_lsn,
        .skipped_from = slot_.first_lsn() > confirmed ? confirmed : Lsn(),
        .cut_at = slot_.cuts_transactions ? slot_.consistent_point : Lsn(),
    };
    return true;
  }
  if (deferred_reply_ && now.mono >= reply_allowed_) {
    change = *std::exchange(deferred_reply_, std::nullopt);
    reply_allowed_ = now.mono + kReplyGap;
    return true;
  }
  if (watch_.awaits_first_look() && !finishing_) {
    return false;
  }
  if (resolver_.can_release() && !finishing_) {
    change = Keepalive{resolver_.release(), false};
    return true;
  }
  if (!resolver_.holding()) [[likely]] {
    return pull(change, now);
  }
  Result<bool> resumed = resolver_.resume(change, now);
  apply_reading();
  return resumed;
}

Result<bool> WalStream::pull(Change& change, Now now) {
  if (reconnect_) [[unlikely]] {
    change = StreamEnd{.rewinds = true};
    return reconnect_->is_due();
  }
  if (progress_.bound_reached && !finishing_) {
    return false;
  }
  if (reconnect_due()) [[unlikely]] {
    // A stream with a gate reconnects because it cannot go on.
    reconnect_.emplace(given_end_, gate_.has_value(), now.mono);
    apply_reading();
    change = Keepalive{resolver_.hold_back(given_end_), false};
    return true;
  }
  if (gate_ && gate_->blocks() && !finishing_) [[unlikely]] {
    Result<bool> given = gate_->has_next() ? on_data(gate_->next(), change, now) : false;
    apply_reading();
    return given;
  }
  for (;;) {
    auto pulled = progress_.receive_time.run([&] { return connection_.pull(now); });
    if (!pulled) {
      return fail(explain_stream_error(std::move(pulled).error(), source_, slot_.plan));
    }
    switch (pulled->what) {
      case ReplicationStream::Pulled::What::nothing:
        return false;
      case ReplicationStream::Pulled::What::ended:
        change = StreamEnd{};
        return true;
      case ReplicationStream::Pulled::What::message:
        break;
    }
    OUTRIDER_TRY(const bool given, on_message(pulled->message, change, now));
    if (given) {
      return true;
    }
    if (resolver_.holding() || progress_.bound_reached) {
      apply_reading();
      return false;
    }
  }
}

Result<bool> WalStream::on_message(std::span<char> message, Change& change, Now now) {
  OUTRIDER_TRY(ServerMessage parsed, parse_server_message(message));
  if (const auto* keepalive = std::get_if<PrimaryKeepalive>(&parsed)) {
    return on_keepalive(*keepalive, change, now);
  }
  const XLogData& data = std::get<XLogData>(parsed);
  if (++messages_ % kMessagesPerAdvance == 0 || data.wal_start > progress_.furthest) {
    ++progress_.advances;
  }
  progress_.furthest = std::max(progress_.furthest, data.wal_start);
  if (!gate_ || gate_->passes(data, now.mono)) [[likely]] {
    return on_data(data, change, now);
  }
  // The message belongs to an in-progress transaction and was buffered. Return Skipped, so that it
  // still counts towards the limit on messages per event-loop iteration.
  change = Skipped{};
  return true;
}

Result<bool> WalStream::on_data(const XLogData& data, Change& change, Now now) {
  Result<Change> decoded =
      progress_.decode_time.run([&] { return decoder_.decode(data.wal_start, data.payload); });
  if (!decoded) {
    refused_bytes_ = {data.payload.data(), data.payload.size()};
    if (decoded.error().kind != ErrorKind::poison) return fail(std::move(decoded).error());
    return resolver_.refuse(std::move(decoded).error(), change, now);
  }
  change = *decoded;
  if (const auto* begin = std::get_if<Begin>(&change)) {
    const std::chrono::duration<double> age = age_at(data.sent_at, begin->commit_time);
    connection_.note_transaction(age);
    progress_.transaction_age = age;
  }
  if (progress_.bound.passed_by(change)) {
    progress_.bound_reached = true;
    return false;
  }
  if (const auto* commit = std::get_if<Commit>(&change)) {
    given_end_ = commit->commit_end_lsn;
    progress_.sent_until = std::max(progress_.sent_until, given_end_);
  } else if (const auto* lone = std::get_if<LogicalMessage>(&change);
             lone != nullptr && !lone->transactional) {
    given_end_ = lone->lsn;
  }
  return resolver_.resolve(change, data.wal_start, now);
}

/// Handles a keepalive. A reply requested within kReplyGap of the last is deferred, never dropped.
bool WalStream::on_keepalive(const PrimaryKeepalive& keepalive, Change& change, Now now) {
  // The WAL may end within a record, which an idle walsender never reaches. After a reconnect it
  // decodes anew what it has sent, at positions that only its keepalives show.
  const Lsn before = std::exchange(last_keepalive_, keepalive.wal_end);
  if (before.is_valid() && (before != keepalive.wal_end || !watch_.walsender_held())) {
    ++progress_.advances;
  }
  progress_.sent_until = std::max(progress_.sent_until, keepalive.wal_end);
  const bool reply = keepalive.reply_requested;
  const Lsn wal_end = resolver_.hold_back(keepalive.wal_end);
  if (reply && now.mono < reply_allowed_) {
    deferred_reply_ = Keepalive{wal_end, true};
    return false;
  }
  if (reply) {
    reply_allowed_ = now.mono + kReplyGap;
    deferred_reply_.reset();
  }
  change = Keepalive{wal_end, reply};
  const std::optional<Lsn>& bound = progress_.bound.lsn;
  progress_.bound_reached = bound && !resolver_.in_transaction() && keepalive.wal_end >= *bound;
  return true;
}

void WalStream::release_change() {
  if (resolver_.holding()) {
    return;  // Keep the message buffer, since a change that is held back still points into it.
  }
  connection_.release_message();
  decoder_.release_change();
}

void WalStream::set_reading(bool on) {
  reading_ = on;
  apply_reading();
}

// The stuck record may stem from an earlier connection, so the confirmed position must advance too.
void WalStream::reconnect_when_confirmed() {
  const std::uint64_t advance = progress_.in_flight() ? 1 : 0;
  reconnect_at_ =
      std::max(given_end_, Lsn::from_wire(last_status_.flushed_lsn.to_wire() + advance));
}

bool WalStream::reconnect_due() const {
  return reconnect_at_ && last_status_.flushed_lsn >= *reconnect_at_ && !finishing_ &&
         !resolver_.in_transaction();
}

PlannedReconnect::Delivery WalStream::delivery() const {
  return {last_status_.flushed_lsn, progress_.in_flight(), reading_};
}

/// Returns whether to read the socket. If not, as while a change awaits a catalog query, incoming
/// messages do not wake the event loop and the timeout for a silent server is suspended.
bool WalStream::listens() const {
  return reading_ && !paused_ && !resolver_.holding() && !reconnect_ && !(gate_ && gate_->blocks());
}

void WalStream::apply_reading() { connection_.set_reading(listens() && !progress_.bound_reached); }

void WalStream::send_status(const StandbyStatus& status, Now now) {
  OUTRIDER_CHECK(status.flushed_lsn >= last_status_.flushed_lsn, "a status never goes back");
  last_status_ = status;
  connection_.send_status(status, false, now);
}

void WalStream::finish() {
  finishing_ = true;
  deferred_reply_.reset();
  resolver_.drop_held();
  reconnect_.reset();
  if (std::exchange(paused_, false)) apply_reading();
  connection_.finish();  // A failure to end the COPY surfaces at the next read.
}

bool WalStream::has_buffered() const {
  if (resolver_.can_release() && !finishing_) {
    return true;
  }
  if (resolver_.holding()) {
    return resolver_.can_resume();
  }
  if (reconnect_) return reconnect_->is_due();
  const bool from_gate = gate_ && gate_->blocks() && !finishing_;
  const bool waits = from_gate ? !gate_->deadline() : connection_.has_buffered();
  return start_pending_ || (!paused_ && !progress_.bound_reached && waits);
}

std::optional<MonoTime> WalStream::deadline() const {
  std::optional<MonoTime> at =
      reconnect_ ? reconnect_->deadline(delivery()) : connection_.deadline();
  if (finishing_) {
    return at;
  }
  at = earliest(at, watch_.deadline());
  if (gate_) at = earliest(at, gate_->deadline());
  if (listens()) {
    at = earliest(at, silence_.deadline());
  }
  return deferred_reply_ ? earliest(at, reply_allowed_) : at;
}

}  // namespace outrider
