#include "commands/trace/relay_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "commands/control_client.h"
#include "outrider/base/parse_number.h"
#include "outrider/model/dead_letter.h"

namespace outrider::trace {
namespace {

constexpr std::size_t kLettersShownMax = 100;

bool was_set_aside(const EventAnswer& answer) {
  return answer.state == event_state::kDeadLetter ||
         answer.reason == to_string(DeadLetterReason::key_parked);
}

RelayView view_of(const JsonDom& json) {
  RelayView view{.pipeline = json["name"].text(),
                 .events = {},
                 .cause = json["cause"].text(),
                 .behind = json["behind"].text(),
                 .complete_since = json["complete_since"].text(),
                 .letter_topic = json["letter_topic"].text(),
                 .standby = json["standby"].is_true(),
                 .broker_works = json["broker_works"].is_true(),
                 .in_snapshot = json["in_snapshot"].is_true()};
  for (const JsonDom& event : json["events"].elements()) {
    view.events.push_back(EventAnswer::from(event));
  }
  return view;
}

EventAnswer letter_answer(const std::string& socket, MonoTime deadline, const RelayView& view,
                          const JsonDom& letter) {
  EventAnswer answer;
  answer.id = letter["event_id"].text();
  answer.pipeline = view.pipeline;
  answer.table = letter["table"].text();
  answer.type = letter["event_type"].text();
  answer.topic = letter["topic"].text();
  answer.time = letter["failed_at"].text();
  answer.number = parse_number<std::int64_t>(letter["number"].text());
  set_dead_letter(answer, letter["reason"].text(), letter["message"].text(), {});
  if (answer.state == event_state::kWaiting) {
    const ControlArguments of_key = {{"pipeline", {view.pipeline}},
                                     {"key", {letter["parked_key"].text()}}};
    const Result<RelayReply> first = query_relay(socket, "dead-letters.list", of_key, deadline);
    if (first && !first->rows.empty()) answer.behind = first->rows.front()["event_id"].text();
    if (answer.behind == answer.id) answer.behind.clear();
  }
  return answer;
}

/// Updates `view` from the stored dead letters, because the relay's in-memory history may lack an
/// old dead letter or still show a discarded one. Does nothing if the dead letters cannot be read.
void add_stored_letters(const std::string& socket, MonoTime deadline, const std::string& id,
                        RelayView& view) {
  if (!view.letter_topic.empty()) {
    for (EventAnswer& each : view.events) {
      if (was_set_aside(each)) set_dead_letter(each, each.reason, {}, view.letter_topic);
    }
    return;
  }
  const Result<RelayReply> letters =
      query_relay(socket, "dead-letters.list", {{"pipeline", {view.pipeline}}, {"id", {id}}},
                  deadline, kLettersShownMax);
  if (!letters) return;
  if (!letters->rows.empty()) std::erase_if(view.events, was_set_aside);
  for (EventAnswer& each : view.events) {
    if (each.state != event_state::kDeadLetter) continue;
    each.set(event_state::kUnknown, "letter_gone",
             fmt::format("It was refused ({}), and is not among the dead letters now. It was "
                         "discarded, sent by another relay, or is about to be sent again.",
                         each.reason));
  }
  for (const JsonDom& letter : letters->rows) {
    view.events.push_back(letter_answer(socket, deadline, view, letter));
  }
}

}  // namespace

void set_dead_letter(EventAnswer& answer, const std::string& reason, const std::string& error,
                     const std::string& letter_topic) {
  const std::string kept = answer.number
                               ? fmt::format("as dead letter {}", *answer.number)
                               : fmt::format("in the dead-letter topic \"{}\"", letter_topic);
  answer.source = "dead_letters";
  if (reason == to_string(DeadLetterReason::key_parked)) {
    answer.set(event_state::kWaiting, reason,
               fmt::format("An earlier event of its key was refused. This one is kept {}, and "
                           "is sent when the key is released.",
                           kept));
    return;
  }
  answer.set(event_state::kDeadLetter, reason,
             fmt::format("It could not be sent ({}), and is kept {}.", reason, kept));
  answer.cause = error;
}

Result<std::vector<RelayView>> ask_about_event(const std::string& socket,
                                               const std::string& pipeline, const std::string& id,
                                               MonoTime deadline) {
  ControlArguments arguments = {{"id", {id}}};
  if (!pipeline.empty()) arguments["pipeline"] = {pipeline};
  OUTRIDER_TRY(const RelayReply reply, query_relay(socket, "trace", arguments, deadline));
  std::vector<RelayView> views;
  for (const JsonDom& each : reply.result["pipelines"].elements()) views.push_back(view_of(each));
  const bool remembered =
      std::ranges::any_of(views, [](const RelayView& view) { return !view.events.empty(); });
  for (RelayView& view : views) {
    if (!remembered || std::ranges::any_of(view.events, was_set_aside)) {
      add_stored_letters(socket, deadline, id, view);
    }
  }
  return views;
}

}  // namespace outrider::trace
