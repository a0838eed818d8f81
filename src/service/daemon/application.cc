#include "service/daemon/application.h"

#include <algorithm>
#include <array>
#include <climits>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

#include "base/text.h"
#include "base/version.h"
#include "config/load.h"
#include "postgres/client/login_warnings.h"
#include "service/admin/status_fault.h"
#include "service/control/automatic_socket.h"
#include "service/daemon/exit_note.h"
#include "service/pipeline/polled_overlap.h"
#include "service/pipeline/table_list_check.h"

namespace outrider {
namespace {

/// It has no overrides, since the advice is logged and served over HTTP.
GivenFlags file_flags(const LoadRequest& load) {
  GivenFlags given;
  if (!load.path) return given;
  std::error_code failed;
  const std::filesystem::path path = std::filesystem::absolute(*load.path, failed);
  given.path = failed ? *load.path : path.string();
  given.is_connector = static_cast<bool>(load.translate);
  return given;
}

CommandAccess command_access(const Config& config, const LoadRequest& load) {
  CommandAccess access{config.control.socket, {}};
  if (const GivenFlags given = file_flags(load); load.path) {
    access.config_args = {given.is_connector ? "--debezium" : "-c", given.path};
  }
  return access;
}

/// What a standby tells an operator who has to find this process.
std::string own_address(const HttpConfig& http) {
  std::array<char, HOST_NAME_MAX + 1> name{};
  const std::string host = gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "unknown";
  const std::string process = "process " + std::to_string(getpid()) + " on " + host;
  const std::size_t colon = http.listen.rfind(':');
  if (colon == std::string::npos) return process;
  const std::string bound = http.listen.substr(0, colon);
  const bool is_any = bound.empty() || bound == "0.0.0.0" || bound == "[::]";
  return "http://" + (is_any ? host : bound) + http.listen.substr(colon) + " (" + process + ")";
}

std::string guarantees_of(const Config& config) {
  std::vector<std::string> guarantees;
  for (const PipelineConfig& pipeline : config.pipelines) {
    const std::string one =
        pipeline.delivery.guarantee == Delivery::exactly_once ? "exactly once" : "at least once";
    if (std::ranges::count(guarantees, one) == 0) guarantees.push_back(one);
  }
  return join(guarantees, ", ");
}

}  // namespace

Application::Application(const Config& config, const RunRequest& request, EventLoop& loop, Log& log,
                         const Clock& clock)
    : log_(log),
      clock_(clock),
      file_(request.load, request.renew, config, clock.now().mono),
      metrics_(registry_, clock),
      loop_(loop),
      pipelines_(loop_, log, clock, metrics_,
                 {config.on_pipeline_failure, request.dry_run, request.until,
                  [this](const std::string& name) { return file_.read_pipeline(name); },
                  own_address(config.http), request.handler_queue, file_flags(request.load)}),
      reloader_(file_, pipelines_, log, config),
      dry_run_(request.dry_run) {}

Result<std::unique_ptr<Application>> Application::create(const Config& config,
                                                         const RunRequest& request, EventLoop& loop,
                                                         Log& log, const Clock& clock) {
  OUTRIDER_TRY(check_polled_tables_apart(config));
  OUTRIDER_TRY(check_some_pipeline_has_events(config));
  std::unique_ptr<Application> app(new Application(config, request, loop, log, clock));
  CommandAccess access = command_access(config, request.load);
  if (access.control_socket == kAutomaticSocket && !request.dry_run) {
    access.control_socket = app->open_automatic_control(request.load);
  }
  // HTTP first: /readyz gives its reason before the first connection is made.
  // A dry run has no port: it is run by hand, often beside the relay that has it.
  if (!config.http.listen.empty() && !request.dry_run) {
    OUTRIDER_TRY(app->http_, HttpEndpoint::create(loop, config.http.listen));
    OUTRIDER_TRY(http_admin_token(config.http));
    app->routes_ = std::make_unique<HttpRoutes>(*app->http_, config.http, log, clock,
                                                app->registry_, access, &app->reloader_);
    app->pipelines_.show_in(*app->routes_);
  }
  OUTRIDER_TRY(app->pipelines_.export_spans(config.spans));
  for (const PipelineConfig& pipeline : config.pipelines) {
    OUTRIDER_TRY(app->pipelines_.add(pipeline, false));
  }
  if (!request.dry_run) {
    OUTRIDER_TRY(app->open_control(access));
  }
  log.write(
      LogLevel::info, "outrider starts",
      {{"version", kVersion},
       {"pipelines", config.pipelines.size()},
       {"http_port", app->http_ ? std::to_string(app->http_->port()) : "off"},
       {"control_socket", app->control_socket_.empty() ? "off" : access.control_socket},
       {"delivery", request.dry_run ? "dry run, nothing is confirmed" : guarantees_of(config)}});
  return app;
}

Application::~Application() = default;

std::string Application::open_automatic_control(const LoadRequest& load) {
  auto opened = open_automatic_socket(loop_, config_file_of(load).value_or(""));
  if (!opened) {
    log_.write(LogLevel::warn,
               "events are relayed, but commands such as outrider status cannot reach this relay",
               {{"reason", opened.error().message}, {"hint", opened.error().hint}});
    return {};
  }
  control_ = std::move(opened->server);
  return opened->path;
}

Result<> Application::open_control(const CommandAccess& access) {
  control_socket_ = access.control_socket;
  if (control_socket_.empty()) {
    control_ = std::make_unique<ControlServer>(loop_);
  } else {
    if (!control_) {
      OUTRIDER_TRY(control_, ControlServer::create(loop_, control_socket_));
    }
    remove_exit_note(control_socket_);
  }
  if (routes_) routes_->take_commands(*control_);
  commands_ = std::make_unique<ControlCommands>(*control_, log_, std::vector<ControlTarget*>{},
                                                access, &reloader_);
  pipelines_.take_commands(commands_.get(), !control_socket_.empty());
  return {};
}

void Application::reload() {
  restore_control();
  reloader_.on_sighup();
}

std::string Application::summary() const {
  return join(pipelines_.members(), "; ", [](const PipelineSet::Member& member) {
    return member.pipeline.name() + ": " + member.pipeline.readiness().reason;
  });
}

std::optional<MonoTime> Application::next_deadline(Now now) const {
  std::optional<MonoTime> due = earliest(pipelines_.deadline(now), reloader_.deadline(now));
  if (control_) {
    due = earliest(due, control_->deadline());
    due = earliest(due, commands_->deadline());
  }
  if (http_) {
    due = earliest(due, http_->deadline());
  }
  return due;
}

ExitCode Application::run(Host& host) {
  const LoginWarnings logged([this](const LoginWarning& warning) {
    log_.write_limited(LogLevel::warn, warning.headline(), clock_.now(), std::chrono::hours(1),
                       warning.message(), {{"hint", warning.hint()}});
  });
  const ExitCode code = turn_until_stopped(host);
  if (!control_socket_.empty()) {
    control_->drive(clock_.now());  // Sends the answers of the last turn.
    leave_exit_note();
  }
  // The daemon ends without destructors, and the socket's file has to go.
  pipelines_.take_commands(nullptr, false);
  commands_.reset();
  control_.reset();
  if (pipelines_.over()) {
    pipelines_.close(code);
  }
  return code;
}

ExitCode Application::turn_until_stopped(Host& host) {
  Now now = clock_.now();
  while (!pipelines_.over() || reloader_.busy()) {
    loop_.wait(earliest(next_deadline(now), host.deadline()));
    now = clock_.now();
    if (!host.before_turn(now)) {
      return kExitUnconfirmed;
    }
    pipelines_.turn(now);
    reloader_.turn(now);
    if (control_) {
      control_->drive(now);
      commands_->turn(now);
    }
    if (http_) {
      http_->drive(now);
    }
    host.after_turn(now);
    const Now after = clock_.now();
    metrics_.observe_turn(now, after);
    pipelines_.note_turn(after);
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
  for (const PipelineSet::Member& member : pipelines_.members()) {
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
                {dry_run_ ? "printed" : "published", pipeline->published_events()}});
  }
  return failed.value_or(code);
}

void Application::leave_exit_note() const {
  JsonWriter json;
  json.open_object().name("pipelines").open_array();
  bool failed = false;
  for (const PipelineSet::Member& member : pipelines_.members()) {
    if (!member.pipeline.failed()) continue;
    failed = true;
    json.open_object().name("name").text(member.pipeline.name());
    append_fault(json, member.pipeline, clock_.now(), /*exiting=*/true);
    json.close_object();
  }
  if (failed) write_exit_note(control_socket_, json.close_array().close_object().json());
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

}  // namespace outrider
