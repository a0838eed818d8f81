#include "postgres/dead_letters/dead_letter_table.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "postgres/dead_letters/dead_letter_facts.h"

namespace outrider {
namespace {

constexpr std::size_t kStatementLettersMax = 64;
constexpr std::uint64_t kStatementBytesMax = 4 * 1024 * 1024;
constexpr std::size_t kStatementRemovalsMax = 1000;
constexpr std::size_t kStatementRefusalsMax = 200;
constexpr int kMissingMax = 3;
/// Above this a connection is not worth its buffers once the work is done.
constexpr std::uint64_t kHeavyBytes = 2 * kStatementBytesMax;
/// A statement that takes longer is shown as trouble; one that takes much longer is given up.
constexpr std::chrono::seconds kSlow{10};
constexpr std::uint64_t kSlowestBytesPerSecond = 256 * 1024;
/// Counting the letters may take one part of so many of the session's time.
constexpr int kSummaryCost = 50;
constexpr std::chrono::seconds kSummaryRest{1};
/// Unless this relay changes them, each so many letters add an interval until the next count.
constexpr std::uint64_t kLettersPerSummaryInterval = 1'000;
constexpr std::uint64_t kSummaryIntervalsMax = 60;
/// Later than this it goes before the work.
constexpr std::chrono::seconds kSummaryOverdue{30};

ConnectionOptions connection_options(const DeadLetterTableOptions& options) {
  ConnectionOptions out = SideConnection::options_for(SideConnection::Purpose::dead_letters,
                                                      options.source, options.dsn);
  out.dsn_name = options.own_dsn ? "dead_letters.dsn" : "source.dsn";
  return out;
}

std::uint64_t bytes_of(const Statement& statement) {
  std::uint64_t bytes = statement.sql.size();
  for (const SqlParameter& parameter : statement.parameters) {
    bytes += parameter.bytes ? parameter.bytes->size() : 0;
  }
  return bytes;
}

std::uint64_t bytes_of(const QueryResult& rows) {
  std::uint64_t bytes = 0;
  for (const auto& row : rows.rows) {
    for (const auto& value : row) {
      bytes += value ? value->size() : 0;
    }
  }
  return bytes;
}

/// A refusal that the same statement would meet again: our table is not as it was made, or a value
/// does not fit it. Everything is done so that it cannot happen.
bool blames_the_table(const std::string& sqlstate) {
  return is_in_class(sqlstate, {"21", "22", "23", "3F", "42"});
}

}  // namespace

DeadLetterTableOptions dead_letter_table_options(const PipelineConfig& config, DsnProvider dsn) {
  DeadLetterTableOptions options;
  options.dsn = std::move(dsn);
  options.own_dsn = !config.dead_letters.dsn.empty();
  options.source = config.source;
  options.retry_first = retry_delay(config.dead_letters, 1);
  options.attempts_max = static_cast<std::uint32_t>(config.dead_letters.max_attempts);
  options.retries_parking = is_retried(config.dead_letters, true);
  options.retries_others = is_retried(config.dead_letters, false);
  options.parked_keys_max = static_cast<std::uint64_t>(config.dead_letters.parked_keys_max);
  options.parks_by_topic = config.sink() == SinkKind::kafka;
  return options;
}

DeadLetterTable::DeadLetterTable(EventLoop& loop, DeadLetterTableOptions options, NoteSink note,
                                 const Connector& connector)
    : options_(std::move(options)),
      note_(std::move(note)),
      runner_(loop, connection_options(options_), connector),
      tokens_((std::uint64_t{std::random_device{}()} << 32) | std::random_device{}()) {}

void DeadLetterTable::open(const SlotIdentity& identity, Now now) {
  if (std::exchange(observes_, false) || !identity_) {
    identity_ = identity;
    return read_again(now);
  }
  // A failover may have lost letters, so they are counted again.
  if (std::exchange(identity_->timeline, identity.timeline) != identity.timeline) forget_summary();
  runner_.follow_stream(now);
  forget_statement();
  if (identity.system_id != identity_->system_id || identity.slot != identity_->slot) {
    failure_ = Error{ErrorKind::fatal,
                     "the dead letters are those of slot \"" + identity_->slot + "\" of server " +
                         identity_->system_id + ", and the stream now is of \"" + identity.slot +
                         "\" of server " + identity.system_id,
                     "restart the relay", ""};
  }
}

void DeadLetterTable::observe(const SlotIdentity& identity, Now now) {
  observes_ = true;
  identity_ = identity;
  drop_connection(now);
}

// What was under way is done once more, behind the reading.
void DeadLetterTable::read_again(Now now) {
  ready_ = false;
  drop_connection(now);
}

// The outcomes of retries stay, since they are true whoever holds the slot.
void DeadLetterTable::end_tenure(Now now) {
  drop_connection(now);
  forget_stores();
  unresolved_ -= std::erase_if(work_, [](const Work& work) {
    const auto* remove = std::get_if<Remove>(&work);
    return remove != nullptr && remove->discards;
  });
}

Result<ProduceStatus> DeadLetterTable::store(const DeadLetter& letter, std::uint64_t sequence,
                                             Now now) {
  const std::uint64_t bytes = letter_bytes(letter);
  if (bytes > kLetterBytesMax) {
    return fail(
        ErrorKind::fatal,
        "a dead letter of " + std::to_string(bytes) + " bytes is larger than a row of PostgreSQL",
        "set dead_letters.on_poison: stop and take the row out of the outbox");
  }
  const bool full = waiting_letters_ > 0 && (waiting_letters_ >= options_.waiting_letters_max ||
                                             waiting_bytes_ + bytes > options_.waiting_bytes_max);
  if (!ready_ || full) {
    return ProduceStatus::busy;
  }
  work_.emplace_back(Store{encode_letter(letter), sequence, now.mono});
  ++waiting_letters_;
  waiting_bytes_ += bytes;
  return ProduceStatus::accepted;
}

bool DeadLetterTable::next_stored(std::uint64_t& sequence) {
  if (stored_.empty()) {
    return false;
  }
  sequence = stored_.front();
  stored_.pop_front();
  return true;
}

void DeadLetterTable::fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
                            Now /*now*/) {
  fetched_.reset();
  work_.emplace_back(
      LetterFetch{filter, after, count, options_.attempts_max, options_.parks_by_topic});
}

std::optional<std::vector<StoredLetter>> DeadLetterTable::take_fetched() {
  return std::exchange(fetched_, std::nullopt);
}

void DeadLetterTable::resolve(const RetryOutcome& outcome, Now /*now*/) {
  ++unresolved_;
  if (outcome.delivered) {
    work_.emplace_back(Remove{outcome});
    return;
  }
  work_.emplace_back(LetterRefusal{outcome, static_cast<std::int64_t>(tokens_())});
}

void DeadLetterTable::discard(std::int64_t number, Now /*now*/) {
  ++unresolved_;
  // `init` may have made the table of discards since this session began.
  if (!has_discards_ && work_.empty() && request_ == &DeadLetterTable::serve) {
    request_ = &DeadLetterTable::read_facts;
  }
  Remove remove{{}, true};
  remove.batch.number = number;
  work_.emplace_back(std::move(remove));
}

void DeadLetterTable::forget_stores() {
  // What the server was asked already is answered, and nobody waits for it.
  const auto first = work_.begin() + static_cast<std::ptrdiff_t>(std::max(under_way_, checking_));
  const auto forgotten = std::remove_if(first, work_.end(), [this](const Work& work) {
    const auto* store = std::get_if<Store>(&work);
    if (store != nullptr) {
      --waiting_letters_;
      waiting_bytes_ -= store->letter.bytes;
    }
    return store != nullptr;
  });
  work_.erase(forgotten, work_.end());
  stored_.clear();
}

/// Work is done in its order: what comes behind a letter that may not be stored waits, too.
bool DeadLetterTable::has_work() const {
  return !work_.empty() && (storing_ || !std::holds_alternative<Store>(work_.front()));
}

/// A statement costs the server far more than a further letter in it, so a trickle is collected.
MonoTime DeadLetterTable::work_due() const {
  constexpr std::size_t kCollectedMax = 16;
  if (!has_work()) return MonoTime::max();
  const auto is_store = [](const Work& work) { return std::holds_alternative<Store>(work); };
  const bool collects = work_.size() < kCollectedMax && std::ranges::all_of(work_, is_store);
  return collects ? next_store_ : MonoTime{};
}

Result<> DeadLetterTable::drive(Now now) {
  if (!identity_) {
    return {};
  }
  if (failure_) {
    return fail(*failure_);
  }
  Result<> driven = advance(now);
  if (driven) {
    return {};
  }
  // The next session reads the dsn anew and validates the table again.
  drop_connection(now);
  times_missing_ = 0;
  back_off(driven.error(), now);
  return observes_ || driven.error().kind == ErrorKind::transient ? Result<>() : driven;
}

Result<> DeadLetterTable::advance(Now now) {
  const auto on_connected = [this](Now) -> Result<> {
    request_ = &DeadLetterTable::read_facts;
    return {};
  };
  if (Result<> polled = runner_.poll(now, on_connected); !polled) {
    return on_lost(polled.error());
  }
  OUTRIDER_TRY(runner_.dispatch(now));
  if (runner_.in_flight() && !trouble_ && now.mono - asked_at_ >= kSlow) {
    trouble_ = transient("the server with the dead-letter table has not answered for " +
                         std::to_string(kSlow.count()) +
                         " s (a lock, a slow disk, or a synchronous standby that is gone)");
    note_(SourceNote{LogLevel::warn, trouble_->message, {}});
  }
  return runner_.idle() && now.mono >= runner_.retry_at() ? (this->*request_)(now) : Result<>();
}

// Facts and version are read as text, everything with parameters in binary form.
Result<> DeadLetterTable::send(const Statement& statement, OnRows on_rows, Now now) {
  const std::uint64_t bytes = bytes_of(statement);
  const auto timeout = runner_.timeout() + std::chrono::seconds(bytes / kSlowestBytesPerSecond);
  heavy_ = heavy_ || bytes > kHeavyBytes;
  asked_at_ = now.mono;
  const auto then = [this, on_rows](const Answer& answer, Now at) {
    return answer.error ? on_refused(*answer.error, at) : (this->*on_rows)(answer.rows, at);
  };
  Result<> sent = statement.parameters.empty()
                      ? runner_.submit(statement.sql, now, timeout, then)
                      : runner_.submit(statement.sql, statement.parameters, now, timeout, then);
  return sent ? Result<>() : on_lost(sent.error());
}

Result<> DeadLetterTable::read_facts(Now now) {
  Statement statement;
  statement.sql = dead_letter_facts_sql();
  return send(statement, &DeadLetterTable::on_facts, now);
}

Result<> DeadLetterTable::read_version(Now now) {
  Statement statement;
  statement.sql = dead_letter_version_sql();
  return send(statement, &DeadLetterTable::on_version, now);
}

Result<> DeadLetterTable::load_parked_keys(Now now) {
  return send(parked_keys_statement(*identity_, options_.parks_by_topic,
                                    options_.parked_keys_max + 1),
              &DeadLetterTable::on_parked_keys, now);
}

Result<> DeadLetterTable::serve(Now now) {
  if (now.mono >= work_due() && now.mono < next_summary_ + kSummaryOverdue) {
    return send_work(now);
  }
  if (now.mono < next_summary_) {
    return {};
  }
  next_summary_ = now.mono + kSummaryInterval;
  return send(summary_statement(*identity_), &DeadLetterTable::on_summary, now);
}

Result<> DeadLetterTable::send_work(Now now) {
  const auto run = [&](const Statement& statement) {
    return send(statement, &DeadLetterTable::on_work_done, now);
  };
  const Work& first = work_.front();
  if (std::holds_alternative<Store>(first)) {
    std::vector<LetterToInsert> letters = first_stores(now);
    if (checking_ > 0) {
      letters.resize(checking_);  // Others may have come since.
    }
    under_way_ = letters.size();
    next_store_ = now.mono + options_.store_interval;
    // A relay stores without a stream only as it stops, and may then have the event's only copy.
    const HolderFence fence = options_.holder() == 0 ? HolderFence() : options_.holder();
    return run(checking_ > 0 ? missing_statement(*identity_, letters)
                             : insert_statement(*identity_, letters, options_.retry_first, fence));
  }
  if (std::holds_alternative<Remove>(first)) {
    return run(removals());
  }
  if (std::holds_alternative<LetterRefusal>(first)) {
    return run(refusals());
  }
  under_way_ = 1;
  LetterFetch fetch = std::get<LetterFetch>(first);
  fetch.has_discards = has_discards_;
  return run(reads_discards(fetch) ? settled_rows_statement(*identity_, fetch)
                                   : fetch_statement(*identity_, fetch));
}

std::vector<LetterToInsert> DeadLetterTable::first_stores(Now now) const {
  std::vector<LetterToInsert> letters;
  std::uint64_t bytes = 0;
  for (const Work& each : work_) {
    const auto* store = std::get_if<Store>(&each);
    if (store == nullptr || letters.size() == kStatementLettersMax ||
        (!letters.empty() && bytes + store->letter.bytes > kStatementBytesMax)) {
      break;
    }
    bytes += store->letter.bytes;
    letters.push_back({&store->letter, std::chrono::duration_cast<std::chrono::milliseconds>(
                                           now.mono - store->since)});
  }
  return letters;
}

// What was not stored should be there already. If it is neither, something in the database keeps it
// out; asked again first, since a letter may be removed by a command in between.
Result<bool> DeadLetterTable::judge_stored(const QueryResult& rows) {
  const std::optional<std::uint64_t> count = read_letters_count(rows);
  if (std::exchange(checking_, 0) == 0) {
    checking_ = count == under_way_ ? 0 : under_way_;
    return checking_ == 0;
  }
  if (count == 0U) {
    times_missing_ = 0;
    return true;
  }
  if (++times_missing_ < kMissingMax) {
    return false;
  }
  return fail(ErrorKind::configuration,
              std::to_string(count.value_or(under_way_)) +
                  " dead letters were written and are not in table outrider.dead_letters",
              "remove the trigger, rule or row security policy that keeps them out of the table");
}

Statement DeadLetterTable::removals() {
  const Remove& first = std::get<Remove>(work_.front());
  if (first.batch.row.commit_lsn.is_valid()) {
    under_way_ = 1;
    return delivered_statement(*identity_, first.batch);
  }
  std::vector<std::int64_t> numbers;
  for (const Work& each : work_) {
    const auto* remove = std::get_if<Remove>(&each);
    if (remove == nullptr || remove->discards != first.discards ||
        remove->batch.row.commit_lsn.is_valid() || numbers.size() == kStatementRemovalsMax) {
      break;
    }
    numbers.push_back(remove->batch.number);
  }
  under_way_ = numbers.size();
  return first.discards ? discard_statement(*identity_, numbers, has_discards_, options_.holder())
                        : delete_statement(*identity_, numbers);
}

// A letter is fetched before it is refused again, so no two of these name the same.
Statement DeadLetterTable::refusals() {
  std::vector<LetterRefusal> first;
  for (const Work& each : work_) {
    const auto* refusal = std::get_if<LetterRefusal>(&each);
    if (refusal == nullptr || first.size() == kStatementRefusalsMax) break;
    first.push_back(*refusal);
  }
  under_way_ = first.size();
  return refusal_statement(*identity_, first);
}

Result<> DeadLetterTable::on_facts(const QueryResult& rows, Now /*now*/) {
  facts_ = rows;
  has_discards_ = rows.text(0, "has_discards") == "t";
  OUTRIDER_TRY(judge_dead_letter_facts(facts_, options_.own_dsn, /*read_only_passes=*/true));
  request_ = &DeadLetterTable::read_version;
  return {};
}

Result<> DeadLetterTable::on_version(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(judge_dead_letter_version(rows, facts_, options_.own_dsn));
  ready_ |= observes_;
  request_ = ready_ ? &DeadLetterTable::serve : &DeadLetterTable::load_parked_keys;
  return ready_ && work_.empty() ? recovered(now) : Result<>();
}

Result<> DeadLetterTable::on_parked_keys(const QueryResult& rows, Now now) {
  if (rows.rows.size() > options_.parked_keys_max) {
    return fail(
        never_retried({ErrorKind::configuration,
                       "the dead-letter table holds more than " +
                           std::to_string(options_.parked_keys_max) + " parked keys of this slot",
                       "raise dead_letters.parked_keys_max", ""}));
  }
  OUTRIDER_TRY(parked_keys_, read_parked_keys(rows));
  ready_ = true;
  request_ = &DeadLetterTable::serve;
  return recovered(now);
}

// A table so large that counting it takes long is counted the less often.
Result<> DeadLetterTable::on_summary(const QueryResult& rows, Now now) {
  summary_ = read_summary(rows);
  summary_at_ = asked_at_;
  summary_affordable_at_ = now.mono + kSummaryRest + kSummaryCost * (now.mono - asked_at_);
  const std::uint64_t intervals = std::min(
      1 + (summary_ ? summary_->letters : 0) / kLettersPerSummaryInterval, kSummaryIntervalsMax);
  next_summary_ =
      std::max(asked_at_ + kSummaryInterval * static_cast<int>(intervals), summary_affordable_at_);
  // A read says nothing about the writes that are waiting.
  return has_work() ? Result<>() : recovered(now);
}

Result<> DeadLetterTable::on_work_done(const QueryResult& rows, Now now) {
  if (is_fenced(rows)) {
    under_way_ = 0;
    back_off(transient("this relay has lost the slot", "nothing to do: its next holder goes on"),
             now);
    return {};
  }
  OUTRIDER_TRY(take_work_result(rows, now));
  runner_.reset_backoff();
  return recovered(now);
}

Result<> DeadLetterTable::take_work_result(const QueryResult& rows, Now now) {
  OUTRIDER_CHECK(under_way_ > 0 && under_way_ <= work_.size(), "an answer has its work");
  if (const auto* fetch = std::get_if<LetterFetch>(&work_.front())) {
    heavy_ = heavy_ || bytes_of(rows) > kHeavyBytes;
    OUTRIDER_TRY(fetched_, reads_discards(*fetch) ? read_settled_rows(rows) : read_letters(rows));
    drop_void_retry_times(*fetched_);
  } else if (std::holds_alternative<Store>(work_.front())) {
    const bool are_new = checking_ == 0;
    OUTRIDER_TRY(const bool stored, judge_stored(rows));
    if (!stored) {
      under_way_ = 0;  // The same letters once more.
      return {};
    }
    count_stores(are_new, now);
  }
  for (; under_way_ > 0; --under_way_) {
    finish(work_.front());
    work_.pop_front();
  }
  return {};
}

// The table has a time for every refusal, since the settings may be others by then.
void DeadLetterTable::drop_void_retry_times(std::vector<StoredLetter>& letters) const {
  for (StoredLetter& letter : letters) {
    const bool will_be_retried =
        letter.parked_key ? options_.retries_parking
                          : options_.retries_others && letter.attempts < options_.attempts_max;
    if (!will_be_retried) letter.retry_after.reset();
  }
}

// If some were there already, only a new count tells how many the last one has missed.
void DeadLetterTable::count_stores(bool are_new, Now now) {
  if (!are_new) next_summary_ = std::min(next_summary_, summary_affordable_at_);
  for (std::size_t i = 0; are_new && summary_ && i < under_way_; ++i) {
    summary_->add(std::get<Store>(work_[i]).letter, now.wall);
  }
}

std::uint64_t DeadLetterTable::unstored_refusals() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(work_, [](const Work& work) {
    const auto* store = std::get_if<Store>(&work);
    return store != nullptr && !store->letter.is_waiting();
  }));
}

void DeadLetterTable::finish(Work& work) {
  if (const auto* store = std::get_if<Store>(&work)) {
    stored_.push_back(store->sequence);
    --waiting_letters_;
    waiting_bytes_ -= store->letter.bytes;
    next_summary_ =
        std::min(next_summary_, std::max(summary_at_ + kSummaryInterval, summary_affordable_at_));
  } else if (!std::holds_alternative<LetterFetch>(work)) {
    --unresolved_;
    // The operator who removed a letter should see the count follow.
    next_summary_ = std::min(next_summary_, summary_affordable_at_);
  }
}

Result<> DeadLetterTable::on_refused(const ServerError& refusal, Now now) {
  under_way_ = 0;
  Error error = classify_server_error("the dead-letter table cannot be used", refusal,
                                      {.dsn_option = connection_options(options_).dsn_name});
  if (error.code == "25006") {
    return fail(std::move(error));  // Another host of the list may be the primary now.
  }
  if (blames_the_table(error.code)) {
    error.kind = ErrorKind::configuration;
    error.hint = facts_.rows.empty() ? "" : dead_letter_install_hint(facts_, options_.own_dsn);
  }
  if (error.kind != ErrorKind::transient) {
    return fail(std::move(error));
  }
  back_off(error, now);
  return {};
}

Result<> DeadLetterTable::on_lost(Error error) {
  ++reconnects_;
  return fail(std::move(error));
}

void DeadLetterTable::back_off(const Error& error, Now now) {
  runner_.back_off(now);
  const bool is_new = !trouble_;
  trouble_ = prefixed("the dead-letter table cannot be reached: ", error);
  if (is_new) {
    note_(SourceNote{LogLevel::warn,
                     error.kind == ErrorKind::transient
                         ? "dead-letter table cannot be used, trying again"
                         : "dead-letter table cannot be used",
                     {{"error", describe(error)}}});
  }
}

void DeadLetterTable::drop_connection(Now now) {
  runner_.close();
  runner_.retry_at(now.mono);
  forget_statement();
  forget_summary();
}

void DeadLetterTable::forget_statement() {
  heavy_ = false;
  checking_ = under_way_ = 0;
  if (!summary_) next_summary_ = MonoTime{};
}

void DeadLetterTable::forget_summary() {
  summary_.reset();
  next_summary_ = MonoTime{};
}

Result<> DeadLetterTable::recovered(Now now) {
  if (work_.empty()) {
    runner_.reset_backoff();
  }
  if (trouble_) {
    trouble_.reset();
    note_(SourceNote{LogLevel::info, "dead-letter table can be used again", {}});
  }
  if (heavy_ && work_.empty()) {
    drop_connection(now);
  }
  return {};
}

Trouble DeadLetterTable::trouble() const {
  if (trouble_ || ready_) {
    return trouble_;
  }
  return transient("the dead-letter table is not open yet");
}

std::optional<MonoTime> DeadLetterTable::deadline() const {
  if (!identity_) {
    return std::nullopt;
  }
  if (runner_.idle()) {
    if (request_ != &DeadLetterTable::serve) return runner_.retry_at();
    return std::max(runner_.retry_at(), std::min(work_due(), next_summary_));
  }
  std::optional<MonoTime> deadline = runner_.deadline();
  if (runner_.in_flight() && !trouble_) {
    deadline = std::min(deadline.value_or(MonoTime::max()), asked_at_ + kSlow);
  }
  return deadline;
}

}  // namespace outrider
