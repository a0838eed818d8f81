// Application: the process of `outrider run`. Builds the pipelines, turns the loop, ends with a
// code.
//
// Reads top-down as the block diagram of docs/internals/architecture.md. A turn's order is fixed:
// signals, then each pipeline (Kafka's reports free space, then changes are pulled, then status),
// then a reload, then the control socket, then HTTP. Thread: it is the loop thread. A second
// SIGTERM or SIGINT ends at once; SIGHUP reads the configuration again.
#pragma once

#include <memory>
#include <optional>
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
#include "service/observe/service_notify.h"

namespace outrider {

struct RunRequest {
  bool dry_run = false;
  RunUntil until;
  LoadRequest load;  ///< Where the configuration came from, to read it again.
  RenewLoad renew;   ///< For `outrider reload`, which is refused without it.
};

class Application {
 public:
  static Result<std::unique_ptr<Application>> create(const Config& config,
                                                     const RunRequest& request, Log& log,
                                                     const Clock& clock);
  ~Application();

  /// Until every pipeline has stopped or a second signal comes.
  ExitCode run();
  /// Somebody asked it to stop: what it was to reach may not be reached.
  bool interrupted() const { return stop_signals_ > 0; }
  const PipelineSet& pipelines() const { return pipelines_; }

 private:
  Application(const Config& config, const RunRequest& request, Log& log, const Clock& clock,
              std::unique_ptr<EventLoop> loop);

  /// Returns the socket's path, or nothing after a warning: the relay starts either way.
  std::string open_automatic_control(const LoadRequest& load);
  Result<> open_control(const CommandAccess& access);
  ExitCode turn_until_stopped();
  void find_service_manager();
  void tell_service_manager(Now now);
  bool handle_signals(Now now);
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
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<HttpEndpoint> http_;
  std::unique_ptr<HttpRoutes> routes_;
  PipelineSet pipelines_;
  Reloader reloader_;
  std::string control_socket_;
  std::unique_ptr<ControlServer> control_;
  std::unique_ptr<ControlCommands> commands_;
  std::unique_ptr<ServiceNotify> notify_;  ///< Null where no service manager wants to know.
  std::uint32_t stop_signals_ = 0;
  const bool dry_run_;
};

}  // namespace outrider
