#include "service/admin/event_answer.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/parse_number.h"
#include "postgres/schema/receipt_state.h"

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

/// Ranks the answers that different stores give about one event.
int authority_of(const EventAnswer& answer) {
  if (answer.source == "table") return 0;
  if (answer.source == "dead_letters") return 2;
  if (answer.was_set_aside() || answer.state == event_state::kUnknown) return 1;
  return answer.state == event_state::kDelivered ? 4 : 3;
}

}  // namespace

void EventAnswer::set(std::string new_state, std::string new_reason, std::string new_message) {
  state = std::move(new_state);
  reason = std::move(new_reason);
  message = std::move(new_message);
}

void EventAnswer::set_dead_letter(const std::string& why, const std::string& error,
                                  const std::string& letter_topic) {
  const std::string kept = number ? fmt::format("as dead letter {}", *number)
                                  : fmt::format("in the dead-letter topic \"{}\"", letter_topic);
  source = "dead_letters";
  if (why == "key_parked") {
    return set(event_state::kWaiting, why,
               "An earlier event of its key was refused. This one is kept " + kept +
                   ", and is sent when the key is released.");
  }
  if (why == "postponed") {
    return set(event_state::kWaiting, why,
               "Its receiver does not take it yet. It is kept " + kept + ", and is tried again.");
  }
  set(event_state::kDeadLetter, why,
      "It could not be sent (" + why + "), and is kept " + kept + ".");
  cause = error;
}

void EventAnswer::set_row(const std::string& why) {
  source = "table";
  if (why.empty()) {
    set(event_state::kFiltered, why, "The pipeline's filter does not select its type.");
  } else if (why == "backlog") {
    set(event_state::kWaiting, why,
        "It is safe in PostgreSQL, and the relay has not published it yet.");
  } else if (why == row_receipt::kSent) {
    set(event_state::kDelivered, why,
        "Its row has a receipt: it was acknowledged, unless it became a dead letter that was "
        "discarded or is kept in a topic.");
  } else if (why == row_receipt::kAccepted) {
    set(event_state::kUnknown, why, "It was not sent, and an operator has accepted that.");
  } else if (why == "missing") {
    set(event_state::kUnknown, why,
        "It was not sent: the relay has passed its row, which has no receipt. The row is safe in "
        "the outbox table, and outrider repair --apply sends all such rows.");
  } else if (why == "passed") {
    set(event_state::kUnknown, why,
        "The relay has passed its row. It was delivered, unless it became a dead letter or is "
        "older than the pipeline.");
  } else {
    set(event_state::kUnknown, why, "Its row is in the table, and may or may not have been sent.");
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
      if (authority_of(each) >= authority_of(*known)) std::swap(*known, lesser);
      for (const auto fact : {&EventAnswer::type, &EventAnswer::topic, &EventAnswer::time}) {
        if (((*known).*fact).empty()) (*known).*fact = lesser.*fact;
      }
      continue;
    }
    // A row that the relay has not read comes after all that it has.
    if (known_ahead <= 0 && each.reason == "backlog") next = std::ssize(events);
    events.insert(events.begin() + next++, each);
  }
  for (const Gap& gap : other.gaps) add_gap(gap.source, gap.code, gap.message);
  more = more || other.more;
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
