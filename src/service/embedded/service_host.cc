#include "service/embedded/service_host.h"

#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/net/curl_setup.h"
#include "postgres/client/libpq_heap.h"

namespace outrider {
namespace {

RelayLogLevel public_level(LogLevel level) {
  switch (level) {
    case LogLevel::debug:
      return RelayLogLevel::debug;
    case LogLevel::info:
      return RelayLogLevel::info;
    case LogLevel::warn:
      return RelayLogLevel::warn;
    case LogLevel::error:
      break;
  }
  return RelayLogLevel::error;
}

std::unique_ptr<Log> make_log(const LogConfig& config, const EmbeddedOptions& options) {
  if (!options.log) return std::make_unique<Log>(config);
  return std::make_unique<Log>(config, [log = options.log](LogLevel level, std::string_view line) {
    try {
      log(public_level(level), line);
    } catch (...) {
      return;  // A logger that fails costs its line, and must not stop the events.
    }
  });
}

Result<LoadRequest> load_request_of(const EmbeddedOptions& options) {
  // The file is read again later, when the service may have changed its working directory.
  std::error_code failure;
  const std::filesystem::path file = std::filesystem::absolute(options.config_file, failure);
  if (failure || options.config_file.empty()) {
    return fail(ErrorKind::configuration, "EmbeddedOptions::config_file names no file",
                "give it the path of the relay's configuration");
  }
  return LoadRequest{
      .path = file.string(), .environment = {}, .sets = options.overrides, .is_for_service = true};
}

}  // namespace

RelayEnd end_by(const Error& error) { return {exit_code_of(error), describe(error)}; }

Result<std::unique_ptr<ServiceHost>> ServiceHost::create(const EmbeddedOptions& options,
                                                         RelayLink& link, HandlerQueue& queue) {
  leave_allocator_alone();
  // An older libcurl must start while the service's thread still waits in the constructor.
  OUTRIDER_TRY(start_curl());
  OUTRIDER_TRY(link.doorbell().check());
  RunRequest request;
  OUTRIDER_TRY(request.load, load_request_of(options));
  request.renew = [load = request.load] { return RenewedLoad{load}; };
  request.handler_queue = &queue;
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request.load));

  std::unique_ptr<ServiceHost> host(new ServiceHost(link));
  host->log_ = make_log(loaded.config.log, options);
  OUTRIDER_TRY(host->loop_, EventLoop::create_without_signals());
  host->doorbell_ = host->loop_->watch(link.doorbell().fd(), true, false);
  OUTRIDER_TRY(host->application_, Application::create(loaded.config, request, *host->loop_,
                                                       *host->log_, host->clock_));
  return host;
}

RelayEnd ServiceHost::run() { return explain(application_->run(*this)); }

bool ServiceHost::before_turn(Now now) {
  has_rung_ = doorbell_->readable();
  if (!has_rung_) return true;
  doorbell_->clear();
  link_.doorbell().clear();
  if (link_.wants_stop() && !std::exchange(is_stopping_, true)) {
    log_->write(LogLevel::info,
                "stopping: reading to the end of the transaction, waiting for acknowledgements");
    application_->stop(now);
  }
  return true;
}

void ServiceHost::after_turn(Now /*now*/) {
  const auto question = has_rung_ ? link_.open_question() : std::nullopt;
  if (!question) return;
  link_.answer(*question, {status(), question->with_metrics ? application_->metrics_text() : ""});
}

RelayStatus ServiceHost::status() const {
  RelayStatus status{true, false, application_->summary()};
  for (const PipelineSet::Member& member : application_->pipelines().members()) {
    status.ready = status.ready && member.pipeline.readiness().ready;
    status.active = status.active || std::string_view(member.pipeline.current().role()) == "active";
  }
  return status;
}

RelayEnd ServiceHost::explain(ExitCode code) const {
  for (const PipelineSet::Member& member : application_->pipelines().members()) {
    if (const std::optional<Error>& error = member.pipeline.error()) {
      return {code, describe(of_pipeline(member.pipeline.name(), *error))};
    }
  }
  if (code == kExitOk) return {code, "stopped, everything confirmed"};
  return {code,
          "stopped before everything was confirmed: nothing is lost, duplicates are possible after "
          "the next start"};
}

}  // namespace outrider
