#include "service/daemon/reload_run.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"

namespace outrider {
namespace {

using ChangeKind = PipelineChange::Kind;
using ReloadedState = ReloadedPipeline::State;

constexpr std::chrono::milliseconds kReloadLookInterval{50};
/// How long a reloaded pipeline must stay ready to count as started, since it can still fail at the
/// first row of its backlog.
constexpr std::chrono::milliseconds kReloadSettleTime{250};

ReloadedState reloaded_state(const SupervisedPipeline& supervised) {
  const Pipeline& pipeline = supervised.current();
  if (supervised.failed()) {
    return ReloadedState::failed;
  }
  if (supervised.ended()) {
    return ReloadedState::ended;
  }
  const std::string_view role = pipeline.role();
  if (pipeline.relay().paused_by_operator() && role != "none") {
    return ReloadedState::paused;
  }
  if (!supervised.readiness().ready) {
    return ReloadedState::not_ready;
  }
  return role == "standby" ? ReloadedState::standby : ReloadedState::ready;
}

}  // namespace

ReloadRun::ReloadRun(PipelineSet& set, Log& log, Config wanted, ReloadReport& report, Now now)
    : set_(set), log_(log), wanted_(std::move(wanted)), report_(report), due_(now.mono) {
  for (ReloadedPipeline& outcome : report_.pipelines) {
    const std::string& name = outcome.change.name;
    const auto found = std::ranges::find(wanted_.pipelines, name, &PipelineConfig::name);
    Step step{&outcome, found == wanted_.pipelines.end() ? nullptr : &*found, set_.find(name)};
    begin(step, now);
    steps_.push_back(step);
  }
}

void ReloadRun::begin(Step& step, Now now) {
  const PipelineChange& change = step.outcome->change;
  if (step.member != nullptr && step.wanted != nullptr) {
    Pipeline& pipeline = step.member->pipeline.current();
    pipeline.follow_file(*step.wanted);
    // People also reload after they have mended something outside the file.
    if (!pipeline.released()) pipeline.relay().retry_parked_keys();
  }
  if (change.kind == ChangeKind::added) {
    step.stage = Stage::waiting;
  } else if (change.kind == ChangeKind::adjusted) {
    PipelineSet::set_limits(*step.member, step.wanted->limits);
    log_.write(LogLevel::info, "reload: the pipeline's limits have changed",
               {{"pipeline", change.name}, {"settings", join(change.settings, ", ")}});
  } else if (change.kind != ChangeKind::unchanged) {
    log_.write(LogLevel::info,
               step.wanted != nullptr ? "reload: stopping the pipeline to start it again"
                                      : "reload: stopping the pipeline to remove it",
               {{"pipeline", change.name}, {"settings", join(change.settings, ", ")}});
    SupervisedPipeline& pipeline = step.member->pipeline;
    step.stage = Stage::stopping;
    step.was_running = !pipeline.error() && !pipeline.ended();
    step.member->in_reload = true;
    pipeline.begin_trial();
    pipeline.request_stop(now);
  }
}

bool ReloadRun::turn(Now now) {
  for (Step& step : steps_) {
    if (step.stage == Stage::stopping && step.member->pipeline.current().closed()) {
      finish_stop(step);
    } else if (step.stage == Stage::starting) {
      follow_start(step, now);
    }
  }
  due_ = now.mono + kReloadLookInterval;
  const auto next = std::ranges::find_if(steps_, [this](const Step& s) { return may_start(s); });
  if (next != steps_.end()) {
    start(*next, now);
    due_ = now.mono;
  }
  report_.waiting = waiting_text();
  if (!report_.waiting.empty()) {
    return false;
  }
  for (Step& step : steps_) {
    conclude(step);
  }
  return true;
}

void ReloadRun::finish_stop(Step& step) {
  const PipelineSet::Member& member = *step.member;
  const Relay& relay = member.pipeline.current().relay();
  if (step.was_running) {
    step.outcome->clean_stop = relay.confirmed_all();
  }
  if (step.was_running && !relay.confirmed_all()) {
    const bool once = member.config.delivery.guarantee == Delivery::exactly_once;
    warn(member.config.name,
         fmt::format(
             "it stopped before everything was confirmed. Nothing is lost: the rest is "
             "sent when it runs again, and {}",
             once ? "read_committed consumers see no duplicates" : "duplicates are possible"));
  }
  warn_of_slot_left(member.config);
  if (step.wanted != nullptr) {
    step.stage = Stage::waiting;
    return;
  }
  // A renamed pipeline stays paused if an operator had paused it.
  for (Step& heir : steps_) {
    if (heir.wanted != nullptr && heir.wanted->source.slot == member.config.source.slot) {
      heir.inherits_pause = relay.paused_here();
    }
  }
  log_.write(LogLevel::info, "reload: pipeline removed", {{"pipeline", member.config.name}});
  set_.remove(member);
  step.member = nullptr;
  step.stage = Stage::done;
  step.outcome->state = ReloadedState::removed;
}

void ReloadRun::warn_of_slot_left(const PipelineConfig& old) {
  const bool in_use = std::ranges::any_of(wanted_.pipelines, [&old](const PipelineConfig& each) {
    return !polls(each) && each.source.slot == old.source.slot;
  });
  if (!polls(old) && !in_use) {
    warn(old.name,
         fmt::format("its slot \"{0}\" was not dropped. The slot keeps the events that were not "
                     "relayed yet, and retains WAL until the disk is full. If no relay will read "
                     "it again, run: SELECT pg_drop_replication_slot('{0}')",
                     old.source.slot));
  }
}

bool ReloadRun::may_start(const Step& step) const {
  return step.stage == Stage::waiting && std::ranges::none_of(steps_, [&step](const Step& other) {
           // Start a polling pipeline only when no other poller is stopping: it may inherit their
           // tables.
           return other.stage == Stage::stopping &&
                  (other.member->config.source.slot == step.wanted->source.slot ||
                   (polls(other.member->config) && polls(*step.wanted)));
         });
}

void ReloadRun::start(Step& step, Now now) {
  if (step.member != nullptr) {
    set_.replace(*step.member, *step.wanted, now);
  } else if (const Result<PipelineSet::Member*> added = set_.add(*step.wanted, true)) {
    step.member = *added;
    step.member->in_reload = true;
    log_.write(LogLevel::info, "reload: pipeline added", {{"pipeline", step.wanted->name}});
  } else {
    step.stage = Stage::done;
    step.outcome->state = ReloadedState::failed;
    step.outcome->failure = added.error();
    step.outcome->reason = "failed: " + describe(added.error());
    return;
  }
  if (step.inherits_pause) {
    step.member->target.pause(now);
  }
  step.stage = Stage::starting;
  step.started_at = now.mono;
}

void ReloadRun::follow_start(Step& step, Now now) {
  const ReloadedState state = reloaded_state(step.member->pipeline);
  if (state == ReloadedState::not_ready) {
    step.up_since.reset();
  } else if (!step.up_since) {
    step.up_since = now.mono;
  }
  const bool settled = step.up_since && now.mono - *step.up_since >= kReloadSettleTime;
  if (settled || now.mono - step.started_at >= kReloadStartWait) {
    step.stage = Stage::done;
  }
}

void ReloadRun::conclude(Step& step) {
  ReloadedPipeline& outcome = *step.outcome;
  if (step.member != nullptr) {
    const ControlTarget::Health health = step.member->target.health();
    step.member->in_reload = false;
    outcome.state = reloaded_state(step.member->pipeline);
    outcome.reason = health.reason;
    outcome.failure = health.failure;
  }
  if (!outcome.change.starts()) {
    return;
  }
  if (outcome.state == ReloadedState::standby && !polls(*step.wanted)) {
    warn(outcome.change.name,
         "another process holds its slot, and relays with its own settings; reload it too, unless "
         "you already have");
  } else if (outcome.state == ReloadedState::failed || outcome.state == ReloadedState::not_ready) {
    log_.write(LogLevel::warn, "reload: the pipeline has not become ready",
               {{"pipeline", outcome.change.name}, {"reason", outcome.reason}});
  }
}

void ReloadRun::warn(const std::string& pipeline, const std::string& text) {
  report_.warnings.push_back(fmt::format("pipeline {}: {}", pipeline, text));
  log_.write(LogLevel::warn, "reload: " + text, {{"pipeline", pipeline}});
}

/// Describes what the reload is waiting for; empty when every step is done.
std::string ReloadRun::waiting_text() const {
  for (const Stage stage : {Stage::stopping, Stage::starting, Stage::waiting}) {
    const auto step = std::ranges::find(steps_, stage, &Step::stage);
    if (step == steps_.end()) {
      continue;
    }
    const std::string& name = step->outcome->change.name;
    if (stage == Stage::stopping) {
      const Pipeline& pipeline = step->member->pipeline.current();
      return fmt::format("pipeline {} to stop (records in flight: {}, timeout: {} ms)", name,
                         pipeline.relay().tracker().in_flight_records(),
                         pipeline.config().limits.shutdown_timeout_ms);
    }
    return fmt::format("pipeline {} to become ready", name);
  }
  return {};
}

}  // namespace outrider
