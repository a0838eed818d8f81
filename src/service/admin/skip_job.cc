#include "service/admin/skip_job.h"

#include <chrono>
#include <utility>

namespace outrider {
namespace {

/// An event that has failed for a shorter time is not worth an operator's attention.
constexpr std::chrono::seconds kStuckAfter{2};
/// Commands run after the pipelines in a turn, so the job asks for the turns that the skip needs.
constexpr std::chrono::milliseconds kSkipPoll{50};

void append_event_members(JsonWriter& json, const StuckEvent& event) {
  json.name("event_id").text(event.id).name("topic").text(event.topic);
  json.name("attempts").number(std::uint64_t{event.attempts});
  json.name("code").text(event.error.code).name("message").text(event.error.message);
}

class SkipJob final : public LetterJob {
 public:
  SkipJob(ControlServer& server, std::uint64_t session, const Relay& relay, StuckEvent event,
          Now now)
      : LetterJob(server, session, now), relay_(relay), event_(std::move(event)) {}

  bool step(bool /*at_place*/, Now now) override {
    const SkipState state = relay_.skip_state(event_.sequence);
    if (state == SkipState::pending) {
      next_step_ = now.mono + kSkipPoll;
      tell_progress(now, [](JsonWriter& json) {
        json.name("waiting").text("the event's last attempt, or its dead letter, is under way");
      });
      return false;
    }
    finish_with([&](JsonWriter& json) {
      json.name("skipped").boolean(state == SkipState::dead_letter);
      append_event_members(json, event_);
    });
    return true;
  }

  MonoTime deadline() const override { return next_step_; }

 private:
  const Relay& relay_;
  const StuckEvent event_;
  MonoTime next_step_{};
};

}  // namespace

Result<std::unique_ptr<LetterJob>> make_skip_job(ControlServer& server,
                                                 const ControlRequest& request, Relay& relay,
                                                 Now now) {
  std::string_view id;
  for (const auto& [name, values] : request.arguments) {
    if ((name != "id" && name != "pipeline") || values.size() != 1) {
      return fail(ErrorKind::configuration, "skip takes one id, one pipeline and nothing else",
                  "see outrider skip --help");
    }
    if (name == "id") id = values.front();
  }
  OUTRIDER_TRY(StuckEvent event, relay.skip(id));
  return std::unique_ptr<LetterJob>(
      std::make_unique<SkipJob>(server, request.session, relay, std::move(event), now));
}

void append_stuck_event(JsonWriter& json, const Relay* relay, Now now) {
  const std::optional<StuckEvent> event = relay != nullptr ? relay->stuck_event() : std::nullopt;
  json.name("stuck_event");
  if (!event || now.mono - event->since < kStuckAfter) {
    json.null();
    return;
  }
  append_event_members(json.open_object(), *event);
  const auto lasted = std::chrono::floor<std::chrono::seconds>(now.mono - event->since);
  json.name("seconds").number(std::int64_t{lasted.count()}).close_object();
}

}  // namespace outrider
