#include "commands/trace/relay_view.h"

#include "commands/trace/trace_command.h"

namespace outrider::trace {
namespace {

RelayView view_of(const JsonDom& json) {
  RelayView view{{{}, {}, json["more"].is_true()},
                 json["name"].text(),
                 json["cause"].text(),
                 json["behind"].text(),
                 json["complete_since"].text(),
                 json["standby"].is_true(),
                 json["broker_works"].is_true(),
                 json["in_snapshot"].is_true()};
  for (const JsonDom& event : json["events"].elements()) {
    view.events.push_back(EventAnswer::from(event));
  }
  for (const JsonDom& gap : json["gaps"].elements()) {
    view.add_gap(gap["source"].text(), gap["code"].text(), gap["message"].text());
  }
  return view;
}

/// Returns the pipeline's first dead letter that matches, or null.
JsonDom first_letter(const std::string& socket, const std::string& pipeline,
                     ControlArguments filter) {
  filter["pipeline"] = {pipeline};
  const Result<RelayReply> reply =
      query_relay(socket, "dead-letters.list", filter,
                  SystemClock().now().mono + std::chrono::seconds(TraceFlags().timeout_seconds));
  return reply && !reply->rows.empty() ? reply->rows.front() : JsonDom();
}

}  // namespace

Result<std::vector<RelayView>> ask_about_event(const std::string& socket,
                                               const ControlArguments& arguments) {
  OUTRIDER_TRY(const RelayReply reply, query_relay(socket, "trace", arguments, MonoTime::max()));
  std::vector<RelayView> views;
  for (const JsonDom& each : reply.result["pipelines"].elements()) {
    for (EventAnswer& event : views.emplace_back(view_of(each)).events) {
      if (!event.number || !event.was_set_aside() || !event.behind.empty()) continue;
      const JsonDom letter =
          first_letter(socket, event.pipeline, {{"number", {std::to_string(*event.number)}}});
      if (event.state == event_state::kDeadLetter) {
        event.cause = letter["message"].text();
      } else {
        // With Kafka it waits for a letter of its own topic, if that has one.
        const std::string key = letter["parked_key"].text();
        JsonDom first = first_letter(socket, event.pipeline,
                                     {{"key", {key}}, {"for_topic", {letter["topic"].text()}}});
        if (first["attempts"].as_uint64().value_or(0) == 0) {
          first = first_letter(socket, event.pipeline, {{"key", {key}}});
        }
        if (first["event_id"].text() != event.id) event.behind = first["event_id"].text();
      }
    }
  }
  return views;
}

}  // namespace outrider::trace
