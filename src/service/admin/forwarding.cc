#include "service/admin/forwarding.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "postgres/peers/forwarded_request.h"
#include "postgres/peers/request_box.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {
namespace {

constexpr std::array<std::string_view, 6> kHolderCommands = {
    "dead-letters.retry",  "dead-letters.discard", "dead-letters.release",
    "dead-letters.cancel", "gaps.accept",          "skip"};
constexpr std::size_t kServedRequestsMax = 8;

class ForwardingJob final : public LetterJob {
 public:
  ForwardingJob(ControlServer& server, const ControlRequest& request, const Pipeline& pipeline,
                Error refusal, Now now)
      : LetterJob(server, request.session, now),
        forwarded_(pipeline.loop(), pipeline.config().source, pipeline.source_dsn(),
                   control_request_line(request.command, request.arguments), std::move(refusal)) {}

  bool step(bool /*at_place*/, Now now) override {
    if (!server_.is_open(session_)) forwarded_.abandon();
    const Result<bool> done = forwarded_.drive(now);
    if (!done) {
      fail_with(done.error());
    } else if (*done) {
      server_.finish(session_, forwarded_.answer());
    } else {
      tell_progress(now, [this](JsonWriter& json) { repeat_progress(json); });
    }
    return done.value_or(true);
  }

  bool outlives_client() const override { return true; }
  MonoTime deadline() const override {
    return std::min(LetterJob::deadline(), forwarded_.deadline().value_or(MonoTime::max()));
  }

 private:
  void repeat_progress(JsonWriter& json) const {
    const JsonDom line = JsonDom::parse(forwarded_.answer()).value_or(JsonDom());
    if (!line.has("progress")) {
      json.name("waiting").text("the relay that holds the slot has not answered yet");
      return;
    }
    for (const auto& [name, value] : line["progress"].members()) {
      if (value.kind() == JsonKind::string) {
        json.name(name).text(value.text());
      } else if (value.kind() == JsonKind::number || value.kind() == JsonKind::boolean) {
        json.name(name).raw(value.text());
      }
    }
  }

  ForwardedRequest forwarded_;
};

}  // namespace

bool needs_slot_holder(const ControlRequest& request) {
  const auto dry_run = request.arguments.find("dry_run");
  return std::ranges::count(kHolderCommands, request.command) > 0 &&
         (dry_run == request.arguments.end() ||
          dry_run->second == std::vector<std::string>{"false"});
}

std::unique_ptr<LetterJob> make_forwarding_job(ControlServer& server, ControlRequest request,
                                               const ControlTarget& target, Error refusal,
                                               Now now) {
  request.arguments.erase("pipeline");  // The slot names it, whatever the holder calls it.
  return std::make_unique<ForwardingJob>(server, request, target.supervised()->current(),
                                         std::move(refusal), now);
}

void RequestDesk::turn(const std::vector<ControlTarget*>& targets) {
  has_answered_ = false;
  for (ControlTarget* target : targets) {
    RequestBox* const box = target->request_box();
    if (box == nullptr) continue;
    for (RequestBox::Taken& taken : box->take()) {
      if (const Result<> begun = serve(*target, taken.id, std::move(taken.request)); !begun) {
        box->answer(taken.id, control_error_line(begun.error()), true);
        has_answered_ = true;
      }
    }
  }
  served_.remove_if([this](Served& each) {
    const std::vector<std::string>& lines = each.answer->lines;
    RequestBox* const box = each.target->request_box();
    if (std::exchange(each.lines, lines.size()) != lines.size() && box != nullptr) {
      box->answer(each.id, lines.back(), each.answer->finished);
      has_answered_ = true;
    }
    return each.answer->finished;
  });
}

void RequestDesk::forget(const ControlTarget& target) {
  served_.remove_if([&target](const Served& each) { return each.target == &target; });
}

Result<> RequestDesk::serve(ControlTarget& target, const std::string& id, std::string line) {
  OUTRIDER_TRY(ControlRequest request, parse_control_request(line));
  if (!needs_slot_holder(request)) {
    return fail(ErrorKind::configuration, "the active relay takes no such command from a standby",
                "run it beside that relay");
  }
  OUTRIDER_TRY(target.require_active());
  if (served_.size() >= kServedRequestsMax) {
    return fail(transient("too many commands at once", "try again in a moment"));
  }
  log_.write(LogLevel::info, "command received from a standby relay",
             {{"pipeline", target.name()}, {"command", request.command}});
  request.arguments["pipeline"] = {target.name()};
  request.peer = "standby";
  served_.push_back({&target, id, server_.submit(std::move(request))});
  return {};
}

}  // namespace outrider
