// What DeadLetterRetry makes of the sink's answers about its letters.
#include <algorithm>
#include <functional>
#include <utility>

#include "core/relay/dead_letter_retry.h"
#include "core/relay/letter_reasons.h"
#include "core/relay/recent_events.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;
using Fate = LetterBatch::Fate;

/// While failures use no attempt, the delay grows with the event's age up to this.
constexpr milliseconds kOutageDelayMax{60'000};
/// Every letter of a further route is tried.
constexpr std::size_t kRoutesAwayMax = 10'000;

Error noted(const Rejection& rejection) {
  return {rejection.kind, with_answer(rejection), rejection.hint, rejection.code};
}

void add_to_name(RetryOutcome& name, const StoredLetter& letter) {
  name.delivered = true;
  name.numbers.insert(std::ranges::upper_bound(name.numbers, letter.number), letter.number);
  if (letter.row < name.row) return;
  name.number = letter.number;
  name.row = letter.row;
}

}  // namespace

std::uint64_t DeadLetterRetry::topic_of(const StoredLetter& letter) const {
  return std::hash<std::string>()(run_->topic.empty() ? letter.topic : run_->topic);
}

/// A letter that was never refused can fail only for its topic, as far as is known.
std::uint64_t DeadLetterRetry::fault_of(const StoredLetter& letter) const {
  if (letter.attempts == 0) return topic_of(letter);
  const std::uint64_t reason = static_cast<std::uint64_t>(letter.reason) + 1;
  return (topic_of(letter) * 31 + std::hash<std::string>()(letter.code)) * 31 + reason;
}

/// A batch that Kafka refuses costs a producer, and its letters for other topics may still arrive.
bool DeadLetterRetry::is_trusted(const StoredLetter& letter) const {
  return run_->mended.contains(fault_of(letter)) && !run_->suspects.contains(letter.number);
}

RetryOutcome DeadLetterRetry::batch_name() const {
  RetryOutcome name;
  for (const LetterBatch::Entry& each : batch_.entries()) add_to_name(name, each.letter.stored);
  return name;
}

void DeadLetterRetry::delivered(std::uint64_t sequence, Now now) {
  const auto& [letter, lane] = batch_.letter_of(sequence);
  ports_.observer.on_retried(letter.number, letter.event_id, nullptr);
  book_.policy.destination_works(record_to_send(letter));
  book_.streak.end();
  // Should the run end early, the key's other letters need not wait for their time.
  if (lane) {
    book_.lanes.set_due(*lane, now.mono);
  } else if (letter.parked_key) {
    book_.lanes.make_due(*letter.parked_key);
  }
  run_->mended.insert({topic_of(letter), fault_of(letter)});
  ++progress_.delivered;
  answer(sequence, Fate::delivered, now);
}

void DeadLetterRetry::refused(const Refused& report, PoisonIsolator::Sent how, Now now) {
  const RetriedLetter& letter = batch_.letter_of(report.sequence);
  if (letter.stored.attempts > 0) run_->mended.erase(fault_of(letter.stored));
  if (how == PoisonIsolator::Sent::in_batch) {
    // Kafka does not say which record of a batch it has refused, so this one is next sent alone.
    run_->suspects.insert(letter.stored.number);
    return;
  }
  outlet_.trail().retry_failed(report.sequence, reason_of_refusal(report.error), now);
  rejected(letter, report.error, now);
  answer(report.sequence, Fate::failed, now);
}

void DeadLetterRetry::turned_down(const TurnedDown& report, Now now) {
  std::vector<TurnedDown> unsent = answers_->take_followers(report.sequence);
  answers_->drop(report.sequence, now);
  unsent.push_back(report);
  outlet_.trail().retry_failed(report.sequence, reason_of_refusal(report), now);
  for (const TurnedDown& each : unsent) {
    outlet_.isolator().accepted(each.sequence);
    outlet_.trail().forget(each.sequence);
    // The journal forgets the attempt, so that the event shows as a dead letter again.
    EventJournal* const journal = ports_.journal;
    if (journal != nullptr) journal->note(each.sequence, EventStage::none, {}, {}, now.wall);
    batch_.answer(each.sequence, Fate::unsent);
  }
  const RetriedLetter& letter = batch_.letter_of(report.sequence);
  if (report.blame == Blame::postponed) {
    count_refusal(letter, noted(report.error), false, now, report.delay);
  } else {
    rejected(letter, report.error, now, report.blame);
  }
  answer(report.sequence, Fate::failed, now);
}

void DeadLetterRetry::answer(std::uint64_t sequence, Fate fate, Now now) {
  batch_.answer(sequence, fate);
  if (!batch_.is_answered()) return;
  const auto is_delivered = [](const auto& each) { return each.fate == Fate::delivered; };
  if (std::ranges::all_of(batch_.entries(), is_delivered)) {
    const MonoTime::duration took = now.mono - std::max(prepared_at_, rest_until_);
    rest_until_ = now.mono + run_->pace.batch_delivered(took, page_.empty(), now.mono);
    run_->keys_max = std::min(2 * run_->keys_max, kKeysMax);
  } else {
    rest_until_ = now.mono + ReleasePace::kRest;
    run_->keys_max = kKeysFirst;
  }
  end_batch(now);
}

/// Has the delivered letters removed, and puts those back that may go on.
void DeadLetterRetry::end_batch(Now now) {
  RetryOutcome gone;
  const auto rest_of_page = page_.begin();
  for (auto& [letter, fate] : batch_.take()) {
    if (fate == Fate::open || fate == Fate::unsent) {
      page_.insert(rest_of_page, std::move(letter));
      continue;
    }
    run_->suspects.erase(letter.stored.number);
    if (fate == Fate::delivered) add_to_name(gone, letter.stored);
  }
  if (gone.delivered) ports_.letter_reader->resolve(gone, now);
}

void DeadLetterRetry::producer_lost(Now now) {
  if (batch_.empty()) return;
  in_doubt_ = batch_name();
  run_->pace.batch_lost(batch_.size(), now.mono);
  end_batch(now);
}

void DeadLetterRetry::session_opened(const std::optional<StoredPosition>& stored, Now now) {
  const std::optional<RetryOutcome> doubted = std::exchange(in_doubt_, std::nullopt);
  if (doubted && stored && stored->point.retried_letter == doubted->number &&
      stored->point.retried_row == doubted->row) {
    // The commit of the lost producer had got through.
    progress_.delivered += page_.remove_if([&](const RetriedLetter& letter) {
      const StoredLetter& each = letter.stored;
      const bool has_arrived = std::ranges::binary_search(doubted->numbers, each.number);
      if (has_arrived) ports_.observer.on_retried(each.number, each.event_id, nullptr);
      return has_arrived;
    });
    is_prepared_ = false;
    ports_.letter_reader->resolve(*doubted, now);
  }
  // A relay that never reached the checkpoint may have discarded letters, so they are read again.
  if (page_.empty() || !book_.has_table) return;
  run_->pages.read_again_from(page_.front());
  page_.clear();
  is_prepared_ = false;
}

void DeadLetterRetry::rejected(const RetriedLetter& letter, const Rejection& error, Now now,
                               Blame blame) {
  const StoredLetter& stored = letter.stored;
  if (error.kind == ErrorKind::poison) {
    ports_.observer.on_retried(stored.number, stored.event_id, &error);
    count_refusal(letter, noted(error), blame != Blame::unproven, now);
    return;
  }
  if (error.kind == ErrorKind::configuration) {
    ports_.mapper.discount_topic(record_to_send(stored).topic);
    book_.streak.blame(error, stored.event_id, counters_.acknowledged);
  }
  give_up(letter, error, error.scope, now);
}

milliseconds DeadLetterRetry::next_delay(const StoredLetter& letter, bool uses_attempt, Now now) {
  const std::int64_t refusals = letter.attempts + (uses_attempt ? 1 : 0);
  milliseconds delay =
      letter.parked_key ? parked_retry_delay(config_, refusals) : retry_delay(config_, refusals);
  if (!uses_attempt) {
    const auto age = std::chrono::floor<milliseconds>(now.wall - letter.commit_time);
    const milliseconds most = std::min(kOutageDelayMax, milliseconds(config_.retry_max_ms));
    delay = std::max(delay, std::min(age / 4, most));
  }
  if (!jitter_) return delay;
  std::uniform_int_distribution<milliseconds::rep> sooner(0, delay.count() / 5);
  return delay - milliseconds(sooner(*jitter_));
}

void DeadLetterRetry::count_refusal(const RetriedLetter& letter, const Error& error,
                                    bool uses_attempt, Now now, milliseconds asked) {
  const StoredLetter& stored = letter.stored;
  ++progress_.refused;
  if (progress_.running && progress_.refusals.size() < RetryProgress::kRefusalsMax) {
    progress_.refusals.push_back({stored.number, stored.event_id, error});
  }
  RetryOutcome outcome;
  outcome.number = stored.number;
  outcome.code = error.code;
  outcome.message = error.message;
  outcome.retry_after = asked.count() > 0 ? asked : next_delay(stored, uses_attempt, now);
  outcome.uses_attempt = uses_attempt;
  ports_.letter_reader->resolve(outcome, now);
  if (!letter.lane) return timer_.note_loose(now.mono);
  book_.lanes.set_due(*letter.lane, now.mono + outcome.retry_after);
  run_->pages.drop(*letter.lane);
}

void DeadLetterRetry::give_up(const RetriedLetter& letter, const Error& error, FaultScope scope,
                              Now now) {
  progress_.error = error;
  const Destination absent = destination_of(record_to_send(letter.stored), scope);
  if (scope == FaultScope::topic || run_->absent.size() < kRoutesAwayMax) {
    run_->absent.try_emplace(absent, now.mono + RetryTimer::kAbsenceInterval);
  }
  leave_for_absence(letter, absent, now);
}

void DeadLetterRetry::leave_for_absence(const RetriedLetter& letter, Destination absent, Now now) {
  if (!letter.lane) return timer_.note_loose(now.mono, RetryTimer::kAbsenceInterval);
  book_.lanes.set_due(*letter.lane, now.mono + RetryTimer::kAbsenceInterval, absent);
  run_->pages.drop(*letter.lane);
}

}  // namespace outrider
