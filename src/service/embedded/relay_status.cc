#include "service/embedded/relay_status.h"

#include <algorithm>
#include <utility>

#include "base/json.h"
#include "base/text.h"

namespace outrider {
namespace {

std::uint64_t count_in(const JsonDom& json) { return json.as_uint64().value_or(0); }

/// A topic cannot be counted, and neither can a table that is away.
std::uint64_t refused_events(const JsonDom& pipeline) {
  const bool has_some = pipeline["fault"]["state"].text() == "dead_letters";
  return pipeline["dead_letters"]["refused"].as_uint64().value_or(has_some ? 1 : 0);
}

PipelineStatus pipeline_status_of(const JsonDom& json) {
  PipelineStatus status;
  status.name = json["name"].text();
  status.ready = json["ready"].is_true();
  status.active = json["role"].text() == "active";
  status.paused = json["paused_by_operator"].is_true() || json["paused_for_all"].is_true();
  status.failed = json["failed"].is_true();
  status.events_may_be_missing = json["fault"]["events"].text() == "may_be_missing";
  status.gaps = json["gaps"].elements().size();
  status.dead_letters = refused_events(json);
  status.waiting_events = count_in(json["dead_letters"]["waiting"]);
  status.lag = std::chrono::milliseconds(count_in(json["unpublished_age"]["ms"]));
  status.reason = json["message"].text();
  status.code = json["fault"]["code"].text();
  return status;
}

}  // namespace

RelayStatus relay_status_of(std::string json) {
  RelayStatus all;
  all.ready = true;
  for (const JsonDom& pipeline : JsonDom::parse(json).value_or(JsonDom())["pipelines"].elements()) {
    const PipelineStatus& each = all.pipelines.emplace_back(pipeline_status_of(pipeline));
    all.alive = all.alive && pipeline["alive"].is_true();
    all.ready = all.ready && each.ready;
    all.active = all.active || each.active;
    all.paused = all.paused || each.paused;
    all.failed = all.failed || each.failed;
    all.events_may_be_missing = all.events_may_be_missing || each.events_may_be_missing;
    all.gaps += each.gaps;
    all.dead_letters += each.dead_letters;
    all.waiting_events += each.waiting_events;
    all.lag = std::max(all.lag, each.lag);
  }
  all.reason = join(all.pipelines, "; ",
                    [](const PipelineStatus& each) { return each.name + ": " + each.reason; });
  all.json = std::move(json);
  return all;
}

}  // namespace outrider
