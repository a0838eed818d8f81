#include "service/admin/letter_jobs.h"
#include "base/hex.h"
#include "base/timestamp_text.h"
#include "base/utf8.h"
#include "core/route/raw_row.h"

#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace outrider {
namespace {

constexpr std::uint32_t kBatch = 200;
/// The letters that a filter examines for one page. New letters wait behind its statement.
constexpr std::uint32_t kPageExaminedMax = 50'000;
/// Removals that may wait for the table before more is read.
constexpr std::size_t kUnresolvedMax = 1'000;
/// Letters that are counted before a retry; more are "more than".
constexpr std::uint64_t kCountMax = 10'000;
/// How long a retry waits for another one to end before it is refused.
constexpr std::chrono::seconds kStartPatience{3};
constexpr char kRetryRunningHint[] =
    "try again when it has finished; \"outrider status\" shows whether it waits for the broker";

/// {"text": …} or {"hex": …}, or null. A value that is cut has its whole `size` too.
void append_bytes(JsonWriter& json, std::optional<std::string_view> bytes, std::size_t most) {
  if (!bytes) {
    json.null();
    return;
  }
  std::size_t end = most == 0 ? bytes->size() : std::min(most, bytes->size());
  // A cut within a character, which has at most three continuation bytes, would make text binary.
  for (int i = 0; i < 3 && end > 0 && end < bytes->size() && is_continuation((*bytes)[end]); ++i) {
    --end;
  }
  const std::string_view shown = bytes->substr(0, end);
  json.open_object();
  is_utf8(shown) ? json.name("text").text(shown) : json.name("hex").text(to_hex(shown));
  if (end < bytes->size()) json.name("size").number(std::uint64_t{bytes->size()});
  json.close_object();
}

void append_pair(JsonWriter& json, std::string_view name, std::optional<std::string_view> value,
                 std::size_t most) {
  json.open_array().text(name);
  append_bytes(json, value, most);
  json.close_array();
}

/// A row's columns, or a message's prefix and content; null for bytes that were never decoded.
void append_columns(JsonWriter& json, const std::string& raw_row, std::size_t most) {
  json.name("columns");
  const Result<std::unique_ptr<RawRow>> decoded = RawRow::decode(raw_row);
  if (!decoded) {
    json.null();
    return;
  }
  RawRow& row = **decoded;
  json.open_array();
  if (const std::optional<LogicalMessage>& message = row.message()) {
    append_pair(json, "prefix", message->prefix, most);
    append_pair(json, "content", message->content, most);
  }
  const std::span<const ColumnValue> values = row.insert(0).values;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const bool null = values[i].state != ColumnValue::State::text;
    append_pair(json, row.relation().columns[i].name,
                null ? std::nullopt : std::optional(values[i].text), most);
  }
  json.close_array().name("headers").open_array();
  for (const RecordHeader& header : row.annotations()) {
    append_pair(json, header.name, header.value, most);
  }
  json.close_array();
}

void append_content(JsonWriter& json, const StoredLetter& letter, std::size_t most) {
  json.name("mapped").boolean(letter.mapped);
  if (!letter.mapped) {
    json.name("raw_row");
    append_bytes(json, letter.raw_row, most);
    append_columns(json, letter.raw_row, most);
    return;
  }
  json.name("partition");
  letter.partition ? json.number(std::int64_t{*letter.partition}) : json.null();
  json.name("timestamp_ms").number(letter.timestamp_ms);
  json.name("key");
  append_bytes(json, letter.key, most);
  json.name("value");
  append_bytes(json, letter.value, most);
  json.name("headers").open_array();
  for (const auto& [name, value] : letter.headers) {
    append_pair(json, name, value, most);
  }
  json.close_array();
}

/// One letter as JSON; `whole`: with key, payload, headers and the columns as they came, each cut
/// to `bytes_max` unless that is 0.
void append_letter(JsonWriter& json, const StoredLetter& letter, bool whole,
                   std::size_t bytes_max) {
  json.open_object().name("number").number(letter.number);
  json.name("reason").text(to_string(letter.reason)).name("code").text(letter.code);
  json.name("message").text(letter.message);
  json.name("attempts").number(std::uint64_t{letter.attempts});
  json.name("table").text(letter.table).name("event_id").text(letter.event_id);
  json.name("event_type").text(letter.event_type);
  json.name("aggregate_id").text(letter.aggregate_id).name("topic").text(letter.topic);
  json.name("parked_key");
  letter.parked_key ? json.text(*letter.parked_key) : json.null();
  json.name("committed_at").text(time_text(letter.commit_time));
  json.name("failed_at");
  letter.failed_at ? json.text(time_text(*letter.failed_at)) : json.null();
  json.name("retry_after");
  letter.retry_after ? json.text(time_text(*letter.retry_after)) : json.null();
  if (letter.followers > 0) json.name("followers").number(*letter.followers);
  if (letter.behind) json.name("behind").number(*letter.behind);
  json.name("commit_lsn").text(letter.row.commit_lsn.to_string());
  json.name("row_index").number(letter.row.index);
  if (whole) {
    append_content(json, letter, bytes_max);
  }
  json.close_object();
}

/// The letters of a filter, one after the other, read in batches. A command that acts on them reads
/// from the newest down, since it might never reach the end of a table that keeps growing.
class LetterCursor {
 public:
  LetterCursor(DeadLetterReader& place, const LetterOrder& order)
      : place_(place), filter_(order.filter), after_(order.after) {
    filter_.without_content = order.command != LetterCommand::show;
    filter_.with_queue = order.command == LetterCommand::show || order.limit > 0;
    if (!only_lists(order)) {
      filter_.newest_first = true;
      count_ = kRetriedLettersMax;
    }
    if (order.limit > 0) {
      filter_.examined_max = kPageExaminedMax;
      // One more than a page tells whether another page follows.
      count_ = std::min(kBatch, static_cast<std::uint32_t>(order.limit) + 1);
    }
  }

  /// Null at the end, and while the table has not answered. Valid until the next call.
  const StoredLetter* next(Now now) {
    if (next_ == batch_.size() && !end_) {
      if (!std::exchange(reading_, true)) place_.fetch(filter_, after_, count_, now);
      std::optional<std::vector<StoredLetter>> letters = place_.take_fetched();
      if (!letters) return nullptr;
      reading_ = false;
      batch_ = std::move(*letters);
      next_ = 0;
      end_ = batch_.empty();
    }
    if (end_) return nullptr;
    after_ = batch_[next_].number;
    return &batch_[next_++];
  }
  bool ended() const { return end_; }
  std::int64_t after() const { return after_; }
  /// A fetch is under way; until it is answered no other may begin.
  bool reading() const { return reading_; }
  void take_rest() { reading_ = reading_ && !place_.take_fetched(); }

 private:
  DeadLetterReader& place_;
  DeadLetterFilter filter_;
  std::vector<StoredLetter> batch_;
  std::size_t next_ = 0;
  std::int64_t after_;
  std::uint32_t count_ = kBatch;
  bool reading_ = false;
  bool end_ = false;
};

/// What list, discard and retry have in common: client, cursor, progress once a second.
class BaseJob : public LetterJob {
 public:
  BaseJob(ControlServer& server, std::uint64_t session, ControlTarget& target, LetterOrder order,
          Now now)
      : LetterJob(server, session, now),
        target_(target),
        order_(std::move(order)),
        cursor_(*target.letters(), order_),
        tenure_(target.tenure()) {}

  bool step(bool at_place, Now now) final {
    if (!server_.is_open(session_)) {
      cursor_.take_rest();
      return !cursor_.reading();
    }
    if (at_place) {
      advance(now);
    }
    tell_progress(now, [&](JsonWriter& json) {
      progress(json);
      std::string reason = at_place ? wait_reason() : BaseJob::wait_reason();
      if (!at_place && reason.empty()) {
        reason = "another command is reading the dead letters";
      }
      if (!reason.empty()) {
        json.name("waiting").text(reason);
      }
    });
    return !server_.is_open(session_) && !cursor_.reading();
  }

  bool reads() const override { return true; }
  bool outlives_client() const override { return true; }
  bool cancel() override { return cancelled_ = !only_lists(order_); }

 protected:
  virtual void advance(Now now) = 0;
  virtual void progress(JsonWriter& json) const = 0;
  virtual std::string wait_reason() { return describe(target_.letters()->trouble()); }

  /// Ends the job with an error, and returns true, if another relay has taken over.
  bool fails_without_slot(const std::string& done) {
    if (target_.tenure() == tenure_ && target_.require_active()) return false;
    fail_with(transient("another relay has taken the slot; " + done,
                        "see \"outrider dead-letters list\", and go on with the active relay"));
    return true;
  }

  ControlTarget& target_;
  const LetterOrder order_;
  LetterCursor cursor_;
  const std::uint64_t tenure_;
  bool cancelled_ = false;
};

/// list, show, and --dry-run of the others.
class ListJob final : public BaseJob {
 public:
  using BaseJob::BaseJob;

 private:
  void advance(Now now) override {
    while (server_.has_room(session_)) {
      const std::int64_t before = cursor_.after();
      const StoredLetter* letter = cursor_.next(now);
      if (cursor_.ended()) return finish(std::nullopt);
      if (letter == nullptr) return;
      if (order_.limit > 0 && matched_ == order_.limit) return finish(before);
      if (!letter->matches) return finish(letter->number);
      write_row(*letter);
      ++matched_;
    }
  }
  void write_row(const StoredLetter& letter) {
    JsonWriter json;
    json.open_object().name("row");
    append_letter(json, letter, order_.command == LetterCommand::show,
                  static_cast<std::size_t>(order_.bytes_max));
    server_.write_line(session_, json.close_object().json());
  }
  void finish(std::optional<std::int64_t> next) {
    finish_with([&](JsonWriter& json) {
      json.name("matched").number(matched_).name("dry_run").boolean(order_.dry_run);
      if (next) json.name("next").number(*next);
    });
  }
  void progress(JsonWriter& json) const override { json.name("matched").number(matched_); }

  std::int64_t matched_ = 0;
};

class DiscardJob final : public BaseJob {
 public:
  using BaseJob::BaseJob;
  ~DiscardJob() override {
    if (holds_) {
      target_.hold_retries(false);
    }
  }

 private:
  void advance(Now now) override {
    if (fails_without_slot("at most " + std::to_string(discarded_) + " were discarded")) return;
    if (cancelled_ && discarded_ == 0) return finish();
    // The core's retry and a removal of the same letter must not cross.
    if (discarded_ == 0 && target_.retry_progress().running) {
      fail_with({ErrorKind::transient, "a retry is running", kRetryRunningHint, {}});
      return;
    }
    DeadLetterReader& place = *target_.letters();
    holds_ = true;
    // A letter that was just delivered is in the table until its outcome is written.
    if (!target_.hold_retries(true) || (discarded_ == 0 && place.unresolved() > 0)) {
      return;
    }
    std::set<std::pair<std::string, std::string>> events;
    while (!cancelled_ && place.unresolved() < kUnresolvedMax) {
      const StoredLetter* letter = cursor_.next(now);
      if (letter == nullptr) break;
      place.discard(letter->number, now);
      if (letter->parked_key) target_.retry_parked_key(*letter->parked_key);
      if (!letter->event_id.empty()) events.emplace(letter->event_id, letter->table);
      ++discarded_;
    }
    if (!events.empty()) target_.note_discarded(events);
    if ((cancelled_ || cursor_.ended()) && place.unresolved() == 0) finish();
  }
  void finish() {
    finish_with([this](JsonWriter& json) {
      json.name("matched").number(discarded_).name("discarded").number(discarded_);
      if (cancelled_) json.name("cancelled").boolean(true);
      if (discarded_ > 0 && !target_.letters()->remembers_discards()) {
        json.name("replayable").boolean(true);
      }
    });
  }
  void progress(JsonWriter& json) const override { json.name("discarded").number(discarded_); }

  std::uint64_t discarded_ = 0;
  bool holds_ = false;
};

/// retry and release: count what is meant, then let the core send it.
class RetryJob final : public BaseJob {
 public:
  using BaseJob::BaseJob;
  bool reads() const override { return !started_; }

 private:
  bool releases() const { return order_.command == LetterCommand::release; }

  void advance(Now now) override {
    if (!started_ && fails_without_slot("nothing was retried")) return;
    if (!started_ && cancelled_) {
      return fail_with(transient("the retry was cancelled before it had sent anything"));
    }
    while (matched_ < kCountMax && cursor_.next(now) != nullptr) {
      ++matched_;
      newest_ = std::max(newest_, cursor_.after());
    }
    const bool counted = matched_ == kCountMax || cursor_.ended();
    if (counted && !started_ && server_.is_open(session_)) {
      start(now);
    }
    if (started_) {
      follow();
    }
  }

  std::string wait_reason() override {
    std::string trouble = BaseJob::wait_reason();
    const RetryProgress progress = target_.retry_progress();
    const std::uint64_t done = progress.delivered + progress.refused + progress.queued;
    if (!trouble.empty() || !started_ || std::exchange(reported_, done) != done) {
      return trouble;
    }
    const ControlTarget::Health health = target_.health();
    return health.ready ? "the retry has not been acknowledged yet" : health.cause;
  }

  void start(Now now) {
    if (matched_ == 0 && !releases()) {
      finish_with([](JsonWriter& json) { json.name("matched").number(std::uint64_t{0}); });
      return;
    }
    give_up_at_ = give_up_at_.value_or(now.mono + kStartPatience);
    RetryRequest request{order_.filter, order_.topic, releases(), order_.ahead};
    request.filter.number_max = newest_;
    started_ = target_.start_retry(request);
    // One letter that an automatic retry has on its way is soon done; a whole run is not.
    if (!started_ && now.mono >= *give_up_at_) {
      fail_with({ErrorKind::transient, "another retry is running", kRetryRunningHint, {}});
    }
  }

  void follow() {
    const RetryProgress now_at = target_.retry_progress();
    if (now_at.running) {
      return;
    }
    if (now_at.error) {
      Error error = *now_at.error;
      if (now_at.delivered + now_at.refused > 0) {
        error.message += "; of the other dead letters " + std::to_string(now_at.delivered) +
                         " were delivered and " + std::to_string(now_at.refused) + " refused again";
      }
      fail_with(error);
      return;
    }
    finish_with([&](JsonWriter& json) {
      matched(json);
      counts(json, now_at);
      refusals(json, now_at);
      if (now_at.cancelled) json.name("cancelled").boolean(true);
    });
  }

  static void refusals(JsonWriter& json, const RetryProgress& progress) {
    if (progress.refusals.empty()) {
      return;
    }
    json.name("refusals").open_array();
    for (const auto& [number, event_id, error] : progress.refusals) {
      json.open_object().name("number").number(number).name("event_id").text(event_id);
      json.name("code").text(error.code).name("message").text(error.message);
      json.name("hint").text(error.hint).close_object();
    }
    json.close_array();
  }

  void matched(JsonWriter& json) const {
    json.name("matched").number(matched_).name("matched_exactly").boolean(cursor_.ended());
  }

  static void counts(JsonWriter& json, const RetryProgress& progress) {
    json.name("sent").number(progress.delivered + progress.refused + progress.skipped);
    json.name("delivered").number(progress.delivered);
    json.name("refused").number(progress.refused);
    json.name("skipped").number(progress.skipped);
    if (progress.queued > 0) {
      json.name("queued").number(progress.queued);
    }
  }

  void progress(JsonWriter& json) const override {
    matched(json);
    if (started_) {
      counts(json, target_.retry_progress());
    }
  }

  std::uint64_t matched_ = 0;
  std::int64_t newest_ = 0;     ///< The highest number that was counted.
  std::uint64_t reported_ = 0;  ///< Dead letters that were done at the last progress line.
  bool started_ = false;
  std::optional<MonoTime> give_up_at_;
};

}  // namespace

std::string time_text(WallTime time) {
  const auto ms = std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch());
  return rfc3339_text(ms.count()).value_or("");
}

std::unique_ptr<LetterJob> make_letter_job(ControlServer& server, std::uint64_t session,
                                           ControlTarget& target, LetterOrder order, Now now) {
  if (only_lists(order)) {
    return std::make_unique<ListJob>(server, session, target, std::move(order), now);
  }
  if (order.command == LetterCommand::discard) {
    order.filter.for_discard = true;
    return std::make_unique<DiscardJob>(server, session, target, std::move(order), now);
  }
  return std::make_unique<RetryJob>(server, session, target, std::move(order), now);
}

}  // namespace outrider
