// When DeadLetterRetry has its turn between the rows, and how it sends a batch.
#include <algorithm>
#include <functional>
#include <unordered_map>
#include <utility>

#include "core/relay/dead_letter_retry.h"
#include "core/relay/origins.h"
#include "core/relay/recent_events.h"

namespace outrider {
namespace {

/// So many letters that the sink rejects unsent may follow each other before the rows get a turn.
constexpr int kRejectionsInATurnMax = 100;
/// A batch looks only so far for letters that may join it, so that it stays cheap.
constexpr int kLettersPassedMax = 64;

/// Letters with the same result keep their order.
std::size_t order_group_of(const StoredLetter& letter) {
  const std::string& key = letter.parked_key ? *letter.parked_key : letter.aggregate_id;
  return key.empty() ? static_cast<std::size_t>(letter.number) : std::hash<std::string>()(key);
}

}  // namespace

/// True if dead letters may be retried now. The flushed LSN must be past the rows of all dead
/// letters, or a replay would resend a row after its dead letter is removed. Retries also must not
/// overtake rows replayed after a sink restart, unless a blocked row may be waiting for the retry.
bool DeadLetterRetry::may_begin() const {
  const bool rewound = tracker_.lost_records() > 0 && !outlet_.holdup().row_waits();
  return handshake_.ready() && ports_.checkpoints.is_signed() && !rewound &&
         handshake_.vouches_for_flushed() && !book_.loader.is_loading() &&
         book_.known.passed(tracker_.flushed_lsn());
}

/// True if a dead-letter retry must wait for the open PostgreSQL transaction to end, as
/// exactly-once mode requires. A transaction that was interrupted by a reconnect counts as open,
/// because its rows keep a Kafka transaction open.
bool DeadLetterRetry::awaits_commit() const {
  return transactions_ != nullptr && (tracker_.in_transaction() || tracker_.has_partial());
}

/// True in exactly-once mode while a resent dead letter has yet to be removed from the store. Only
/// the current checkpoint records the resend, so no new checkpoint may be written until then.
bool DeadLetterRetry::unresolved() const {
  return transactions_ != nullptr && ports_.letter_reader != nullptr &&
         ports_.letter_reader->unresolved() > 0;
}

bool DeadLetterRetry::blocks_rows() const {
  return transactions_ != nullptr && (!batch_.empty() || unresolved());
}

bool DeadLetterRetry::rows_wait() const {
  return has_turn_ || unresolved() ||
         ((is_next_ || holds_rows()) && may_begin() && !awaits_commit());
}

/// True if the letter would overtake a row that has to be sent again.
bool DeadLetterRetry::follows_lost_row(const StoredLetter& letter) const {
  return tracker_.lost_records() > 0 && tracker_.front()->row < letter.row;
}

bool DeadLetterRetry::serve(bool stopping, bool row_is_held, Now now) {
  has_turn_ = is_next_ = false;
  if (ports_.letter_reader == nullptr) {
    return false;
  }
  const bool is_allowed = !stopping && may_begin();
  const bool rows_are_behind = row_is_held || ports_.source.has_buffered();
  if (run_ && now.mono >= rest_until_ && run_->pace.lets_rows_catch_up(rows_are_behind, now.mono)) {
    rest_until_ = now.mono + ReleasePace::kRest;
  }
  drive(is_allowed, now);
  if (unresolved()) {
    has_turn_ = true;
    return false;
  }
  if (!is_allowed || !wants_turn(now) || outlet_.isolator().isolating()) {
    return false;
  }
  if (follows_lost_row(page_.front().stored)) {
    give_up(page_.front(),
            transient("earlier rows are still waiting: " + describe(outlet_.holdup().trouble()),
                      "run the command again when they are published"),
            FaultScope::topic, now);
    pass_over_first(now);
    return false;
  }
  // A dead-letter retry gets its own Kafka transaction, so that it never commits or aborts with
  // streamed rows. It may interrupt a PostgreSQL transaction only if a row is blocked and nothing
  // is in flight: the row may have hit the limit on parked keys, and the retry may free a key.
  const bool idle = tracker_.in_flight_records() == 0;
  has_turn_ = !awaits_commit() || (row_is_held && idle);
  is_next_ = !has_turn_;
  // A sink that names the record that it refuses needs no pause in the rows for that.
  const bool alone = answers_ == nullptr && !is_trusted(page_.front().stored);
  if (transactions_ != nullptr) {
    return has_turn_ && idle && outlet_.isolator().quiet() && send_batch(alone, now);
  }
  // The sink itself rejects a letter whose topic has records that wait.
  const bool may_send = alone ? outlet_.is_quiet_for({}) : !outlet_.isolator().one_alone();
  if (may_send && send_batch(alone, now)) has_turn_ = alone;
  return false;
}

void DeadLetterRetry::pass_over_first(Now now) {
  page_.pop_front();
  is_prepared_ = false;
  rest_until_ = now.mono + ReleasePace::kRest;
  needs_timer_ = true;
}

/// Sends the page's first letter and those that may go with it. Returns false if none was taken.
bool DeadLetterRetry::send_batch(bool alone, Now now) {
  const auto how = alone ? PoisonIsolator::Sent::alone : PoisonIsolator::Sent::in_batch;
  for (int rejections = 1;; ++rejections) {
    const ProduceResult produced = send_letter(page_.begin(), how, now);
    if (produced == ProduceStatus::busy) return false;
    if (produced) break;
    rejected(page_.front(), produced.error(), now);
    pass_over_first(now);
    // The rows have been stopped for this letter, so the next one uses the same pause.
    if (!alone || rejections == kRejectionsInATurnMax) return false;
    prepare(now);
    if (!is_prepared_ || follows_lost_row(page_.front().stored)) return false;
  }
  is_prepared_ = false;
  if (!alone) fill_batch(now);
  return true;
}

/// A letter that is not taken here begins a later batch, where its rejection is handled.
void DeadLetterRetry::fill_batch(Now now) {
  struct Group {
    const StoredLetter* first = nullptr;
    std::size_t letters = 0;
    bool is_closed = false;  ///< One of its letters was passed over.
  };
  const StoredLetter& front = batch_.entries().front().letter.stored;
  std::unordered_map<std::size_t, Group> groups = {{order_group_of(front), {&front, 1}}};
  // Other sinks than Kafka get one send's worth of a key, so that a stop need not wait for more.
  const auto fits = [&](const Group& group, const StoredLetter& letter) {
    if (answers_ == nullptr) return is_trusted(letter);
    if (group.first == nullptr) return groups.size() <= run_->keys_max;
    return is_trusted(*group.first) && is_trusted(letter) &&
           answers_->shares_send(record_to_send(*group.first), record_to_send(letter),
                                 group.letters + 1);
  };
  int passed = 0;
  for (auto next = page_.begin(); next != page_.end() && passed < kLettersPassedMax &&
                                  batch_.size() < run_->pace.batch_max();) {
    const auto letter = next++;
    StoredLetter& stored = letter->stored;
    Group& group = groups[order_group_of(stored)];
    group.is_closed =
        group.is_closed || (letter->lane && !run_->pages.wants(*letter->lane)) ||
        is_superseded(stored) || !book_.records.complete(stored) || !fits(group, stored) ||
        absent_destination(stored) || follows_lost_row(stored) ||
        send_letter(letter, PoisonIsolator::Sent::in_batch, now) != ProduceStatus::accepted;
    if (group.is_closed) {
      ++passed;
    } else if (group.letters++ == 0) {
      group.first = &batch_.entries().back().letter.stored;
    }
  }
}

/// Moves the letter from the page into the batch, if the sink takes it.
ProduceResult DeadLetterRetry::send_letter(std::list<RetriedLetter>::iterator in_page,
                                           PoisonIsolator::Sent how, Now now) {
  const StoredLetter& letter = in_page->stored;
  const Record record = record_to_send(letter);
  const std::uint64_t sequence = batch_.next_sequence();
  // A topic that the operator has named instead is not one of the route's.
  if (record.topic == letter.topic) {
    if (Result<> counted = ports_.mapper.count_topic(record.topic); !counted) {
      return tl::unexpected(Rejection{std::move(counted).error()});
    }
  }
  const LetterOrigin origin(ports_.source.identity(), letter);
  const RowDetails details{{letter.table, letter.event_id, letter.event_type, letter.aggregate_id},
                           letter.xid,
                           letter.commit_time,
                           letter.row,
                           letter.attempts,
                           /*is_late=*/true};
  // Give the resent record a new timestamp if it is older than the topic's retention. Otherwise the
  // event could be lost: the broker would expire the record, and we would delete its dead letter.
  ProduceResult produced = ports_.sink.produce(
      record, sequence,
      {.stamp_expired = true, .origin = &origin, .row = &details, .refused_before = true}, now);
  if (produced != ProduceStatus::accepted) return produced;
  outlet_.isolator().sent(sequence, how);
  outlet_.trail().retry_taken(sequence, letter.event_id, record, now);
  if (ports_.journal != nullptr) {
    ports_.journal->note(sequence, EventStage::sent, details.event, record.topic, now.wall);
  }
  batch_.add(std::move(*in_page));
  page_.erase(in_page);
  return produced;
}

void DeadLetterRetry::mark(Now now) {
  ResumePoint point = outlet_.marked();
  point.lsn = std::max(point.lsn, tracker_.flushed_lsn());
  RetryOutcome name = batch_name();
  point.retried_letter = name.number;
  point.retried_row = name.row;
  point.retried_numbers = std::move(name.numbers);
  point.history = handshake_.mark_of(point);
  transactions_->mark(handshake_.written(point), true, now);
}

std::optional<MonoTime> DeadLetterRetry::deadline(Now now) const {
  if (ports_.letter_reader == nullptr || !may_begin()) {
    return std::nullopt;
  }
  // A due retry that waits for a delivery report or a commit needs no timer: both wake the loop.
  const bool waits =
      wants_turn(now) && (has_turn_ || outlet_.isolator().isolating() || awaits_commit());
  return earliest(waits ? std::nullopt : run_deadline(),
                  run_ ? run_->pace.deadline() : std::nullopt);
}

}  // namespace outrider
