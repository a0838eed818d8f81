// Application: the relay of one configuration. Builds the pipelines, turns the loop, ends with a
// code. The daemon and the embedded relay both run it, each as its Host.
//
// Reads top-down as the block diagram of docs/internals/architecture.md. A turn's order is fixed:
// the host's requests, then each pipeline (Kafka's reports free space, then changes are pulled,
// then status), then a reload, then the control socket, then HTTP. Thread: it is the loop thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/exit_code.h"
#include "base/loop/event_loop.h"
#include "config/config.h"
#include "config/load.h"
#include "service/admin/control_commands.h"
#include "service/admin/http_routes.h"
#include "service/control/control_server.h"
#include "service/daemon/config_file.h"
#include "service/daemon/pipeline_set.h"
#include "service/daemon/reloader.h"
#include "service/daemon/run_end.h"
#include "service/metrics/pipeline_metrics.h"
#include "service/observe/http_endpoint.h"
#include "service/observe/log.h"
#include "service/observe/metrics.h"

namespace outrider {

struct RunRequest {
  bool dry_run = false;
  RunUntil until;
  LoadRequest load;                       ///< Where the configuration came from, to read it again.
  RenewLoad renew;                        ///< For `outrider reload`, which is refused without it.
  HandlerQueue* handler_queue = nullptr;  ///< Null unless the relay runs inside a service.
};

/// What the process around an Application does in each turn of the loop.
class Host {
 public:
  virtual ~Host() = default;

  /// Passes on the requests to stop or reload. Returns false to end at once, without a drain.
  virtual bool before_turn(Now now) = 0;
  virtual void after_turn(Now now) = 0;
  virtual std::optional<MonoTime> deadline() const = 0;
};

class Application {
 public:
  /// The loop, the log and the clock must outlive the application.
  static Result<std::unique_ptr<Application>> create(const Config& config,
                                                     const RunRequest& request, EventLoop& loop,
                                                     Log& log, const Clock& clock);
  ~Application();

  /// Until every pipeline has stopped, or the host ends it.
  ExitCode run(Host& host);
  /// Begins to drain all pipelines.
  void stop(Now now) { pipelines_.stop_all(now); }
  /// Reads the configuration again, and restores a control socket that is gone.
  void reload();

  const PipelineSet& pipelines() const { return pipelines_; }
  /// Says in one line what each pipeline is doing.
  std::string summary() const;
  std::string metrics_text() { return registry_.text(); }
  // These two are for the host's turns, and not for a dry run.
  std::string status_json(Now now) const { return commands_->status_json(now); }
  std::shared_ptr<const ControlAnswer> submit(ControlRequest request) {
    return control_->submit(std::move(request));
  }

 private:
  Application(const Config& config, const RunRequest& request, EventLoop& loop, Log& log,
              const Clock& clock);

  /// Returns the socket's path, or nothing after a warning: the relay starts either way.
  std::string open_automatic_control(const LoadRequest& load);
  Result<> open_control(const CommandAccess& access);
  ExitCode turn_until_stopped(Host& host);
  void restore_control();
  std::optional<MonoTime> next_deadline(Now now) const;
  ExitCode verdict() const;
  void leave_exit_note() const;
  std::string_view farewell(const Relay& relay) const;

  Log& log_;
  const Clock& clock_;
  ConfigFile file_;
  MetricsRegistry registry_;
  PipelineMetrics metrics_;
  EventLoop& loop_;
  std::unique_ptr<HttpEndpoint> http_;
  std::unique_ptr<HttpRoutes> routes_;
  PipelineSet pipelines_;
  Reloader reloader_;
  std::string control_socket_;
  std::unique_ptr<ControlServer> control_;
  std::unique_ptr<ControlCommands> commands_;
  const bool dry_run_;
};

}  // namespace outrider
