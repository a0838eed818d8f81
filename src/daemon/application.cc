#include "daemon/application.h"

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>

#include <unistd.h>

#include "outrider/base/text.h"
#include "outrider/base/version.h"
#include "outrider/config/changes.h"
#include "outrider/config/load.h"
#include "pipeline/pipeline_check.h"

namespace outrider {
namespace {

std::string guarantees_of(const Config& config) {
  std::string text;
  for (const PipelineConfig& pipeline : config.pipelines) {
    const std::string_view one =
        pipeline.delivery.guarantee == Delivery::exactly_once ? "exactly once" : "at least once";
    if (text.find(one) == std::string::npos) {
      text += (text.empty() ? "" : ", ") + std::string(one);
    }
  }
  return text;
}

Result<Config> load_again(LoadRequest request) {
  request.may_wait = false;
  OUTRIDER_TRY(LoadedConfig loaded, load_config(request));
  for (const PipelineConfig& pipeline : loaded.config.pipelines) {
    PipelineCheck check = check_pipeline(pipeline);
    if (!check.problems.empty()) {
      Error& first = check.problems.front();
      first.message = "pipeline \"" + pipeline.name + "\": " + first.message;
      return fail(std::move(first));
    }
  }
  return std::move(loaded.config);
}

std::string paths_of(const std::vector<SettingChange>& changes, bool reloads) {
  std::string text;
  for (const SettingChange& change : changes) {
    if (change.reloads == reloads) {
      text += (text.empty() ? "" : ", ") + change.path;
    }
  }
  return text;
}

}  // namespace

Result<std::unique_ptr<Application>> Application::create(const Config& config,
                                                         const RunRequest& request, Log& log,
                                                         const Clock& clock) {
  std::unique_ptr<Application> app(new Application(log, clock));
  app->dry_run_ = request.dry_run;
  app->load_ = request.load;
  app->config_ = config;
  OUTRIDER_TRY(app->loop_, EventLoop::create());
  // HTTP first: /readyz gives its reason before the first connection is made.
  // A dry run has no port: it is run by hand, often beside the relay that has it.
  if (!config.http.listen.empty() && !request.dry_run) {
    OUTRIDER_TRY(app->http_, HttpEndpoint::create(*app->loop_, config.http.listen));
    OUTRIDER_TRY(http_token(config.http));
    app->routes_ =
        std::make_unique<HttpRoutes>(*app->http_, config.http, log, clock, app->registry_);
  }
  for (const PipelineConfig& pipeline : config.pipelines) {
    if (polls(pipeline) && (request.until.bound.lsn || request.until.bound.time)) {
      return fail(ErrorKind::configuration,
                  "pipeline \"" + pipeline.name +
                      "\" polls its table, which does not tell when a row was committed",
                  "use --until-idle in place of --until-lsn and --until-time");
    }
    OUTRIDER_TRY(auto made, Pipeline::create(*app->loop_, log, clock, pipeline,
                                             request.dry_run ? stdout : nullptr));
    app->metrics_.add(*made);
    app->targets_.push_back(std::make_unique<PipelineTarget>(*made));
    if (app->routes_) {
      app->routes_->add(*made, *app->targets_.back());
    }
    app->ends_.emplace_back(*made, request.until);
    app->pipelines_.push_back(std::move(made));
  }
  if (!config.control.socket.empty() && !request.dry_run) {
    OUTRIDER_TRY(app->open_control(config.control.socket));
  }
  if (!request.dry_run) {
    app->find_service_manager();
  }
  log.write(
      LogLevel::info, "outrider starts",
      {{"version", kVersion},
       {"pipelines", config.pipelines.size()},
       {"http_port", app->http_ ? std::to_string(app->http_->port()) : "off"},
       {"control_socket", app->control_ ? config.control.socket : "off"},
       {"delivery", request.dry_run ? "dry run, nothing is confirmed" : guarantees_of(config)}});
  return app;
}

Application::~Application() = default;

Result<> Application::open_control(const std::string& path) {
  OUTRIDER_TRY(control_, ControlServer::create(*loop_, path));
  std::vector<ControlTarget*> targets;
  for (const auto& target : targets_) {
    targets.push_back(target.get());
  }
  commands_ = std::make_unique<ControlCommands>(*control_, log_, std::move(targets));
  return {};
}

bool Application::all_stopped() const {
  return std::all_of(pipelines_.begin(), pipelines_.end(), [](const auto& pipeline) {
    return pipeline->relay().phase() == Phase::stopped;
  });
}

bool Application::handle_signals(Now now) {
  EventLoop::Signals signals = loop_->take_signals();
  if (signals.reload > 0) {
    reload();
  }
  if (signals.stop == 0) {
    return true;
  }
  stop_signals_ += signals.stop;
  if (stop_signals_ > 1) {
    log_.write(LogLevel::warn, "second signal: ending at once, duplicates are possible");
    return false;
  }
  log_.write(LogLevel::info,
             "stopping: reading to the end of the transaction, waiting for acknowledgements; a "
             "second signal ends at once");
  for (const auto& pipeline : pipelines_) {
    pipeline->relay().request_stop(now);
  }
  if (notify_) {
    notify_->stopping(now);
  }
  return true;
}

/// Each pipeline for itself; the process ends with the last one.
void Application::end_what_is_over(Now now) {
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    Relay& relay = pipelines_[i]->relay();
    if (relay.stopping() || relay.phase() == Phase::stopped) {
      continue;
    }
    if (const std::optional<std::string> why = ends_[i].reached(now)) {
      log_.write(LogLevel::info, "the run is over: " + *why, {{"pipeline", pipelines_[i]->name()}});
      relay.request_stop(now);
    }
  }
}

void Application::find_service_manager() {
  auto made = ServiceNotify::create(
      ServiceNotifySettings::from_environment(environment_of(environ), getpid()));
  if (made) {
    notify_ = std::move(*made);
  } else {
    log_.write(LogLevel::warn, made.error().message, {{"hint", made.error().hint}});
  }
}

void Application::tell_service_manager(Now now) {
  if (!notify_ || !notify_->due(now)) {
    return;
  }
  const auto status_of = [](const auto& pipeline) {
    return pipeline->name() + ": " + pipeline->readiness().reason;
  };
  notify_->beat(now, join(pipelines_, "; ", status_of));
}

std::optional<MonoTime> Application::next_deadline(Now now) const {
  std::optional<MonoTime> due;
  for (const auto& pipeline : pipelines_) {
    due = earliest(due, pipeline->deadline(now));
  }
  for (const RunEnd& end : ends_) {
    due = earliest(due, end.deadline());
  }
  if (control_) {
    due = earliest(due, control_->deadline());
    due = earliest(due, commands_->deadline());
  }
  if (http_) {
    due = earliest(due, http_->deadline());
  }
  if (notify_) {
    due = earliest(due, notify_->deadline());
  }
  return due;
}

ExitCode Application::run() {
  const ExitCode code = turn_until_stopped();
  // The process ends without destructors, and the socket's file has to go.
  commands_.reset();
  control_.reset();
  return code;
}

ExitCode Application::turn_until_stopped() {
  Now now = clock_.now();
  bool errors_told = false;
  while (!all_stopped()) {
    loop_->wait(next_deadline(now));
    now = clock_.now();
    if (!handle_signals(now)) {
      return kExitUnconfirmed;
    }
    for (const auto& pipeline : pipelines_) {
      pipeline->turn(now);
      // One pipeline that has to stop takes the process with it: half a relay is not healthy, and
      // the supervisor sees exit codes, not pipelines.
      if (pipeline->relay().stop_error() && !errors_told) {
        errors_told = true;
        for (const auto& other : pipelines_) {
          other->relay().request_stop(now);
        }
      }
    }
    end_what_is_over(now);
    if (control_) {
      control_->drive(now);
      commands_->turn(now);
    }
    if (http_) {
      http_->drive(now);
    }
    tell_service_manager(now);
    const Now after = clock_.now();
    metrics_.observe_turn(now, after);
    if (routes_) {
      routes_->note_turn(after);
    }
    now = after;
  }
  return verdict();
}

ExitCode Application::verdict() const {
  ExitCode code = kExitOk;
  std::optional<ExitCode> failed;
  for (const auto& pipeline : pipelines_) {
    const Relay& relay = pipeline->relay();
    if (relay.stop_error() && !failed) {
      failed = exit_code_of(*relay.stop_error());
    }
    if (!relay.confirmed_all()) {
      code = kExitUnconfirmed;
    }
    log_.write(relay.confirmed_all() ? LogLevel::info : LogLevel::warn, farewell(relay),
               {{"pipeline", pipeline->name()},
                {"slot", pipeline->config().source.slot},
                {"confirmed_lsn", pipeline->at_server(relay.confirmed_lsn())},
                {"in_flight", relay.tracker().in_flight_records()},
                {dry_run_ ? "printed" : "published", relay.counters().acknowledged}});
  }
  return failed.value_or(code);
}

std::string_view Application::farewell(const Relay& relay) const {
  if (dry_run_) {
    return "dry run ended, nothing was published or confirmed";
  }
  if (relay.stop_error()) {
    return "stopped because of the error above";
  }
  if (!relay.ever_streamed()) {
    return "stopped, this process never relayed anything";
  }
  return relay.confirmed_all() ? "stopped, everything confirmed"
                               : "stopped before everything was confirmed: nothing is lost, "
                                 "duplicates are possible after the next start";
}

void Application::restore_control() {
  const Result<bool> restored = control_ != nullptr ? control_->restore() : Result<bool>(false);
  if (!restored) {
    log_.write(LogLevel::error, restored.error().message, {{"hint", restored.error().hint}});
  } else if (*restored) {
    log_.write(LogLevel::warn, "the control socket was gone and has been made again", {});
  }
}

void Application::reload() {
  restore_control();
  Result<Config> fresh = load_again(load_);
  if (!fresh) {
    log_.write(LogLevel::error,
               "SIGHUP: the configuration is refused as a whole, all stays as it was: " +
                   fresh.error().message,
               {{"hint", fresh.error().hint}});
    return;
  }
  config_.log.level = log_.level();  // A command may have changed it.
  const std::vector<SettingChange> changes = changed_settings(config_, *fresh);
  const std::string applied = paths_of(changes, true);
  const std::string waiting = paths_of(changes, false);
  // Told in the more talkative of the two levels.
  log_.set_level(std::min(log_.level(), fresh->log.level));
  log_.write(LogLevel::info, "SIGHUP: the configuration was read again",
             {{"applied", applied.empty() ? "nothing has changed" : applied}});
  if (!waiting.empty()) {
    log_.write(LogLevel::warn, "SIGHUP: settings that count only from the next start have changed",
               {{"settings", waiting}});
  }
  log_.set_level(fresh->log.level);
  config_.log.level = fresh->log.level;
  for (const PipelineConfig& wanted : fresh->pipelines) {
    for (std::size_t i = 0; i < pipelines_.size(); ++i) {
      if (pipelines_[i]->name() == wanted.name) {
        pipelines_[i]->set_limits(wanted.limits);
        config_.pipelines[i].limits = wanted.limits;
      }
    }
  }
}

}  // namespace outrider
