#include "service/embedded/service_host.h"

#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/net/curl_setup.h"
#include "postgres/client/libpq_heap.h"
#include "service/embedded/relay_status.h"
#include "service/pipeline/pipeline_check.h"

namespace outrider {
namespace {

template <typename Callback, typename Argument>
void call_service(const Callback& callback, const Argument& argument) {
  try {
    callback(argument);
  } catch (...) {
    return;  // A callback that fails must not stop the events.
  }
}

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
  const auto listener = [log = options.log](LogLevel level, std::string_view message,
                                            std::span<const LogField> fields,
                                            std::string_view line) {
    RelayLogEntry entry{public_level(level), message, {}, line};
    for (const LogField& field : fields) {
      if (!field.text.empty()) entry.fields.emplace_back(field.name, field.text);
    }
    call_service(log, entry);
  };
  return std::make_unique<Log>(config, listener);
}

Result<LoadRequest> load_request_of(const EmbeddedOptions& options) {
  if (options.config_file.empty() == options.config_text.empty()) {
    return fail(ErrorKind::configuration, "EmbeddedOptions needs either config_file or config_text",
                "give the path of the relay's configuration or its YAML, but not both");
  }
  LoadRequest request{
      .path = {}, .environment = {}, .sets = options.overrides, .is_for_service = true};
  if (options.config_file.empty()) {
    request.text = options.config_text;
    return request;
  }
  // The file is read again later, when the service may have changed its working directory.
  std::error_code failure;
  const std::filesystem::path file = std::filesystem::absolute(options.config_file, failure);
  request.path = failure ? options.config_file : file.string();
  return request;
}

/// A mistake should fail the deployment. A secret that is missing may yet appear.
Result<> check_pipelines(const Config& config) {
  for (const PipelineConfig& pipeline : config.pipelines) {
    PipelineCheck check = check_pipeline(pipeline);
    if (!check.problems.empty()) return fail(of_pipeline(pipeline.name, check.problems.front()));
  }
  return {};
}

}  // namespace

RelayEnd end_by(const Error& error) { return {exit_code_of(error), describe(error)}; }

Result<std::unique_ptr<ServiceHost>> ServiceHost::create(const EmbeddedOptions& options,
                                                         const std::shared_ptr<RelayLink>& link,
                                                         HandlerQueue& queue) {
  leave_allocator_alone();
  // An older libcurl must start while the service's thread still waits in the constructor.
  OUTRIDER_TRY(start_curl());
  OUTRIDER_TRY(link->doorbell().check());
  RunRequest request;
  OUTRIDER_TRY(request.load, load_request_of(options));
  if (request.load.text) link->set_config_text(*request.load.text);
  request.renew = [load = request.load, link] {
    RenewedLoad renewed{load};
    renewed.load.text = link->config_text();
    return renewed;
  };
  request.handler_queue = &queue;
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request.load));
  OUTRIDER_TRY(check_pipelines(loaded.config));

  std::unique_ptr<ServiceHost> host(new ServiceHost(*link));
  host->on_failure_ = options.on_failure;
  host->log_ = make_log(loaded.config.log, options);
  OUTRIDER_TRY(host->loop_, EventLoop::create_without_signals());
  host->doorbell_ = host->loop_->watch(link->doorbell().fd(), true, false);
  OUTRIDER_TRY(host->application_, Application::create(loaded.config, request, *host->loop_,
                                                       *host->log_, host->clock_));
  return host;
}

RelayEnd ServiceHost::run() { return explain(application_->run(*this)); }

bool ServiceHost::before_turn(Now now) {
  if (!doorbell_->readable()) return true;
  doorbell_->clear();
  link_.doorbell().clear();
  if (link_.wants_stop() && !std::exchange(is_stopping_, true)) {
    log_->write(LogLevel::info,
                "stopping: reading to the end of the transaction, waiting for acknowledgements");
    application_->stop(now);
  }
  for (const std::weak_ptr<RelayLink::Call>& each : link_.take_calls()) {
    const std::shared_ptr<RelayLink::Call> call = each.lock();
    if (!call) continue;
    const bool is_command = call->question.kind == RelayLink::Question::Kind::command;
    asked_.push_back({call, is_command ? application_->submit(call->question.command) : nullptr});
  }
  // Letting go of an answer tells the command that its client has gone.
  asked_.remove_if([](const Asked& asked) { return asked.call.expired(); });
  return true;
}

void ServiceHost::after_turn(Now now) {
  asked_.remove_if([this, now](Asked& asked) { return answer(asked, now); });
  if (on_failure_ && !is_stopping_) tell_failures(now);
}

bool ServiceHost::answer(Asked& asked, Now now) {
  const std::shared_ptr<RelayLink::Call> call = asked.call.lock();
  if (!call) return true;
  if (!asked.answer) {
    const bool wants_status = call->question.kind == RelayLink::Question::Kind::status;
    link_.answer(
        *call,
        {{wants_status ? application_->status_json(now) : application_->metrics_text()}, true});
    return true;
  }
  const std::vector<std::string>& lines = asked.answer->lines;
  if (asked.answer->finished) {
    link_.answer(*call, {lines, true});
  } else if (std::exchange(asked.lines, lines.size()) != lines.size()) {
    link_.answer(*call, {{lines.back()}, false});
  }
  return asked.answer->finished;
}

void ServiceHost::tell_failures(Now now) {
  for (const PipelineSet::Member& member : application_->pipelines().members()) {
    const SupervisedPipeline& pipeline = member.pipeline;
    if (!pipeline.awaits_fix() || !pipeline.current().released()) continue;
    const Failure failure{pipeline.error()->headline(), pipeline.failing_since()};
    if (std::exchange(told_[pipeline.name()], failure) == failure) continue;
    for (const PipelineStatus& each : relay_status_of(application_->status_json(now)).pipelines) {
      if (each.name == pipeline.name()) call_service(on_failure_, each);
    }
  }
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
