#include "daemon/application.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>

#include <sys/resource.h>
#include <unistd.h>

#include "outrider/base/text.h"
#include "outrider/base/version.h"
#include "outrider/config/changes.h"
#include "outrider/config/load.h"
#include "pipeline/pipeline_check.h"

namespace outrider {
namespace {

/// A Kafka client that closes has a last small write to make; with no broker it is not waited for.
constexpr std::chrono::milliseconds kCloseTimeout{600};

/// Each pipeline takes descriptors for each broker, and shells and container runtimes start with a
/// soft limit of 1,024. Best effort.
void raise_open_files_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
  }
}

CommandAccess command_access(const Config& config, const LoadRequest& load) {
  CommandAccess access{config.control.socket, {}};
  if (load.path) {
    std::error_code failed;
    const std::filesystem::path path = std::filesystem::absolute(*load.path, failed);
    access.config_args = {load.translate ? "--debezium" : "-c",
                          failed ? *load.path : path.string()};
  }
  return access;
}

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

Result<Config> read_again(LoadRequest request) {
  request.may_wait = false;
  OUTRIDER_TRY(LoadedConfig loaded, load_config(request));
  return std::move(loaded.config);
}

Result<> first_problem(const PipelineConfig& pipeline) {
  PipelineCheck check = check_pipeline(pipeline);
  if (check.problems.empty()) {
    return {};
  }
  Error& first = check.problems.front();
  first.message = "pipeline \"" + pipeline.name + "\": " + first.message;
  return fail(std::move(first));
}

Result<Config> load_again(const LoadRequest& request) {
  OUTRIDER_TRY(Config config, read_again(request));
  for (const PipelineConfig& pipeline : config.pipelines) {
    OUTRIDER_TRY(first_problem(pipeline));
  }
  return config;
}

Result<> check_until(const PipelineConfig& pipeline, const RunUntil& until) {
  if (polls(pipeline) && (until.bound.lsn || until.bound.time)) {
    return fail(ErrorKind::configuration,
                "pipeline \"" + pipeline.name +
                    "\" polls its table, which does not tell when a row was committed",
                "use --until-idle in place of --until-lsn and --until-time");
  }
  return {};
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
  raise_open_files_limit();
  std::unique_ptr<Application> app(new Application(log, clock, config.pipelines.size()));
  app->dry_run_ = request.dry_run;
  app->load_ = request.load;
  app->until_ = request.until;
  app->config_ = config;
  OUTRIDER_TRY(app->loop_, EventLoop::create());
  // HTTP first: /readyz gives its reason before the first connection is made.
  // A dry run has no port: it is run by hand, often beside the relay that has it.
  if (!config.http.listen.empty() && !request.dry_run) {
    OUTRIDER_TRY(app->http_, HttpEndpoint::create(*app->loop_, config.http.listen));
    OUTRIDER_TRY(http_token(config.http));
    app->routes_ = std::make_unique<HttpRoutes>(
        *app->http_, config.http, log, clock, app->registry_, command_access(config, request.load));
  }
  for (const PipelineConfig& pipeline : config.pipelines) {
    OUTRIDER_TRY(app->add_pipeline(pipeline));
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

Result<> Application::add_pipeline(const PipelineConfig& config) {
  OUTRIDER_TRY(check_until(config, until_));
  const OnPipelineFailure policy = config_.on_pipeline_failure;
  const PipelineStart start{.defer_sink_error = policy == OnPipelineFailure::isolate};
  OUTRIDER_TRY(auto first,
               Pipeline::create(*loop_, log_, clock_, config, dry_run_ ? stdout : nullptr, start));
  Member& member = members_.emplace_back(
      std::move(first), policy, [this](const std::string& name) { return load_pipeline(name); });
  member.end.emplace(member.pipeline.current(), until_);
  metrics_.add(member.pipeline);
  if (routes_) {
    routes_->add(member.pipeline, member.target);
  }
  return {};
}

/// What mends a failure is often a setting, so a restart on command reads the file again.
Result<PipelineConfig> Application::load_pipeline(const std::string& name) {
  OUTRIDER_TRY(Config fresh, read_again(load_));
  const auto found = std::ranges::find(fresh.pipelines, name, &PipelineConfig::name);
  if (found == fresh.pipelines.end()) {
    return fail(ErrorKind::configuration,
                "the configuration no longer has a pipeline named \"" + name + "\"",
                "put it back, or restart the process to drop it");
  }
  OUTRIDER_TRY(first_problem(*found));
  OUTRIDER_TRY(check_until(*found, until_));
  *std::ranges::find(config_.pipelines, name, &PipelineConfig::name) = *found;
  return std::move(*found);
}

Result<> Application::open_control(const std::string& path) {
  OUTRIDER_TRY(control_, ControlServer::create(*loop_, path));
  std::vector<ControlTarget*> targets;
  for (Member& member : members_) {
    targets.push_back(&member.target);
  }
  commands_ = std::make_unique<ControlCommands>(*control_, log_, std::move(targets),
                                                command_access(config_, load_));
  return {};
}

bool Application::all_stopped() const {
  return std::all_of(members_.begin(), members_.end(),
                     [](const Member& member) { return member.pipeline.ended(); });
}

void Application::stop_all(Now now) {
  stopping_ = true;
  for (Member& member : members_) {
    member.pipeline.request_stop(now);
  }
}

/// A pipeline has stopped and the process goes on.
void Application::release(Member& member, Now now) {
  if (commands_) {
    commands_->end_jobs_of(member.target);
  }
  metrics_.save_counters(member.pipeline);
  member.pipeline.release(now);
  if (member.pipeline.failed() && !stopping_) {
    const std::string& name = member.pipeline.name();
    log_.write(LogLevel::error, "pipeline failed, the others go on",
               {{"pipeline", name},
                {"error", member.pipeline.error()->message},
                {"hint", control_ ? "remove the cause, then: outrider restart --pipeline " + name
                                  : "remove the cause and restart the process; with "
                                    "control.socket set, one pipeline can be restarted"}});
  }
}

void Application::restart(Member& member, Now now) {
  if (const Result<> restarted = member.pipeline.restart(now); !restarted) {
    log_.write(LogLevel::error, "pipeline cannot be restarted",
               {{"pipeline", member.pipeline.name()},
                {"error", restarted.error().message},
                {"hint", restarted.error().hint}});
    return;
  }
  metrics_.continue_counters(member.pipeline);
  member.end.emplace(member.pipeline.current(), until_);
  log_.write(LogLevel::info, "pipeline restarted",
             {{"pipeline", member.pipeline.name()}, {"restarts", member.pipeline.restarts()}});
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
  stop_all(now);
  if (notify_) {
    notify_->stopping(now);
  }
  return true;
}

/// Each pipeline for itself; the process ends with the last one.
void Application::end_what_is_over(Now now) {
  for (Member& member : members_) {
    const Relay& relay = member.pipeline.current().relay();
    if (relay.stopping() || relay.phase() == Phase::stopped) {
      continue;
    }
    if (const std::optional<std::string> why = member.end->reached(now)) {
      log_.write(LogLevel::info, "the run is over: " + *why,
                 {{"pipeline", member.pipeline.name()}});
      member.pipeline.request_stop(now);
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
  const auto status_of = [](const Member& member) {
    return member.pipeline.name() + ": " + member.pipeline.readiness().reason;
  };
  notify_->beat(now, join(members_, "; ", status_of));
}

std::optional<MonoTime> Application::next_deadline(Now now) const {
  std::optional<MonoTime> due;
  for (const Member& member : members_) {
    due = earliest(due, member.pipeline.deadline(now));
    // A run that is stopping is no longer asked, and its deadline would stay in the past.
    if (!member.pipeline.current().relay().stopping()) {
      due = earliest(due, member.end->deadline());
    }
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
  if (all_stopped()) {
    close_pipelines();
  }
  return code;
}

/// All at once, so that their waits overlap.
void Application::close_pipelines() {
  const MonoTime end = clock_.now().mono + kCloseTimeout;
  for (Member& member : members_) {
    if (member.pipeline.release_due()) {
      member.pipeline.release(clock_.now());
    }
  }
  for (Member& member : members_) {
    member.pipeline.current().wait_closed(end);
  }
}

ExitCode Application::turn_until_stopped() {
  Now now = clock_.now();
  while (!all_stopped()) {
    loop_->wait(next_deadline(now));
    now = clock_.now();
    if (!handle_signals(now)) {
      return kExitUnconfirmed;
    }
    for (Member& member : members_) {
      if (member.pipeline.release_due()) {
        release(member, now);
      } else if (member.pipeline.restart_due(now)) {
        restart(member, now);
      }
      member.pipeline.current().turn(now);
      if (member.pipeline.failed() && !stopping_ &&
          config_.on_pipeline_failure == OnPipelineFailure::exit) {
        stop_all(now);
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
  for (const Member& member : members_) {
    const Pipeline* const pipeline = &member.pipeline.current();
    const Relay& relay = pipeline->relay();
    const bool missed_restart = relay.stop_error() && relay.stop_error()->restarts;
    if (relay.stop_error() && !missed_restart && !failed) {
      failed = exit_code_of(*relay.stop_error());
    }
    if (!relay.confirmed_all() || missed_restart) {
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
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (members_[i].pipeline.name() == wanted.name) {
        members_[i].pipeline.current().set_limits(wanted.limits);
        config_.pipelines[i].limits = wanted.limits;
      }
    }
  }
}

}  // namespace outrider
