#include "core/relay/dead_letter_retry.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "core/relay/annotations.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Rows get at least so long between two retries. A release has a pace of its own.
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

DeadLetterRetry::DeadLetterRetry(const RelayOptions& options, const RelayPorts& ports,
                                 const AckTracker& tracker, const StreamHandshake& handshake,
                                 const RelayCounters& counters, Outlet& outlet, LetterBook& book)
    : ports_(ports),
      transactions_(ports.sink.transactional()),
      answers_(ports.sink.refusals()),
      config_(options.dead_letters),
      automatic_(retries_automatically(config_)),
      tracker_(tracker),
      handshake_(handshake),
      counters_(counters),
      outlet_(outlet),
      book_(book) {
  if (answers_ != nullptr) jitter_.emplace(options.random_seed);
}

/// True: no run is left.
bool DeadLetterRetry::end_automatic_run() { return (!job_ || job_->automatic) && end_run(); }

bool DeadLetterRetry::end_run() {
  if (fetching_ || (job_ && (!batch_.empty() || in_doubt_))) {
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
  begin_job(std::move(request), false);
  return true;
}

void DeadLetterRetry::begin_job(RetryRequest request, bool automatic) {
  if (request.release_key) {
    // A release skips no letter of its key, since a batch is removed by its two ends.
    DeadLetterFilter whole_key;
    whole_key.parked_key = std::move(request.filter.parked_key);
    request.filter = std::move(whole_key);
  }
  job_ = Job{std::move(request), automatic, ReleasePace(transactions_ != nullptr)};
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
    begin_job(std::move(waiting_.front()), job_ && job_->automatic);
    waiting_.pop_front();
    return;
  }
  job_.reset();
  progress_.running = false;
  next_automatic_ = now.mono + (away_.empty() ? kAutomaticInterval : kTopicAwayInterval);
  away_.clear();
}

void DeadLetterRetry::let_rows_catch_up(bool rows_are_behind, Now now) {
  if (job_ && now.mono >= rest_until_ && job_->pace.lets_rows_catch_up(rows_are_behind, now.mono)) {
    rest_until_ = now.mono + kRest;
  }
}

void DeadLetterRetry::drive(DeadLetterReader& place, bool is_allowed, Now now) {
  needs_timer_ = false;
  if (job_) job_->pace.drive(now.mono);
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
    take_page(std::move(*fetched), now);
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
  if (!is_allowed || held_) {
    return;
  }
  if (!job_ && automatic_ && now.mono >= next_automatic_) {
    RetryRequest due;
    due.filter.due_only = true;
    begin_job(std::move(due), true);
  }
  if (job_ && letters_.empty() && place.unresolved() == 0) {
    fetch_page(place, now);
  } else if (!letters_.empty() && !record_) {
    prepare(place, now);
  }
}

void DeadLetterRetry::fetch_page(DeadLetterReader& place, Now now) {
  const bool releases = job_->request.release_key;
  // A page that was read before the rows' turn would lack the letters that they add.
  if (releases && key_grew_ && !holds_rows() && now.mono < rest_until_) {
    needs_timer_ = true;
    return;
  }
  if (releases) job_->pace.page_wanted(key_grew_, now.mono);
  key_grew_ = false;  // The place answers after it has stored what it took before.
  DeadLetterFilter filter = job_->request.filter;
  if (releases && place.names_rows()) {
    // In the order of the rows: one whose Kafka transaction was aborted may get its letter after
    // a later one. Each page is the first, since a release ends at a letter that stays.
    filter.rows_from = RowPlace{};
    filter.rows_before = Lsn::max();
    job_->after = 0;
  }
  place.fetch(filter, job_->after, releases ? ReleasePace::kLettersMax : kPage, now);
  fetching_ = true;
}

void DeadLetterRetry::take_page(std::vector<StoredLetter> letters, Now now) {
  job_->pace.page_read(letters.size(), now.mono);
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
  prepared_at_ = now.mono;
  Result<Record> built = build(letters_.front());
  if (!built) {
    const Error& error = built.error();
    return error.kind == ErrorKind::transient ? await_mapper(error, now)
                                              : count_refusal(place, error, true, now);
  }
  record_ = std::move(*built);
  if (away_.contains(destination_of(*record_, FaultScope::topic)) ||
      away_.contains(destination_of(*record_, FaultScope::route))) {
    // Were it back by now, this one would overtake.
    needs_timer_ = true;
    put_down(now);
  }
}

/// A batch that Kafka refuses costs a producer, and its letters for other topics may still arrive.
bool DeadLetterRetry::is_trusted(const StoredLetter& letter, const Record& record) const {
  return letter.attempts == 0 && !job_->suspects.contains(letter.number) &&
         job_->working.contains(destination_of(record, FaultScope::topic));
}

std::optional<Record> DeadLetterRetry::next_record() {
  const std::size_t index = batch_.size();
  if (index == letters_.size() || index >= job_->pace.batch_max() || goes_alone()) {
    return std::nullopt;
  }
  // Two ends name a batch only if both its numbers and its rows ascend.
  const StoredLetter& last = letters_[index - 1];
  StoredLetter& next = letters_[index];
  if (next.number <= last.number || next.row <= last.row) return std::nullopt;
  Result<Record> record = build(next);
  if (!record || !is_trusted(next, *record) ||
      (!away_.empty() && away_.contains(destination_of(*record, FaultScope::route)))) {
    return std::nullopt;
  }
  return std::move(*record);
}

void DeadLetterRetry::name_batch(ResumePoint& point) const {
  point.retried_letter = letters_.front().number;
  point.retried_row = letters_[batch_.size() - 1].row;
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
               message
                   ? ports_.mapper.map_message(*message, context, mapped)
                   : ports_.mapper.map(raw->insert(layout_of(raw->relation())), context, mapped));
  OUTRIDER_TRY(check_outcome(outcome, message.has_value()));
  Record& record = mapped.record;
  put_annotations(raw->annotations(), record);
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

Result<Record> DeadLetterRetry::build(StoredLetter& letter) {
  if (!letter.mapped) {
    OUTRIDER_TRY(map_raw_row(letter));
  }
  return record_of(letter);
}

Record DeadLetterRetry::record_of(const StoredLetter& letter) const {
  Record record;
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
    record.topic = job_->request.topic;
    record.partition.reset();
  }
  return record;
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

void DeadLetterRetry::session_opened(const std::optional<StoredPosition>& stored,
                                     DeadLetterReader& place, Now now) {
  if (std::exchange(in_doubt_, false) && stored) take_commit(stored->point, place, now);
  // A relay that never reached the checkpoint may have discarded letters, so they are read again.
  const std::size_t in_flight = batch_.size();
  if (!job_ || !place.names_rows() || letters_.size() <= in_flight) return;
  job_->after = letters_[in_flight].number - 1;
  if (in_flight == 0) record_.reset();
  letters_.resize(in_flight);
}

/// Counts the first letters as delivered if the commit of a lost producer had got through.
void DeadLetterRetry::take_commit(const ResumePoint& point, DeadLetterReader& place, Now now) {
  if (!batch_.empty() || letters_.empty() || point.retried_letter != letter().number) return;
  const auto last = std::ranges::find(letters_, point.retried_row, &StoredLetter::row);
  if (last == letters_.end()) return;
  for (auto each = letters_.begin(); each <= last; ++each) {
    batch_.add();
    batch_.deliver(batch_.size() - 1);
    ++progress_.delivered;
  }
  end_batch(place, now);
}

void DeadLetterRetry::producer_lost(Now now) {
  if (batch_.empty()) return;
  in_doubt_ = true;
  job_->pace.batch_lost(batch_.size(), now.mono);
  end_batch(*ports_.letter_reader, now);
}

void DeadLetterRetry::count_delivery(std::uint64_t sequence, DeadLetterReader& place, Now now) {
  batch_.deliver(batch_.index_of(sequence));
  ++progress_.delivered;
  if (!batch_.is_complete()) return;
  MonoTime::duration rest = kRest;
  if (job_->request.release_key) {
    job_->working.insert(destination_of(*record_, FaultScope::topic));
    const MonoTime::duration took = now.mono - std::max(prepared_at_, rest_until_);
    rest = job_->pace.batch_delivered(took, batch_.size() == letters_.size(), now.mono);
  }
  rest_until_ = now.mono + rest;
  end_batch(place, now);
}

void DeadLetterRetry::stop_at(std::uint64_t sequence, DeadLetterReader& place, Now now) {
  const std::int64_t number = letter_of(sequence).number;
  end_batch(place, now);
  OUTRIDER_CHECK(letter().number == number, "a key's letters are answered in their order");
  record_ = record_of(letter());
}

/// Has the delivered letters removed, each run of them at once, and keeps the others at the front.
void DeadLetterRetry::end_batch(DeadLetterReader& place, Now now) {
  record_.reset();
  std::vector<StoredLetter> left;
  std::optional<RetryOutcome> run;
  for (std::size_t index = 0; index < batch_.size(); ++index, letters_.pop_front()) {
    StoredLetter& letter = letters_.front();
    if (!batch_.is_delivered(index)) {
      if (run) place.resolve(*std::exchange(run, std::nullopt), now);
      left.push_back(std::move(letter));
      continue;
    }
    if (!run) run.emplace().number = letter.number;
    run->delivered = true;
    run->row = letter.row;
    job_->suspects.erase(letter.number);
  }
  if (run) place.resolve(*run, now);
  letters_.insert(letters_.begin(), std::move_iterator(left.begin()),
                  std::move_iterator(left.end()));
  batch_.clear();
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

void DeadLetterRetry::count_refusal(DeadLetterReader& place, const Error& error, bool uses_attempt,
                              Now now) {
  const StoredLetter& letter = letters_.front();
  rest_until_ = now.mono + kRest;
  ++progress_.refused;
  if (progress_.running && progress_.refusals.size() < RetryProgress::kRefusalsMax) {
    progress_.refusals.push_back({letter.number, letter.event_id, error});
  }
  RetryOutcome outcome;
  outcome.number = letter.number;
  outcome.row = letter.row;
  outcome.code = error.code;
  outcome.message = error.message;
  outcome.retry_after = next_delay(letter, uses_attempt, now);
  outcome.uses_attempt = uses_attempt;
  place.resolve(outcome, now);
  put_down(now);
}

/// This run leaves the letter at hand, and so the later ones of its parked key.
void DeadLetterRetry::put_down(Now now) {
  const bool parked = letters_.front().parked_key.has_value();
  record_.reset();
  letters_.pop_front();
  if (parked) {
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
  needs_timer_ = true;
  put_down(now);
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
  }
}

std::optional<MonoTime> DeadLetterRetry::run_deadline() const {
  if (held_) {
    return std::nullopt;
  }
  if (needs_timer_ || (record_ && batch_.empty())) {
    return rest_until_;
  }
  if (job_ || !automatic_) {
    return std::nullopt;
  }
  return next_automatic_;
}

}  // namespace outrider
