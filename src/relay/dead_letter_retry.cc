#include "outrider/relay/dead_letter_retry.h"

#include <algorithm>
#include <utility>

#include "outrider/relay/annotations.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Rows get at least so long between two retries.
constexpr milliseconds kRest{5};
constexpr milliseconds kAutomaticInterval{1'000};
/// Letters of a topic that is away stay due, and each run reads them all.
constexpr milliseconds kTopicAwayInterval{10'000};
/// While failures use no attempt, the delay grows with the event's age up to this.
constexpr milliseconds kOutageDelayMax{60'000};
/// Every letter of a further route is tried.
constexpr std::size_t kRoutesAwayMax = 10'000;
constexpr std::size_t kLayoutsMax = 256;
/// Layout ids of stored rows; the decoders count from 1.
constexpr std::uint64_t kStoredLayouts = 1ULL << 63;

Result<> check_outcome(MapOutcome outcome, bool message) {
  if (outcome == MapOutcome::event) {
    return {};
  }
  if (outcome == MapOutcome::filtered) {
    return fail(ErrorKind::poison, "the pipeline's filter does not select the event's type",
                "change filter.include or filter.exclude, or discard the dead letter");
  }
  if (!message) {
    return fail(ErrorKind::poison, "the row's table is no longer an outbox table",
                "list the table in outbox.tables, or discard the dead letter");
  }
  if (outcome == MapOutcome::annotation) {
    return fail(ErrorKind::poison, "the message annotates a transaction that is over",
                "discard the dead letter");
  }
  return fail(ErrorKind::poison, "messages of that prefix are no longer treated as events",
              "list the prefix in outbox.messages.prefixes, or discard the dead letter");
}

}  // namespace

DeadLetterRetry::DeadLetterRetry(RecordMapper& mapper, const DeadLetterConfig& config,
                                 std::optional<std::uint64_t> jitter_seed)
    : mapper_(mapper), config_(config), automatic_(retries_automatically(config)) {
  if (jitter_seed) jitter_.emplace(*jitter_seed);
}

/// True: no run is left.
bool DeadLetterRetry::end_automatic_run() { return (!job_ || job_->automatic) && end_run(); }

bool DeadLetterRetry::end_run() {
  if (fetching_ || (job_ && (sent_ || in_doubt_))) {
    return false;  // One is under way; ask again in a moment.
  }
  progress_.running = false;
  letters_.clear();
  record_.reset();
  waiting_.clear();
  away_.clear();
  job_.reset();
  return true;
}

bool DeadLetterRetry::hold(bool on) {
  held_ = on;
  return on && end_automatic_run();
}

bool DeadLetterRetry::start(RetryRequest request) {
  if (held_ || !end_automatic_run()) {
    return false;
  }
  progress_ = RetryProgress{};
  progress_.running = true;
  job_ = Job{std::move(request), false, 0};
  return true;
}

void DeadLetterRetry::inherit(RetryProgress progress) {
  progress_ = std::move(progress);
  if (std::exchange(progress_.running, false)) {
    progress_.error = transient("the retry has ended, because another relay took the slot",
                                "nothing is lost: run the command again on the active relay");
  }
}

void DeadLetterRetry::end_job(Now now) {
  if (!waiting_.empty()) {
    const bool automatic = job_ && job_->automatic;
    job_ = Job{std::move(waiting_.front()), automatic, 0};
    waiting_.pop_front();
    return;
  }
  job_.reset();
  progress_.running = false;
  next_automatic_ = now.mono + (away_.empty() ? kAutomaticInterval : kTopicAwayInterval);
  away_.clear();
}

void DeadLetterRetry::drive(DeadLetterReader& place, bool may_begin, Now now) {
  left_one_ = false;
  if (fetching_) {
    auto fetched = place.take_fetched();
    if (!fetched) {
      return;
    }
    fetching_ = false;
    if (!job_) {
      return;
    }
    const bool none_left = fetched->empty();
    take_batch(std::move(*fetched));
    // A row may have been parked since the question was asked: then it is asked again.
    if (none_left && !(job_->request.release_key && key_grew_)) {
      if (job_->request.release_key) {
        released_.push_back(job_->request.filter.parked_key);
      }
      end_job(now);
    }
  }
  if (is_cancelled() && !end_run()) {
    return;
  }
  if (!may_begin || held_) {
    return;
  }
  if (!job_ && automatic_ && now.mono >= next_automatic_) {
    RetryRequest due;
    due.filter.due_only = true;
    job_ = Job{std::move(due), true, 0};
  }
  if (job_ && letters_.empty() && place.unresolved() == 0) {
    key_grew_ = false;  // The place answers after it has stored what it took before.
    DeadLetterFilter filter = job_->request.filter;
    if (job_->request.release_key && place.names_rows()) {
      // In the order of the rows: one whose Kafka transaction was aborted may get its letter after
      // a later one. Each page is the first, since a release ends at a letter that stays.
      filter.rows_from = RowPlace{};
      filter.rows_before = Lsn::max();
      job_->after = 0;
    }
    place.fetch(filter, job_->after, kBatch, now);
    fetching_ = true;
    return;
  }
  if (!letters_.empty() && !record_) {
    prepare(place, now);
  }
}

void DeadLetterRetry::take_batch(std::vector<StoredLetter> letters) {
  for (StoredLetter& letter : letters) {
    job_->after = letter.number;
    if (!letter.parked_key || job_->request.release_key || job_->request.ahead) {
      letters_.push_back(std::move(letter));
      continue;
    }
    // Letters of a parked key go in order, all of them.
    const bool listed = std::any_of(
        waiting_.begin(), waiting_.end(),
        [&](const RetryRequest& other) { return other.filter.parked_key == *letter.parked_key; });
    if (!listed) {
      RetryRequest release;
      release.filter.parked_key = *letter.parked_key;
      release.topic = job_->request.topic;
      release.release_key = true;
      waiting_.push_back(std::move(release));
    }
  }
}

void DeadLetterRetry::prepare(DeadLetterReader& place, Now now) {
  ++attempt_;
  sent_ = false;
  if (auto built = build(letters_.front()); !built) {
    const Error error = built.error();
    error.kind == ErrorKind::transient ? await_mapper(error, now)
                                       : finish_letter(place, &error, now);
  } else if (away_.contains(destination_of(*record_, FaultScope::topic)) ||
             away_.contains(destination_of(*record_, FaultScope::route))) {
    // Were it back by now, this one would overtake.
    left_one_ = true;
    put_down(true, now);
  }
}

/// While a request is under way, the letter is prepared again in each turn. One that has failed
/// ends the run, so that no letter overtakes this one and no attempt is burnt.
void DeadLetterRetry::await_mapper(const Error& error, Now now) {
  if (error.code.empty()) {
    return;
  }
  progress_.error = error;
  letters_.clear();
  waiting_.clear();
  end_job(now);
}

/// Copies the record into the letter: rows use the mapper's memory again before it is sent.
Result<> DeadLetterRetry::map_raw_row(StoredLetter& letter) {
  OUTRIDER_TRY(const std::unique_ptr<RawRow> raw, RawRow::decode(letter.raw_row));
  const RowContext context{0, letter.row.commit_lsn, letter.commit_time, letter.row.index};
  const std::optional<LogicalMessage>& message = raw->message();
  MappedRow mapped;
  OUTRIDER_TRY(const MapOutcome outcome,
               message ? mapper_.map_message(*message, context, mapped)
                       : mapper_.map(raw->insert(layout_of(raw->relation())), context, mapped));
  OUTRIDER_TRY(check_outcome(outcome, message.has_value()));
  Record& record = mapped.record;
  put_annotations(raw->annotations(), record.headers);
  letter.topic = record.topic;
  letter.key = record.key;
  letter.value = record.value;
  letter.headers.clear();
  for (const RecordHeader& header : record.headers) {
    letter.headers.emplace_back(header.name, header.value);
  }
  letter.timestamp_ms = record.timestamp_ms;
  letter.partition = record.partition;
  return {};
}

Result<> DeadLetterRetry::build(StoredLetter& letter) {
  if (!letter.mapped) {
    OUTRIDER_TRY(map_raw_row(letter));
  }
  Record& record = record_.emplace(Record{});
  record.topic = letter.topic;
  if (letter.key) record.key = *letter.key;
  if (letter.value) record.value = *letter.value;
  for (const auto& [name, value] : letter.headers) {
    record.headers.push_back(
        {name, value ? std::optional<std::string_view>(*value) : std::nullopt});
  }
  record.timestamp_ms = letter.timestamp_ms;
  record.committed_ms =
      std::chrono::floor<milliseconds>(letter.commit_time).time_since_epoch().count();
  record.partition = letter.partition;
  if (!job_->request.topic.empty()) {
    record_->topic = job_->request.topic;
    record_->partition.reset();
  }
  return {};
}

std::uint64_t DeadLetterRetry::layout_of(const Relation& relation) {
  std::string columns = relation.name.schema + '.' + relation.name.table;
  for (const Column& column : relation.columns) {
    columns += '\n' + column.name + ' ' + std::to_string(column.type_oid);
  }
  if (layouts_.size() >= kLayoutsMax) layouts_.clear();
  const auto [at, added] = layouts_.emplace(std::move(columns), kStoredLayouts | next_layout_);
  if (added) ++next_layout_;
  return at->second;
}

// A relay that never reached the checkpoint may have discarded letters, so they are read again.
void DeadLetterRetry::session_opened(const DeadLetterReader& place) {
  in_doubt_ = false;
  const std::size_t in_flight = record_ && sent_ ? 1 : 0;
  if (!job_ || !place.names_rows() || letters_.size() <= in_flight) return;
  job_->after = letters_[in_flight].number - 1;
  if (in_flight == 0) record_.reset();
  letters_.resize(in_flight);
}

void DeadLetterRetry::lost() {
  if (record_ && sent_) {
    sent_ = false;
    in_doubt_ = true;
    ++attempt_;
  }
}

void DeadLetterRetry::delivered(DeadLetterReader& place, Now now) {
  ++progress_.delivered;
  if (catching_up()) {
    --job_->owed;
  }
  finish_letter(place, nullptr, now);
}

void DeadLetterRetry::refused(DeadLetterReader& place, const Error& error, bool uses_attempt,
                              Now now) {
  finish_letter(place, &error, now, uses_attempt);
}

milliseconds DeadLetterRetry::next_delay(const StoredLetter& letter, bool uses_attempt, Now now) {
  milliseconds delay = retry_delay(config_, letter.attempts + (uses_attempt ? 1 : 0));
  if (!uses_attempt) {
    const auto age = std::chrono::floor<milliseconds>(now.wall - letter.commit_time);
    const milliseconds most = std::min(kOutageDelayMax, milliseconds(config_.retry_max_ms));
    delay = std::max(delay, std::min(age / 4, most));
  }
  if (!jitter_) return delay;
  std::uniform_int_distribution<milliseconds::rep> sooner(0, delay.count() / 5);
  return delay - milliseconds(sooner(*jitter_));
}

void DeadLetterRetry::finish_letter(DeadLetterReader& place, const Error* error, Now now,
                                    bool uses_attempt) {
  const StoredLetter& letter = letters_.front();
  rest_until_ = catching_up() ? now.mono : now.mono + kRest;
  RetryOutcome outcome;
  outcome.number = letter.number;
  outcome.row = letter.row;
  outcome.delivered = error == nullptr;
  if (error != nullptr) {
    ++progress_.refused;
    if (progress_.running && progress_.refusals.size() < RetryProgress::kRefusalsMax) {
      progress_.refusals.push_back({letter.number, letter.event_id, *error});
    }
    outcome.code = error->code;
    outcome.message = error->message;
    outcome.retry_after = next_delay(letter, uses_attempt, now);
    outcome.uses_attempt = uses_attempt;
  }
  place.resolve(outcome, now);
  put_down(error != nullptr, now);
}

/// This run is done with the letter at hand.
void DeadLetterRetry::put_down(bool with_followers, Now now) {
  const bool parked = letters_.front().parked_key.has_value();
  record_.reset();
  letters_.pop_front();
  sent_ = false;
  if (with_followers && parked) {
    progress_.skipped += letters_.size();
    letters_.clear();
    end_job(now);
  }
}

void DeadLetterRetry::give_up(const Error& error, Now now, FaultScope scope) {
  progress_.error = error;
  if (scope == FaultScope::topic || away_.size() < kRoutesAwayMax) {
    away_.insert(destination_of(*record_, scope));
  }
  rest_until_ = now.mono + kRest;
  left_one_ = true;
  put_down(true, now);
}

std::optional<std::string> DeadLetterRetry::take_released_key() {
  if (released_.empty()) {
    return std::nullopt;
  }
  std::string key = std::move(released_.front());
  released_.pop_front();
  return key;
}

void DeadLetterRetry::parked(std::string_view key) {
  if (job_ && job_->request.release_key && job_->request.filter.parked_key == key) {
    key_grew_ = true;
    job_->owed += 2;
  }
}

std::optional<MonoTime> DeadLetterRetry::deadline() const {
  if (held_) {
    return std::nullopt;
  }
  if (left_one_ || (record_ && !sent_)) {
    return rest_until_;
  }
  if (job_ || !automatic_) {
    return std::nullopt;
  }
  return next_automatic_;
}

}  // namespace outrider
