#include "service/daemon/pipeline_set.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "core/ports/close_timeout.h"

namespace outrider {
namespace {

/// A stop that gave up on acknowledgements has waited for the brokers already.
constexpr std::chrono::milliseconds kUnconfirmedCloseTimeout{600};

/// What costs one pipeline its slot, such as a failover, often costs the others theirs.
constexpr std::chrono::seconds kSlotVerdictTime{5};

bool has_lost_slot(const PipelineSet::Member& member) {
  return member.pipeline.failed() && member.pipeline.error()->cause == ErrorCause::slot_lost;
}

bool awaits_slot_verdict(const Pipeline& pipeline) {
  const Relay& relay = pipeline.relay();
  if (polls(pipeline.config()) || relay.source_state() == SourceState::waiting) return false;
  const bool streams = relay.phase() == Phase::streaming || relay.phase() == Phase::paused;
  return !streams || pipeline.observer().has_unjudged_loss() || pipeline.sends_older_rows();
}

Result<> check_until(const PipelineConfig& pipeline, const RunUntil& until) {
  if (polls(pipeline) && (until.bound.lsn || until.bound.time)) {
    return fail(ErrorKind::configuration,
                fmt::format("pipeline \"{}\" polls its table, which does not tell when a row was "
                            "committed",
                            pipeline.name),
                "use --until-idle in place of --until-lsn and --until-time");
  }
  return {};
}

}  // namespace

void PipelineSet::take_commands(ControlCommands* commands, bool has_socket) {
  has_socket_ = has_socket;
  commands_ = commands;
  if (commands_ != nullptr) {
    commands_->show_events(events_);
    for (Member& member : members_) {
      commands_->add_target(member.target);
    }
  }
}

Result<> PipelineSet::export_spans(const SpansConfig& config) {
  if (options_.dry_run) return {};
  OUTRIDER_TRY(spans_, SpanExporter::create(loop_, log_, clock_, config));
  if (spans_) metrics_.spans().show(spans_->counts());
  return {};
}

Result<> PipelineSet::check(const PipelineConfig& config) const {
  OUTRIDER_TRY(Pipeline::create(loop_, log_, clock_, config, nullptr, {.without_sink = true}));
  return {};
}

Result<PipelineSet::Member*> PipelineSet::add(const PipelineConfig& config, bool on_trial) {
  OUTRIDER_TRY(check_until(config, options_.until));
  PipelineStart start{
      .defer_sink_error =
          on_trial || is_in_service() || options_.policy == OnPipelineFailure::isolate,
      .journal = options_.dry_run ? nullptr : &events_.open(config.name, clock_.now().wall),
      .address = options_.address,
      .handler_queue = options_.handler_queue};
  if (spans_) start.emit_span = std::bind_front(&SpanExporter::add, spans_.get());
  OUTRIDER_TRY(auto first, Pipeline::create(loop_, log_, clock_, config,
                                            options_.dry_run ? stdout : nullptr, start));
  first->observer().advise_with([this, name = config.name](std::string hint) {
    return advice_for(name).complete(std::move(hint));
  });
  Member& member =
      members_.emplace_back(config, std::move(first), options_.policy, is_in_service(),
                            [this](const std::string& name) { return load_for_restart(name); });
  if (on_trial) {
    member.pipeline.begin_trial();
  }
  member.end.emplace(member.pipeline.current(), options_.until);
  metrics_.add(member.pipeline);
  if (routes_ != nullptr) {
    routes_->add(member.pipeline, member.target);
  }
  if (commands_ != nullptr) {
    commands_->add_target(member.target);
  }
  return &member;
}

void PipelineSet::replace(Member& member, const PipelineConfig& config, Now now) {
  member.config = config;
  if (member.pipeline.start_over(config, now)) {
    follow_successor(member);
  }
}

void PipelineSet::remove(const Member& member) {
  metrics_.remove(member.pipeline);
  if (routes_ != nullptr) {
    routes_->remove(member.pipeline);
  }
  if (commands_ != nullptr) {
    commands_->remove_target(member.target);
  }
  events_.close(member.config.name);
  members_.remove_if([gone = &member](const Member& each) { return &each == gone; });
}

void PipelineSet::set_limits(Member& member, const LimitConfig& limits) {
  member.pipeline.current().set_limits(limits);
  member.config.limits = limits;
}

PipelineSet::Member* PipelineSet::find(const std::string& name) {
  const auto found = std::ranges::find_if(
      members_, [&name](const Member& member) { return member.config.name == name; });
  return found == members_.end() ? nullptr : &*found;
}

/// `outrider restart` rereads the file, because the fix for a failure is often a changed setting.
Result<PipelineConfig> PipelineSet::load_for_restart(const std::string& name) {
  Member& member = *find(name);
  if (member.in_reload) {
    return fail(ErrorKind::transient, fmt::format("pipeline \"{}\" is being reloaded", name),
                "wait until outrider reload is done");
  }
  OUTRIDER_TRY(PipelineConfig config, options_.load(name));
  OUTRIDER_TRY(check_until(config, options_.until));
  member.config = config;
  return config;
}

void PipelineSet::turn(Now now) {
  if (spans_) spans_->drive(now);
  for (Member& member : members_) {
    if (member.pipeline.release_due()) {
      release(member, now);
    } else if (member.pipeline.restart_due(now)) {
      restart(member, now);
    }
    member.pipeline.turn(now);
    if (!member.in_reload) {
      member.pipeline.end_trial_if_passed();
    }
    if (member.pipeline.failed() && !member.pipeline.isolated()) {
      stop_after_failure(now);
    }
    end_if_over(member, now);
  }
}

void PipelineSet::note_turn(Now after) {
  for (Member& member : members_) member.pipeline.note_turn(after);
}

/// Frees a stopped pipeline's resources while the process keeps running.
void PipelineSet::release(Member& member, Now now) {
  if (commands_ != nullptr) {
    commands_->end_jobs_of(member.target);
  }
  metrics_.save_counters(member.pipeline);
  member.pipeline.release(now);
  if (member.pipeline.failed() && !stopping_) log_failure(member.pipeline);
}

AdvisedCommands PipelineSet::advice_for(const std::string& name) const {
  return AdvisedCommands(options_.given, members_.size() > 1 ? name : "");
}

void PipelineSet::log_failure(const SupervisedPipeline& pipeline) {
  std::string hint =
      has_socket_ ? "remove the cause, then: " + advice_for(pipeline.name()).line({"", {"restart"}})
                  : "remove the cause and restart the process; with "
                    "control.socket set, one pipeline can be restarted";
  if (is_in_service()) {
    hint = pipeline.retries() ? "remove the cause; the relay tries again by itself"
                              : "remove the cause, and then reload the relay";
  }
  const Error error = pipeline.error().value_or(Error{});
  std::vector<LogField> fields = {{"pipeline", pipeline.name()}};
  // The stop has told of a lost slot, and its repair starts the pipeline again.
  if (error.cause != ErrorCause::slot_lost) {
    fields.insert(fields.end(), {{"error", error.message}, {"hint", hint}});
  }
  log_.write(LogLevel::error,
             is_in_service() ? "pipeline failed, the service goes on"
                             : "pipeline failed, the others go on",
             fields);
}

void PipelineSet::restart(Member& member, Now now) {
  if (const Result<> restarted = member.pipeline.restart(now); !restarted) {
    log_.write(LogLevel::error, "pipeline cannot be restarted",
               {{"pipeline", member.pipeline.name()},
                {"error", restarted.error().message},
                {"hint", restarted.error().hint}});
    return;
  }
  follow_successor(member);
}

void PipelineSet::follow_successor(Member& member) {
  metrics_.continue_counters(member.pipeline);
  if (routes_ != nullptr) {
    routes_->watch_anew(member.pipeline);
  }
  member.end.emplace(member.pipeline.current(), options_.until);
  log_.write(LogLevel::info, "pipeline restarted",
             {{"pipeline", member.pipeline.name()}, {"restarts", member.pipeline.restarts()}});
}

/// Stops the pipeline once its --until-* condition is met. The process exits when all have stopped.
void PipelineSet::end_if_over(Member& member, Now now) {
  const Relay& relay = member.pipeline.current().relay();
  if (!member.end || relay.stopping() || relay.phase() == Phase::stopped) {
    return;
  }
  if (const std::optional<std::string> why = member.end->reached(now)) {
    log_.write(LogLevel::info, "the run is over: " + *why, {{"pipeline", member.pipeline.name()}});
    member.pipeline.request_stop(now);
  }
}

std::optional<MonoTime> PipelineSet::deadline(Now now) const {
  std::optional<MonoTime> due =
      earliest(spans_ ? spans_->deadline() : std::nullopt, verdicts_until_);
  for (const Member& member : members_) {
    due = earliest(due, member.pipeline.deadline(now));
    // Skip a stopping pipeline's --until-* deadline: it is no longer updated, so once past it would
    // wake the event loop continuously.
    if (member.end && !member.pipeline.current().relay().stopping()) {
      due = earliest(due, member.end->deadline());
    }
  }
  return due;
}

/// A failed pipeline ends by itself, and an earlier request would cut short its wait to record a
/// gap. Once it has stopped, the request prevents a restart.
void PipelineSet::stop_after_failure(Now now) {
  if (!std::exchange(stopping_, true) && std::ranges::any_of(members_, has_lost_slot)) {
    verdicts_until_ = now.mono + kSlotVerdictTime;
  }
  if (verdicts_until_ && now.mono >= *verdicts_until_) verdicts_until_.reset();
  for (Member& member : members_) {
    const bool goes_on = member.pipeline.failed()
                             ? !member.pipeline.ended()
                             : verdicts_until_ && awaits_slot_verdict(member.pipeline.current());
    if (!goes_on) member.pipeline.request_stop(now);
  }
}

void PipelineSet::stop_all(Now now) {
  stopping_ = true;
  for (Member& member : members_) {
    member.pipeline.request_stop(now);
  }
}

bool PipelineSet::over() const {
  return std::ranges::all_of(members_, [this](const Member& member) {
    const bool stays = member.pipeline.awaits_fix() || member.pipeline.is_under_repair();
    return member.pipeline.ended() && (stopping_ || !stays);
  });
}

/// Starts closing every pipeline before waiting for any, so that the waits overlap.
void PipelineSet::close(ExitCode code) {
  const MonoTime end =
      clock_.now().mono + (code == kExitUnconfirmed ? kUnconfirmedCloseTimeout : kSinkCloseTimeout);
  for (Member& member : members_) {
    if (member.pipeline.release_due()) {
      member.pipeline.release(clock_.now());
    }
  }
  if (spans_) spans_->flush();
  for (Member& member : members_) {
    member.pipeline.current().wait_closed(end);
  }
}

}  // namespace outrider
