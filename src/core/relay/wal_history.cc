#include "core/relay/wal_history.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

using MarkKind = HistoryMark::Kind;

/// Slack for comparing commit times: a checkpoint's time is truncated to seconds, and the server's
/// clock is read with some delay.
constexpr std::chrono::milliseconds kClockTolerance{1'250};

bool names_commit(const HistoryMark& mark) {
  return mark.kind == MarkKind::commit || mark.kind == MarkKind::split_before;
}

/// Returns the first LSN after the events that a WAL fingerprint covers.
Lsn end_of(const HistoryMark& mark) {
  return names_commit(mark) ? Lsn::from_wire(mark.lsn.to_wire() + 1) : mark.lsn;
}

/// True if a replayed commit has a time and xid consistent with those recorded earlier. An xid of 0
/// means unknown and matches any, because wal2json's xid output is optional.
bool matches(const HistoryMark& mark, const HistoryMark& commit) {
  if (mark.kind != MarkKind::commit) return commit.time <= mark.time;
  return mark.time == commit.time && (mark.xid == commit.xid || mark.xid == 0 || commit.xid == 0);
}

/// Returns the checkpoint's WAL fingerprint. If it has none, the result is an upper bound on commit
/// times: every transaction that a checkpoint covers was committed before it was written.
HistoryMark stored_mark(const StoredPosition& stored, std::chrono::microseconds clock_ahead) {
  const ResumePoint& point = stored.point;
  if (point.history.kind != MarkKind::none) return point.history;
  const auto tolerance = kClockTolerance + std::max(clock_ahead, std::chrono::microseconds(0));
  const WallTime limit = stored.written_at ? *stored.written_at + tolerance : WallTime::max();
  if (point.partial_rows > 0 && point.partial_commit_lsn >= point.lsn) {
    return {MarkKind::split_before, point.partial_commit_lsn, 0, limit};
  }
  return {MarkKind::before, point.lsn, 0, limit};
}

}  // namespace

void WalHistory::reset(Lsn slot, WallTime server_now, bool recovers) {
  const MarkKind kind = recovers ? MarkKind::before : MarkKind::start;
  marks_ = {HistoryMark{kind, slot, 0, server_now + kClockTolerance}};
  known_until_ = slot;
  stored_ = Lsn{};
  checking_ = false;
}

Result<ResumePoint> WalHistory::adopt(const StoredPosition& stored,
                                      std::chrono::microseconds clock_ahead) {
  ResumePoint point = stored.point;
  if (marks_.empty()) return point;
  stored_ = point.lsn;
  const HistoryMark mark = stored_mark(stored, clock_ahead);
  if (mark.kind == MarkKind::start) {
    point.lsn = std::min(point.lsn, marks_.front().lsn);
    return point;
  }
  const auto same = [&mark](const HistoryMark& own) {
    return own.lsn == mark.lsn && matches(own, mark);
  };
  if (marks_.back().kind == MarkKind::start || end_of(mark) > end_of(marks_.back())) {
    marks_ = {mark};
  } else if (mark.kind == MarkKind::commit && mark.lsn >= marks_.front().lsn &&
             std::none_of(marks_.begin(), marks_.end(), same)) {
    return diverged("the position in Kafka names a transaction at " + mark.lsn.to_string() +
                    " that this server has not sent");
  }
  known_until_ = std::max(known_until_, end_of(mark));
  point.lsn = std::min(point.lsn, end_of(mark));
  return point;
}

Lsn WalHistory::replay_from() const {
  return !marks_.empty() && marks_.front().kind == MarkKind::commit ? marks_.front().lsn : Lsn{};
}

Lsn WalHistory::events_end() const { return marks_.empty() ? Lsn{} : end_of(marks_.back()); }

void WalHistory::stream_started(const StreamStart& start) {
  verified_ = start.slot_confirmed_lsn;
  checking_ = !marks_.empty() && verified_ < std::max(known_until_, stored_);
  expected_ = 0;
  while (expected_ < marks_.size() && end_of(marks_[expected_]) <= start.confirmed_flush_lsn) {
    ++expected_;
  }
}

Result<> WalHistory::check_begin() {
  OUTRIDER_TRY(passed(open_.lsn));
  if (!checking_ || expected_ == marks_.size() || marks_[expected_].lsn != open_.lsn) return {};
  if (!matches(marks_[expected_], open_)) {
    return diverged("the transaction at " + open_.lsn.to_string() +
                    " is not the one that was published (another xid or commit time)");
  }
  marks_[expected_++] = open_;
  verified_ = open_.lsn;
  return {};
}

Result<> WalHistory::event() {
  if (marks_.empty()) return {};
  if (open_.lsn >= known_until_) {
    marks_.push_back(open_);
    known_until_ = end_of(open_);
    checking_ = false;
    return {};
  }
  // Snapshot rows are not in the WAL. Their synthetic LSNs are below the slot's, so they skip this
  // check.
  if (!checking_ || open_.lsn < verified_) return {};
  if (expected_ > 0) {
    if (open_.lsn < end_of(marks_[expected_ - 1])) return {};
    return diverged("the transaction at " + open_.lsn.to_string() +
                    " has events, and none were there when that position was passed");
  }
  const HistoryMark& first = marks_.front();
  if (first.kind == MarkKind::commit) return {};
  if (!matches(first, open_)) {
    return diverged("the transaction at " + open_.lsn.to_string() +
                    " was committed after position " + first.lsn.to_string() + " had been passed");
  }
  // This event will be skipped as already published. Queue a warning if only its commit time
  // supports that, or if it is a non-transactional message, which lacks even a commit time.
  const bool unsure = first.kind == MarkKind::before || open_.time == WallTime{};
  if (unsure && !skipped_by_time_.is_valid()) skipped_by_time_ = open_.lsn;
  return {};
}

Result<> WalHistory::passed(Lsn lsn) {
  if (checking_ && expected_ < marks_.size() && end_of(marks_[expected_]) <= lsn) {
    if (names_commit(marks_[expected_])) {
      return diverged("the transaction that was published at " + marks_[expected_].lsn.to_string() +
                      " is not in it");
    }
    ++expected_;
    return passed(lsn);
  }
  if (checking_ && expected_ > 0) {
    verified_ = std::max(verified_, lsn);
    checking_ = verified_ < std::max(known_until_, stored_);
  }
  diverged_before_ = diverged_before_ && checking_;
  known_until_ = std::max(known_until_, lsn);
  return {};
}

void WalHistory::forget_before(Lsn flushed) {
  while (marks_.size() > 1 && marks_[1].lsn < flushed && (!checking_ || expected_ > 1)) {
    marks_.pop_front();
    expected_ -= checking_ ? 1 : 0;
  }
}

bool WalHistory::vouches_for(Lsn flushed) const {
  return !checking_ || (expected_ > 0 && verified_ >= std::max(flushed, stored_));
}

HistoryMark WalHistory::mark_of(const ResumePoint& point) const {
  if (marks_.empty()) return {};
  const auto covered = [&point](const HistoryMark& mark) {
    return mark.lsn < point.lsn || (point.partial_rows > 0 && mark.lsn <= point.partial_commit_lsn);
  };
  if (covered(marks_.back())) return marks_.back();
  return *(std::partition_point(marks_.begin() + 1, marks_.end(), covered) - 1);
}

std::optional<std::string> WalHistory::take_warning() {
  if (!skipped_by_time_.is_valid() || expected_ == 0) return std::nullopt;
  skipped_unchecked_ = "events between " + std::exchange(skipped_by_time_, Lsn{}).to_string() +
                       " and " + end_of(marks_.front()).to_string();
  return skipped_unchecked_ +
         " were skipped as published, by a position that names no transaction and could be "
         "checked by commit times only; they may be missing if the server was restored or a clone "
         "has used the position topic: then run \"outrider verify\"";
}

/// Returns the error for a WAL mismatch, which is transient the first time. Another relay may have
/// advanced the slot between our query and the start of the stream, which then lacks a transaction
/// for a harmless reason.
tl::unexpected<Error> WalHistory::diverged(const std::string& how) {
  const std::string message = "the server's WAL is not the one that was relayed: " + how;
  if (!std::exchange(diverged_before_, true)) {
    return fail(ErrorKind::transient, message + "; checking once more");
  }
  const std::string lost = skipped_unchecked_.empty()
                               ? ""
                               : ", but " + skipped_unchecked_ + " were skipped and may be missing";
  Error error{
      ErrorKind::fatal, message + "; the slot still holds the rows from there on" + lost,
      "the server was restored from a copy, or a clone shares delivery.position_topic (give "
      "it its own); if source.dsn is right, run \"outrider adopt --apply\", or without receipts "
      "\"outrider forget-position\", and start again",
      "SERVER_RESTORED"};
  error.events_may_be_missing = !lost.empty();
  return fail(std::move(error));
}

}  // namespace outrider
