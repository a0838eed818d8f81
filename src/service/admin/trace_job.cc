#include "service/admin/trace_job.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "base/utf8.h"
#include "service/admin/discard_search.h"
#include "service/admin/event_queries.h"
#include "service/admin/key_rows.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

struct TraceRequest {
  std::string id;
  std::string key;
  bool search_table = false;
  bool refused_table = false;  ///< Another request is searching the tables.
  std::chrono::seconds timeout{10};
  /// The pipelines search their tables one after the other, with one timeout for all.
  std::optional<MonoTime> tables_end;
  std::weak_ptr<KeyRows> rows;
  std::vector<std::string> parts;  ///< Each pipeline's JSON; empty until its job is done.
};

namespace {

constexpr std::uint32_t kTracedLettersPerPage = 1'000;
constexpr std::uint32_t kTracedLettersExamined = 20'000;
constexpr std::int64_t kTraceSecondsMax = 86'400;

/// Whether the relay's memory leaves nothing to ask the database about the event.
bool is_settled_by_memory(const EventAnswer& event) {
  return event.facts.stage != EventStage::none && event.facts.stage != EventStage::dead_letter;
}

class TraceJob final : public LetterJob {
 public:
  TraceJob(ControlServer& server, std::uint64_t session, ControlTarget& target,
           std::shared_ptr<TraceRequest> request, Now now)
      : LetterJob(server, session, now),
        target_(target),
        supervised_(*target.supervised()),
        request_(std::move(request)),
        part_(request_->parts.size()),
        began_(now),
        spellings_(spellings_of(request_->key.empty() ? request_->id : request_->key)) {
    request_->parts.emplace_back();
    const std::vector<EventAnswer> known = recent_events(supervised_, request_->id, {}).events;
    if (!request_->search_table && !known.empty() &&
        std::ranges::all_of(known, is_settled_by_memory)) {
      return;
    }
    const DeadLetterReader* letters = target.letters();
    has_letters_ = wants_letters_ = letters != nullptr && letters->ready() && !letters->trouble();
    if (wants_letters_) return;
    if (!letter_topic().empty()) {
      stored_.add_gap("dead_letters", "in_topic",
                      "older dead letters are in a Kafka topic, which only outrider trace reads");
    } else if (letters != nullptr || supervised_.current().released()) {
      stored_.add_gap("dead_letters", "failed", "this relay cannot read the dead letters now");
    } else {
      sets_nothing_aside_ = true;
    }
  }

  bool reads() const override { return wants_letters_ || fetching_; }
  MonoTime deadline() const override {
    if (discards_) return *earliest(LetterJob::deadline(), discards_->deadline());
    return *earliest(LetterJob::deadline(), rows_ ? rows_->deadline() : std::nullopt);
  }

  bool outlives_client() const override { return true; }
  bool step(bool at_place, Now now) override {
    // Clients that leave are not counted against any limit, so their jobs must not queue up.
    if (!server_.is_open(session_)) wants_letters_ = false;
    if (at_place) read_letters(now);
    if (wants_letters_ && now.mono >= began_.mono + request_->timeout) {
      wants_letters_ = false;
      stored_.add_gap("dead_letters", "timeout", "the search of the dead letters timed out");
    }
    if (request_ && !wants_letters_ && search_table(now) && search_discards(now)) finish();
    if (request_) tell_progress(now, [](JsonWriter&) {});
    // A fetch that was given up must still be taken, or the next command would get its result.
    return !request_ && !fetching_;
  }

 private:
  const std::string& letter_topic() const {
    return supervised_.current().config().dead_letters.topic;
  }

  bool polled() const { return polls(supervised_.current().config()); }

  void read_letters(Now now) {
    while (reads()) {
      if (!std::exchange(fetching_, true)) {
        DeadLetterFilter filter;
        // A polled table's filter would be SQL text, so there the key is compared only here.
        if (!polled() && !request_->key.empty()) filter.aggregate_id = spellings_[spelling_];
        filter.without_content = true;
        filter.examined_max = request_->key.empty() ? 0 : kTracedLettersExamined;
        if (!request_->id.empty()) filter.event_ids = {spellings_[spelling_]};
        target_.letters()->fetch(filter, after_, kTracedLettersPerPage, now);
      }
      const std::optional<std::vector<StoredLetter>> page = target_.letters()->take_fetched();
      fetching_ = !page;
      if (!page || !wants_letters_) return;
      if (page->empty()) {
        after_ = 0;
        wants_letters_ = ++spelling_ < spellings_.size();
      }
      for (const StoredLetter& letter : *page) add_letter(letter);
      stored_.keep_newest();
    }
  }

  void add_letter(const StoredLetter& letter) {
    after_ = letter.number;
    if (!request_->key.empty() && letter.aggregate_id != spellings_[spelling_]) return;
    EventAnswer& answer = stored_.events.emplace_back();
    answer.id = letter.event_id;
    answer.table = letter.table;
    answer.type = letter.event_type;
    answer.topic = letter.topic;
    answer.time = letter.failed_at ? time_text(*letter.failed_at) : "";
    answer.number = letter.number;
    answer.code = letter.code;
    answer.add_letter(letter.reason, letter.attempts);
    if (parked_by_.empty() && (letter.parked_key || polled())) parked_by_ = answer.id;
    if (letter.parked_key && !only_waits(answer.facts.reason)) {
      refused_in_.emplace(letter.topic, answer.id);
    }
  }

  /// Returns true when the search is over. It outlasts a client that leaves, as its statement does.
  bool search_table(Now now) {
    TraceRequest& request = *request_;
    if (discards_) return true;
    if (!rows_) {
      if (!request.search_table || !server_.is_open(session_)) return true;
      if (!request.rows.expired()) return false;
      request.tables_end = request.tables_end.value_or(now.mono + request.timeout);
      const Pipeline& pipeline = supervised_.current();
      const bool by_id = request.key.empty();
      request.rows = rows_ = std::make_shared<KeyRows>(
          pipeline.loop(), pipeline.config(), by_id ? request.id : request.key, *request.tables_end,
          by_id ? KeyRows::By::id : KeyRows::By::key);
    }
    return rows_->step(now);
  }

  /// Returns true when the search is over.
  bool search_discards(Now now) {
    if (!server_.is_open(session_)) return true;
    if (!discards_) {
      if (!has_letters_ || !stored_.gaps.empty()) return true;
      std::vector<std::string> ids;
      if (request_->key.empty()) ids = spellings_;
      for (const EventAnswer& each : gathered(*request_).events) {
        if (!is_settled_by_memory(each)) ids.push_back(each.id);
      }
      if (ids.empty()) return true;
      // A row may have become a dead letter, and got its receipt, since the letters were read.
      const bool with_letters = !polled() && (rows_ || stored_.more);
      const Pipeline& pipeline = supervised_.current();
      discards_ = std::make_unique<DiscardSearch>(pipeline.loop(), pipeline.config(), ids,
                                                  with_letters, now.mono + request_->timeout);
    }
    return discards_->step(now);
  }

  FoundEvents gathered(const TraceRequest& request) const {
    FoundEvents retries;
    FoundEvents found = recent_events(supervised_, request.id, request.key, &retries);
    if (rows_) {
      FoundEvents rows = rows_->found();
      add_progress(supervised_, !found.more, rows.events);
      found.merge(rows);
    }
    found.merge(stored_);
    found.merge(retries);
    found.keep_newest();
    return found;
  }

  /// Says of an event that was not among the dead letters whether it has none.
  EventFacts::Letter letter_fact(const EventAnswer& event) const {
    using Letter = EventFacts::Letter;
    // No search finds a letter in a topic, one that is newer than the search, or a polled row that
    // waits behind a refused one.
    if (event.facts.stage == EventStage::dead_letter &&
        (!letter_topic().empty() || event.time >= time_text(began_.wall) ||
         (polled() && only_waits(event.facts.reason) &&
          event.facts.progress != EventFacts::Progress::marked &&
          event.facts.discarded != EventFacts::Discarded::yes))) {
      return Letter::stored;
    }
    if (sets_nothing_aside_) return Letter::none;
    const bool has_none = discards_ && discards_->is_no_letter(event.table, event.id);
    const bool all_were_read = has_letters_ && stored_.gaps.empty() && !stored_.more && !rows_;
    return has_none || all_were_read ? Letter::none : Letter::unread;
  }

  /// Whether only a discard is known of this id, and a later event may have had it unseen, as after
  /// TRUNCATE … RESTART IDENTITY.
  bool may_be_reused(const EventAnswer& event) const {
    return event.facts.discarded == EventFacts::Discarded::yes && !rows_ &&
           event.facts.stage == EventStage::none && !is_uuid_text(event.id) &&
           (event.time < time_text(supervised_.current().journal()->complete_since()) ||
            !supervised_.current().active_relay().empty());
  }

  FoundEvents judged(const TraceRequest& request) const {
    FoundEvents found = gathered(request);
    if (sets_nothing_aside_) found.add_discards({}, false);
    if (discards_ && discards_->found()) {
      found.add_discards(*discards_->found(), request.key.empty());
    } else if (discards_ && discards_->trouble()) {
      found.add_gap("dead_letters", "failed", describe(*discards_->trouble()));
    }
    for (EventAnswer& each : found.events) {
      if (each.facts.letter != EventFacts::Letter::stored) each.facts.letter = letter_fact(each);
      if (may_be_reused(each)) each.facts.discarded = EventFacts::Discarded::perhaps;
    }
    judge_events(supervised_, found.events);
    for (EventAnswer& each : found.events) {
      const bool follows =
          each.state == event_state::kWaiting && (each.was_set_aside() || polled());
      const auto in_topic = refused_in_.find(each.topic);
      const std::string& first = in_topic != refused_in_.end() ? in_topic->second : parked_by_;
      if (follows && !first.empty() && each.id != first) each.behind = first;
    }
    if (request.refused_table) {
      found.add_gap("table", "busy", "another search of the tables is running; try again shortly");
    }
    found.keep_newest();
    return found;
  }

  void finish() {
    const std::shared_ptr<TraceRequest> request = std::move(request_);
    request->parts[part_] = pipeline_trace_json(supervised_, judged(*request));
    rows_.reset();
    discards_.reset();
    if (!server_.is_open(session_) || std::ranges::any_of(request->parts, &std::string::empty))
      return;
    finish_with([&](JsonWriter& json) {
      json.name("pipelines").raw("[" + join(request->parts, ",") + "]");
    });
  }

  ControlTarget& target_;
  const SupervisedPipeline& supervised_;
  std::shared_ptr<TraceRequest> request_;  ///< Null once this pipeline's part is written.
  const std::size_t part_;
  const Now began_;
  const std::vector<std::string> spellings_;  ///< Of the id or the key.
  std::size_t spelling_ = 0;                  ///< The one whose dead letters are being read.
  FoundEvents stored_;
  std::int64_t after_ = 0;
  std::string parked_by_;  ///< The id of the key's oldest parked dead letter.
  std::map<std::string, std::string> refused_in_;  ///< The same, by the topic that refused it.
  std::shared_ptr<KeyRows> rows_;
  std::unique_ptr<DiscardSearch> discards_;
  bool has_letters_ = false;  ///< They are in a table that could be read when the job began.
  bool sets_nothing_aside_ = false;
  bool wants_letters_ = false;
  bool fetching_ = false;
};

}  // namespace

Result<std::shared_ptr<TraceRequest>> trace_request_of(const ControlArguments& arguments,
                                                       std::weak_ptr<TraceRequest>& table_search) {
  auto request = std::make_shared<TraceRequest>();
  bool valid = true;
  for (const auto& [name, values] : arguments) {
    const std::string value = values.size() == 1 ? values.front() : "";
    const std::int64_t seconds = parse_number(value).value_or(0);
    if ((name == "id" || name == "key") && is_utf8(value) &&
        value.find('\0') == std::string::npos) {
      (name == "id" ? request->id : request->key) = value;
    } else if (name == "search_table" && (value == "true" || value == "false")) {
      request->search_table = value == "true";
    } else if (name == "timeout_s" && seconds > 0 && seconds <= kTraceSecondsMax) {
      request->timeout = std::chrono::seconds(seconds);
    } else {
      valid = valid && name == "pipeline";
    }
  }
  if (!valid || request->id.empty() == request->key.empty()) {
    return fail(ErrorKind::configuration, "trace needs one event id or one key, in UTF-8",
                "see outrider trace --help");
  }
  if (!table_search.expired()) std::swap(request->search_table, request->refused_table);
  if (request->search_table) table_search = request;
  return request;
}

std::unique_ptr<LetterJob> make_trace_job(ControlServer& server, std::uint64_t session,
                                          ControlTarget& target,
                                          std::shared_ptr<TraceRequest> request, Now now) {
  return std::make_unique<TraceJob>(server, session, target, std::move(request), now);
}

}  // namespace outrider
