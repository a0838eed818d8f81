#include "service/admin/event_answer.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "base/timestamp_text.h"
#include "config/config.h"
#include "postgres/dead_letters/discards.h"
#include "service/admin/fate_words.h"

namespace outrider {
namespace {

constexpr std::pair<const char*, std::string EventAnswer::*> kAnswerTexts[] = {
    {"state", &EventAnswer::state},     {"reason", &EventAnswer::reason},
    {"message", &EventAnswer::message}, {"pipeline", &EventAnswer::pipeline},
    {"table", &EventAnswer::table},     {"type", &EventAnswer::type},
    {"topic", &EventAnswer::topic},     {"time", &EventAnswer::time},
    {"behind", &EventAnswer::behind},   {"cause", &EventAnswer::cause},
    {"command", &EventAnswer::command}, {"source", &EventAnswer::source},
    {"code", &EventAnswer::code},
};

constexpr std::pair<const char*, std::optional<std::int64_t> EventAnswer::*> kAnswerNumbers[] = {
    {"partition", &EventAnswer::partition},
    {"offset", &EventAnswer::offset},
    {"number", &EventAnswer::number},
};

/// Ranks the stores by whose time, place and number describe the event best.
int authority_of(const EventFacts& facts) {
  if (facts.stage == EventStage::delivered) return 4;
  if (facts.stage != EventStage::none && facts.stage != EventStage::dead_letter) return 3;
  if (facts.letter == EventFacts::Letter::stored) return 2;
  return facts.stage == EventStage::dead_letter ? 1 : 0;
}

void fill_in(EventAnswer& answer, const EventAnswer& lesser) {
  for (const auto text : {&EventAnswer::type, &EventAnswer::topic, &EventAnswer::time}) {
    if ((answer.*text).empty()) answer.*text = lesser.*text;
  }
  answer.row_time_ms = std::max(answer.row_time_ms, lesser.row_time_ms);
  const auto fill = [&]<typename Fact>(Fact EventFacts::*fact) {
    if (answer.facts.*fact == Fact()) answer.facts.*fact = lesser.facts.*fact;
  };
  fill(&EventFacts::is_filtered);
  fill(&EventFacts::has_gap);
  fill(&EventFacts::progress);
  fill(&EventFacts::receipt);
  fill(&EventFacts::letter);
  fill(&EventFacts::discarded);
  fill(&EventFacts::record);
  fill(&EventFacts::stage);
}

std::string place_of_letter(const EventAnswer& answer, const std::string& letter_topic) {
  if (answer.number) return fmt::format("as dead letter {}", *answer.number);
  return letter_topic.empty() ? "for a retry"
                              : fmt::format("in the dead-letter topic \"{}\"", letter_topic);
}

}  // namespace

const char* state_of(Fate fate) { return words_of(fate).state; }

bool is_uuid_text(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return is_digit(c) || (c >= 'a' && c <= 'f'); }, '0');
  return text == "00000000-0000-0000-0000-000000000000";
}

std::vector<std::string> spellings_of(const std::string& typed) {
  const std::string lower = to_lower(typed);
  if (lower == typed || !is_uuid_text(lower)) return {typed};
  return {typed, lower};
}

// A letter keeps the reason for which it was stored, even if a release has refused it since.
void EventAnswer::add_letter(DeadLetterReason why, std::int64_t attempts) {
  facts.letter = EventFacts::Letter::stored;
  facts.reason = only_waits(why) && attempts > 0 ? DeadLetterReason::refused : why;
}

void EventAnswer::add_discards(const std::vector<Discard>& discards) {
  facts.discarded = EventFacts::Discarded::no;
  for (const Discard& discard : discards) {
    if (discard.event_id != id) continue;
    facts.discarded = std::max(facts.discarded, discard_fact(discard, table, row_time_ms));
  }
}

void EventAnswer::judge(const PipelineConfig& config) {
  const Fate fate = fate_of(facts);
  const FateWords words = words_of(fate);
  const std::string& letter_topic = config.dead_letters.topic;
  state = words.state;
  reason = fate == Fate::dead_letter ? to_string(facts.reason) : words.reason;
  source = words.source;
  message = fmt::format(fmt::runtime(words.message), fmt::arg("why", reason),
                        fmt::arg("broker", words_of(config.sink()).name),
                        fmt::arg("kept", place_of_letter(*this, letter_topic)));
  if (was_set_aside() && !number && letter_topic.empty()) source = "relay";
  if (fate == Fate::filtered && facts.stage == EventStage::filtered) source = "relay";
  if (fate == Fate::acknowledged && retried) {
    reason = "retried";
    message.insert(message.size() - 1, " when its dead letter was retried");
  }
  if (fate == Fate::republished && number) {
    message += fmt::format(" Its dead letter {} is still kept: discard it.", *number);
  }
  if (fate == Fate::receipted || fate == Fate::republished) {
    topic.clear();  // It is that of the present route, or of an attempt that failed.
    if (facts.record == EventFacts::Record::absent) {
      message +=
          " Its record is not in the topic that the present route gives, so either the route has "
          "changed since, or Kafka has lost the record.";
    }
  }
}

bool EventAnswer::is_same(const EventAnswer& other) const {
  if (number && other.number) return number == other.number;
  return !id.empty() && id == other.id && table == other.table;
}

void FoundEvents::add_gap(std::string source, std::string code, std::string message) {
  const auto same = [&](const Gap& gap) { return gap.source == source && gap.code == code; };
  if (std::ranges::any_of(gaps, same)) return;
  gaps.push_back({std::move(source), std::move(code), std::move(message)});
}

void FoundEvents::merge(const FoundEvents& other) {
  const auto find = [this](const EventAnswer& wanted) {
    return std::find_if(events.rbegin(), events.rend(),
                        std::bind_front(&EventAnswer::is_same, &wanted));
  };
  const auto is_known = [&](const EventAnswer& each) { return find(each) != events.rend(); };
  std::ptrdiff_t known_ahead = std::ranges::count_if(other.events, is_known);
  std::ptrdiff_t next = 0;
  for (const EventAnswer& each : other.events) {
    if (const auto known = find(each); known != events.rend()) {
      --known_ahead;
      next = std::max(next, events.rend() - known);
      EventAnswer lesser = each;
      if (authority_of(each.facts) >= authority_of(known->facts)) std::swap(*known, lesser);
      fill_in(*known, lesser);
      continue;
    }
    // A row that the relay has not read comes after all that it has.
    if (known_ahead <= 0 && fate_of(each.facts) == Fate::backlog) next = std::ssize(events);
    events.insert(events.begin() + next++, each);
  }
  for (const Gap& gap : other.gaps) add_gap(gap.source, gap.code, gap.message);
  more = more || other.more;
}

void FoundEvents::add_discards(const std::vector<Discard>& discards, bool lists_others) {
  for (const Discard& discard : discards) {
    const auto is_concerned = [&discard](const EventAnswer& each) {
      return each.id == discard.event_id && (each.table == discard.table || !discard.is_placed);
    };
    if (!lists_others || std::ranges::any_of(events, is_concerned)) continue;
    EventAnswer& event = events.emplace_back();
    event.id = discard.event_id;
    event.table = discard.table;
    event.time = rfc3339_text(discard.time_ms).value_or("");
  }
  for (EventAnswer& event : events) event.add_discards(discards);
}

void FoundEvents::keep_newest() {
  if (events.size() <= kShownMax) return;
  events.erase(events.begin(), events.end() - kShownMax);
  more = true;
}

void EventAnswer::append_to(JsonWriter& json) const {
  json.open_object().name("id").text(id);
  for (const auto& [name, member] : kAnswerTexts) {
    if (!(this->*member).empty()) json.name(name).text(this->*member);
  }
  for (const auto& [name, member] : kAnswerNumbers) {
    if (const std::optional<std::int64_t>& value = this->*member) json.name(name).number(*value);
  }
  json.close_object();
}

EventAnswer EventAnswer::from(const JsonDom& json) {
  EventAnswer answer;
  answer.id = json["id"].text();
  for (const auto& [name, member] : kAnswerTexts) answer.*member = json[name].text();
  for (const auto& [name, member] : kAnswerNumbers) {
    answer.*member = parse_number<std::int64_t>(json[name].text());
  }
  return answer;
}

}  // namespace outrider
