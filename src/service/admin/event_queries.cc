#include "service/admin/event_queries.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <random>
#include <span>
#include <tuple>
#include <utility>

#include "base/parse_number.h"
#include "core/relay/recent_events.h"
#include "postgres/gaps/gap_diagnosis.h"
#include "service/admin/empty_arguments.h"
#include "service/admin/letter_jobs.h"
#include "service/admin/status_fault.h"
#include "service/pipeline/supervised_pipeline.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

constexpr std::uint64_t kTailEventsDefault = 10;
/// Bounds the work for a busy key, and leaves room for several attempts at each event shown.
constexpr std::size_t kKeyAttemptsMax = 4 * FoundEvents::kShownMax;

EventFacts facts_of(const RecentEvent& event) {
  return {.stage = event.stage, .reason = event.reason};
}

/// The state that this attempt has left the event in, as far as this relay knows.
const char* noted_state(const RecentEvent& event) {
  EventFacts facts = facts_of(event);
  if (event.discarded) {
    facts.discarded = EventFacts::Discarded::yes;
  } else if (event.stage == EventStage::dead_letter) {
    facts.letter = EventFacts::Letter::stored;
  }
  return state_of(fate_of(facts));
}

EventAnswer answer_of(const RecentEvent& event) {
  EventAnswer answer;
  answer.id = event.id;
  answer.pipeline = event.pipeline;
  answer.table = event.table;
  answer.type = event.type;
  answer.topic = event.topic;
  answer.time = time_text(event.at);
  answer.facts = facts_of(event);
  answer.retried = event.retried;
  if (event.stage == EventStage::delivered && event.place.offset >= 0) {
    answer.partition = event.place.partition;
    answer.offset = event.place.offset;
  }
  return answer;
}

EventAnswer tail_line_of(const RecentEvent& event) {
  EventAnswer answer = answer_of(event);
  answer.state = noted_state(event);
  if (event.stage == EventStage::dead_letter) answer.reason = to_string(event.reason);
  if (event.retried) answer.reason = "retried";
  return answer;
}

/// Knows which entries about a set-aside event were overtaken by a retry or a release.
class LatestAttempts {
 public:
  explicit LatestAttempts(const RecentEvents& events) {
    events.each_settled(0, [this](const RecentEvent& event) {
      if (event.stage == EventStage::dead_letter) latest_.emplace(name_of(event), 0);
    });
    if (latest_.empty()) return;
    events.each_settled(0, [this](const RecentEvent& event) {
      const auto found = latest_.find(name_of(event));
      if (found != latest_.end()) found->second = std::max(found->second, event.number);
    });
  }

  bool is_outdated(const RecentEvent& event) const {
    return event.stage == EventStage::dead_letter && !event.id.empty() &&
           event.number < latest_.at(name_of(event));
  }

 private:
  using Name = std::tuple<std::string_view, std::string_view, std::string_view>;

  static Name name_of(const RecentEvent& event) { return {event.id, event.table, event.pipeline}; }

  std::map<Name, std::uint64_t> latest_;
};

struct TailQuery {
  using Field = std::string_view (*)(const RecentEvent&);

  std::optional<std::uint64_t> after;
  std::optional<std::uint64_t> last;
  std::vector<std::pair<Field, const std::vector<std::string>*>> filters;
  std::vector<std::size_t> key_hashes;

  bool matches(const RecentEvent& event) const {
    if (!key_hashes.empty() && std::ranges::count(key_hashes, event.key_hash) == 0) return false;
    return std::ranges::all_of(filters, [&event](const auto& filter) {
      const std::vector<std::string>& wanted = *filter.second;
      return std::find(wanted.begin(), wanted.end(), filter.first(event)) != wanted.end();
    });
  }
};

Result<TailQuery> tail_query_of(const ControlArguments& arguments) {
  static const std::map<std::string_view, TailQuery::Field> fields = {
      {"pipeline", [](const RecentEvent& event) { return event.pipeline; }},
      {"id", [](const RecentEvent& event) { return event.id; }},
      {"type", [](const RecentEvent& event) { return event.type; }},
      {"table", [](const RecentEvent& event) { return event.table; }},
      {"topic", [](const RecentEvent& event) { return event.topic; }},
      {"state", [](const RecentEvent& event) { return std::string_view(noted_state(event)); }},
  };
  TailQuery query;
  for (const auto& [name, values] : arguments) {
    if (const auto field = fields.find(name); field != fields.end()) {
      query.filters.emplace_back(field->second, &values);
      continue;
    }
    if (name == "key") {
      std::ranges::transform(values, std::back_inserter(query.key_hashes),
                             std::hash<std::string>());
      continue;
    }
    if (name != "after" && name != "last") {
      return fail(ErrorKind::configuration, fmt::format("argument \"{}\" is unknown", name),
                  "see outrider tail --help");
    }
    std::optional<std::uint64_t>& number = name == "after" ? query.after : query.last;
    if (values.size() == 1) number = parse_number<std::uint64_t>(values.front());
    if (!number) {
      return fail(ErrorKind::configuration,
                  fmt::format("argument \"{}\" needs one whole number", name),
                  "see outrider tail --help");
    }
  }
  return query;
}

/// Returns an id that tells a `tail` client which process its cursor belongs to. The id is random
/// because pids repeat in containers.
std::uint64_t process_mark() {
  static const std::uint64_t mark = std::random_device{}();
  return mark;
}

bool stands_by(const Pipeline& pipeline) { return std::string_view(pipeline.role()) == "standby"; }

std::string_view oldest_unsettled_id(const Pipeline& pipeline) {
  if (stands_by(pipeline)) return {};
  return pipeline.journal()->oldest_unsettled().value_or(RecentEvent()).id;
}

const Message* queued_message(const Pipeline& pipeline, const EventAnswer& event) {
  if (pipeline.keyed() == nullptr || event.facts.stage != EventStage::sent) return nullptr;
  return pipeline.keyed()->groups().find_follower(event.table, event.id);
}

std::string_view oldest_id_of_key(const Pipeline& pipeline, const Message& message) {
  for (const RecentEvent& each : pipeline.journal()->find_key(message.row.event.aggregate_id)) {
    if (each.stage == EventStage::sent) return each.id;
  }
  return {};
}

const Gap* gap_of_table(const Pipeline& pipeline, const std::string& table) {
  const GapBook* const book = pipeline.shown_gaps();
  if (book == nullptr) return nullptr;
  const auto found = std::ranges::find_if(
      book->gaps(), [&table](const Gap& gap) { return gap.table.empty() || gap.table == table; });
  return found == book->gaps().end() ? nullptr : &*found;
}

}  // namespace

FoundEvents recent_events(const SupervisedPipeline& supervised, const std::string& id,
                          const std::string& key, FoundEvents* retries) {
  const Pipeline& pipeline = supervised.current();
  std::vector<RecentEvent> attempts;
  for (const std::string& text : spellings_of(key.empty() ? id : key)) {
    const EventJournal& journal = *pipeline.journal();
    std::ranges::copy(key.empty() ? journal.find(text) : journal.find_key(text),
                      std::back_inserter(attempts));
  }
  const std::span newest = std::span(attempts).last(std::min(attempts.size(), kKeyAttemptsMax));
  FoundEvents found;
  found.more = newest.size() < attempts.size();
  for (const RecentEvent& event : newest) {
    // A standby relay reports only the events that it delivered. Its other entries may be stale,
    // because the active relay may have delivered those events since.
    if (stands_by(pipeline) && event.stage != EventStage::delivered) continue;
    (event.retried && !key.empty() ? *retries : found).events.push_back(answer_of(event));
  }
  if (key.empty()) return found;
  FoundEvents each_once;
  each_once.merge(found);
  return each_once;
}

void add_progress(const SupervisedPipeline& supervised, bool all_recent,
                  std::vector<EventAnswer>& rows) {
  using Progress = EventFacts::Progress;
  const Pipeline& pipeline = supervised.current();
  const bool sees_all = all_recent && !stands_by(pipeline) &&
                        !pipeline.config().source.allow_row_filter &&
                        !pipeline.config().outbox.skip_replicated;
  const std::string since = time_text(pipeline.journal()->complete_since());
  for (EventAnswer& row : rows) {
    Progress& progress = row.facts.progress;
    if (progress == Progress::passed && pipeline.sends_older_rows()) progress = Progress::pending;
    if (progress == Progress::pending && sees_all && row.time > since) progress = Progress::ahead;
  }
}

void judge_events(const SupervisedPipeline& supervised, std::vector<EventAnswer>& events) {
  const Pipeline& pipeline = supervised.current();
  const std::string cause = unready_cause(supervised);
  const std::string_view front = oldest_unsettled_id(pipeline);
  const std::optional<StuckEvent> stuck =
      pipeline.released() ? std::nullopt : pipeline.relay().stuck_event();
  for (EventAnswer& event : events) {
    const KafkaProducerSink* const kafka = pipeline.kafka();
    const Trouble of_topic = kafka != nullptr ? kafka->topic_trouble(event.topic) : Trouble();
    event.facts.topic_fails = of_topic.has_value();
    const Message* const queued = queued_message(pipeline, event);
    event.facts.is_queued = queued != nullptr;
    const Gap* const gap = gap_of_table(pipeline, event.table);
    event.facts.has_gap = gap != nullptr;
    event.pipeline = pipeline.name();
    event.judge(pipeline.config());
    const Fate fate = fate_of(event.facts);
    if (fate == Fate::topic_fails) {
      event.cause = describe(*of_topic);
    } else if (fate == Fate::in_gap) {
      event.cause =
          gap_message(*gap) + ". To do: " + pipeline.observer().advice(gap_remedy(*gap).text);
    } else if (is_under_way(fate) || fate == Fate::backlog || fate == Fate::unconfirmed) {
      event.cause = stuck && stuck->id == event.id ? describe(stuck->error) : cause;
      const std::string_view first =
          queued != nullptr ? oldest_id_of_key(pipeline, *queued) : front;
      if (event.state == event_state::kWaiting && first != event.id) event.behind = first;
    }
  }
}

std::string pipeline_trace_json(const SupervisedPipeline& supervised, const FoundEvents& found) {
  const Pipeline& pipeline = supervised.current();
  JsonWriter json;
  json.open_object().name("name").text(pipeline.name());
  json.name("standby").boolean(stands_by(pipeline)).name("cause").text(unready_cause(supervised));
  json.name("behind").text(oldest_unsettled_id(pipeline));
  json.name("broker_works").boolean(!pipeline.broker_trouble());
  json.name("in_snapshot").boolean(pipeline.sends_older_rows());
  json.name("complete_since").text(time_text(pipeline.journal()->complete_since()));
  json.name("letter_topic").text(pipeline.config().dead_letters.topic);
  json.name("more").boolean(found.more).name("gaps").open_array();
  for (const FoundEvents::Gap& gap : found.gaps) {
    json.open_object().name("source").text(gap.source).name("code").text(gap.code);
    json.name("message").text(gap.message).close_object();
  }
  json.close_array().name("events").open_array();
  for (const EventAnswer& event : found.events) event.append_to(json);
  return json.close_array().close_object().json();
}

Result<std::string> tail_json(const RecentEvents& events, const ControlArguments& arguments) {
  OUTRIDER_TRY(refuse_empty_arguments(arguments));
  OUTRIDER_TRY(const TailQuery query, tail_query_of(arguments));
  std::uint64_t cursor = events.last_number();
  std::uint64_t after = std::min(query.after.value_or(0), cursor);
  // Collect the matching events' sequence numbers first, to copy only the events in the reply.
  std::vector<std::uint64_t> numbers;
  // A client with a cursor follows the changes, so it gets each of them.
  const auto latest = query.after ? std::nullopt : std::optional(LatestAttempts(events));
  const auto is_listed = [&](const RecentEvent& event) {
    return query.matches(event) && !(latest && latest->is_outdated(event));
  };
  events.each_settled(after, [&](const RecentEvent& event) {
    if (is_listed(event)) numbers.push_back(event.number);
  });
  const auto nth = [&numbers](std::size_t index) {
    std::ranges::nth_element(numbers, numbers.begin() + static_cast<std::ptrdiff_t>(index));
    return numbers[index];
  };
  const std::uint64_t last = query.after ? numbers.size() : query.last.value_or(kTailEventsDefault);
  const std::size_t skipped = numbers.size() - std::min<std::uint64_t>(last, numbers.size());
  if (skipped > 0) after = nth(skipped - 1);
  if (numbers.size() - skipped > kAnswerEventsMax) cursor = nth(skipped + kAnswerEventsMax - 1);

  std::vector<RecentEvent> shown;
  std::uint64_t missed = cursor - after;
  events.each_settled(after, [&](const RecentEvent& event) {
    if (event.number > cursor) return;
    --missed;
    if (is_listed(event)) shown.push_back(event);
  });
  std::ranges::sort(shown, {}, &RecentEvent::number);
  JsonWriter json;
  json.open_object().name("process").number(process_mark()).name("cursor").number(cursor);
  json.name("missed").number(query.after ? missed : 0).name("events").open_array();
  for (const RecentEvent& event : shown) tail_line_of(event).append_to(json);
  return json.close_array().close_object().json();
}

}  // namespace outrider
