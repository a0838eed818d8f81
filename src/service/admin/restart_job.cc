#include "service/admin/restart_job.h"

#include <algorithm>
#include <utility>

#include "base/exit_code.h"

namespace outrider {
namespace {

class RestartJob final : public LetterJob {
 public:
  RestartJob(ControlServer& server, std::uint64_t session, std::vector<ControlTarget*> targets,
             Now now)
      : LetterJob(server, session, now),
        targets_(std::move(targets)),
        answer_at_(now.mono + kRestartWait) {}

  bool step(bool /*at_place*/, Now now) override {
    const bool decided = std::all_of(targets_.begin(), targets_.end(), [](const auto* target) {
      const ControlTarget::Health health = target->health();
      return health.ready || health.failure;
    });
    if (!decided && now.mono < answer_at_) {
      return false;
    }
    JsonWriter json;
    json.open_object().name("result").open_object().name("pipelines").open_array();
    for (const ControlTarget* target : targets_) {
      const ControlTarget::Health health = target->health();
      json.open_object().name("name").text(target->name());
      json.name("ready").boolean(health.ready).name("reason").text(health.reason);
      const ExitCode code = health.failure ? exit_code_of(*health.failure) : kExitOk;
      json.name("exit_code").number(std::int64_t{code}).close_object();
    }
    server_.finish(session_, json.close_array().close_object().close_object().json());
    return true;
  }

  void forget(const ControlTarget& target) override { std::erase(targets_, &target); }
  MonoTime deadline() const override { return answer_at_; }

 private:
  std::vector<ControlTarget*> targets_;
  const MonoTime answer_at_;
};

}  // namespace

std::unique_ptr<LetterJob> make_restart_job(ControlServer& server, std::uint64_t session,
                                            std::vector<ControlTarget*> targets, Now now) {
  return std::make_unique<RestartJob>(server, session, std::move(targets), now);
}

}  // namespace outrider
