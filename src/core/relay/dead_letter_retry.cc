// How a run of DeadLetterRetry begins, gets its letters and ends.
#include "core/relay/dead_letter_retry.h"

#include <algorithm>
#include <utility>

#include "core/model/superseded_letter.h"

namespace outrider {

DeadLetterRetry::DeadLetterRetry(const RelayOptions& options, const RelayPorts& ports,
                                 const AckTracker& tracker, const StreamHandshake& handshake,
                                 const RelayCounters& counters, Outlet& outlet, LetterBook& book)
    : ports_(ports),
      transactions_(ports.sink.transactional()),
      answers_(ports.sink.refusals()),
      config_(options.dead_letters),
      tracker_(tracker),
      handshake_(handshake),
      counters_(counters),
      outlet_(outlet),
      book_(book),
      timer_(config_, book.lanes) {
  if (answers_ != nullptr) jitter_.emplace(options.random_seed);
}

bool DeadLetterRetry::end_run() {
  if (fetching_ || !batch_.empty() || in_doubt_) return false;
  progress_.running = command_waits_ = is_prepared_ = false;
  page_.clear();
  run_.reset();
  return true;
}

bool DeadLetterRetry::hold(bool on) {
  held_ = on;
  return on && end_automatic_run();
}

bool DeadLetterRetry::drop_read_letters() {
  if (run_ && !run_->automatic) return false;
  command_waits_ = true;  // The run sends nothing more.
  return end_run();
}

bool DeadLetterRetry::start(const RetryRequest& request) {
  if (held_) return false;
  if (!end_automatic_run()) {
    command_waits_ = true;
    return false;
  }
  progress_ = RetryProgress{};
  progress_.running = true;
  run_.emplace(
      Run{RetryPages(book_, request), false, request.topic, ReleasePace(transactions_ != nullptr)});
  run_->named_numbers = request.filter.numbers;
  run_->named_ids = request.filter.event_ids;
  return true;
}

void DeadLetterRetry::begin_automatic_run(Now now) {
  run_.emplace(Run{RetryPages(book_, timer_.take_loose_turn(now.mono)), true, "",
                   ReleasePace(transactions_ != nullptr)});
  for (const Lane& lane : book_.lanes.due(now.mono)) run_->pages.add(lane);
  timer_.rest(now.mono);
}

void DeadLetterRetry::inherit(RetryProgress progress) {
  progress_ = std::move(progress);
  if (std::exchange(progress_.running, false)) {
    progress_.error = transient("the retry has ended, because another relay took the slot",
                                "nothing is lost: run the command again on the active relay");
  }
}

void DeadLetterRetry::letter_stored(const std::optional<Lane>& lane, Now now) {
  if (!lane) return timer_.note_loose(now.mono);
  if (run_) run_->pages.note_letter(*lane);
}

void DeadLetterRetry::drive(bool is_allowed, Now now) {
  needs_timer_ = false;
  if (run_) run_->pace.drive(now.mono);
  if (fetching_) {
    auto fetched = ports_.letter_reader->take_fetched();
    if (!fetched) return;
    fetching_ = false;
    if (run_->pages.reads_lanes()) run_->pace.page_read(fetched->size(), now.mono);
    page_ = run_->pages.take(std::move(*fetched));
  }
  const bool is_done =
      run_ && page_.empty() && run_->pages.is_done() && ports_.letter_reader->unresolved() == 0;
  if (is_done || must_end()) {
    if (end_run()) timer_.rest(now.mono);
    return;
  }
  if (!is_allowed || held_) return;
  if (!run_ && timer_.is_due(now.mono)) begin_automatic_run(now);
  if (!run_ || !batch_.empty()) return;
  prepare(now);
  if (run_ && page_.empty() && ports_.letter_reader->unresolved() == 0) fetch_page(now);
}

void DeadLetterRetry::fetch_page(Now now) {
  RetryPages& pages = run_->pages;
  if (pages.reads_lanes()) {
    // A page that was read before the rows' turn would lack the letters that they add.
    if (pages.has_grown() && !holds_rows() && now.mono < rest_until_) {
      needs_timer_ = true;
      return;
    }
    // A busy key may keep this run from ending, and other lanes must not wait for that.
    if (run_->automatic && timer_.is_due(now.mono)) {
      std::erase_if(run_->absent, [&](const auto& each) { return each.second <= now.mono; });
      for (const Lane& lane : book_.lanes.due(now.mono)) pages.add(lane);
      timer_.rest(now.mono);
    }
    run_->pace.page_wanted(pages.has_grown(), now.mono);
  }
  const bool probes = run_->automatic && run_->mended.empty();
  fetching_ = pages.ask(*ports_.letter_reader, run_->absent, probes, now);
  if (!fetching_ && end_run()) timer_.rest(now.mono);
}

void DeadLetterRetry::prepare(Now now) {
  for (; !is_prepared_ && !page_.empty(); page_.pop_front()) {
    RetriedLetter& letter = page_.front();
    if (letter.lane && !run_->pages.wants(*letter.lane)) {
      ++progress_.skipped;
      continue;
    }
    if (is_superseded(letter.stored)) {
      count_refusal(letter, {ErrorKind::poison, kRepublishedMessage, {}, kRepublishedCode}, false,
                    now, std::chrono::milliseconds(config_.retry_max_ms));
      continue;
    }
    const Result<> made = book_.records.complete(letter.stored);
    if (!made && made.error().kind == ErrorKind::transient) {
      // While the schema registry is being asked, the letter is prepared again in each turn. A
      // failure ends the run, so that no letter overtakes this one and no attempt is burnt.
      if (made.error().code.empty()) return;
      progress_.error = made.error();
      if (end_run()) timer_.rest(now.mono, RetryTimer::kAbsenceInterval);
      return;
    }
    if (!made) {
      count_refusal(letter, made.error(), true, now);
    } else if (const std::optional<Destination> absent = absent_destination(letter.stored)) {
      leave_for_absence(letter, *absent, now);  // Were it back by now, this one would overtake.
    } else {
      is_prepared_ = true;
      prepared_at_ = now.mono;
      return;
    }
  }
}

// The stored copy could follow a corrected row, and undo it. Since ids can come again, only a
// person can tell whether the letter is needed. One that was stored while the republish ran has no
// mark, but was noted at the delivery.
bool DeadLetterRetry::is_superseded(const StoredLetter& letter) const {
  return (letter.code == kRepublishedCode ||
          (letter.was_republished && !only_waits(letter.reason))) &&
         std::ranges::count(run_->named_numbers, letter.number) == 0 &&
         std::ranges::count(run_->named_ids, letter.event_id) == 0;
}

Record DeadLetterRetry::record_to_send(const StoredLetter& letter) const {
  Record record = record_of(letter);
  if (!run_->topic.empty()) {
    record.topic = run_->topic;
    record.partition.reset();
  }
  return record;
}

std::optional<Destination> DeadLetterRetry::absent_destination(const StoredLetter& letter) const {
  if (run_->absent.empty()) return std::nullopt;
  const Record record = record_to_send(letter);
  for (const FaultScope scope : {FaultScope::topic, FaultScope::route}) {
    const Destination destination = destination_of(record, scope);
    if (run_->absent.contains(destination)) return destination;
  }
  return std::nullopt;
}

std::optional<MonoTime> DeadLetterRetry::run_deadline() const {
  if (held_) return std::nullopt;
  if (needs_timer_ || is_prepared_) return rest_until_;
  return run_ ? std::nullopt : timer_.deadline();
}

}  // namespace outrider
