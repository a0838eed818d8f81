// Application: the process of `outrider run`. Builds the pipelines, turns the loop, ends with a
// code.
//
// Reads top-down as the block diagram of docs/ARCHITECTURE.md. A turn's order is fixed: signals,
// then each pipeline (Kafka's reports free space, then changes are pulled, then status), then the
// control socket, then HTTP.
// Thread: it is the loop thread. A second SIGTERM or SIGINT ends at once; SIGHUP reads the
// configuration again.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "admin/control_commands.h"
#include "admin/control_status.h"
#include "admin/http_routes.h"
#include "daemon/run_end.h"
#include "metrics/pipeline_metrics.h"
#include "outrider/base/exit_code.h"
#include "outrider/config/config.h"
#include "outrider/config/load.h"
#include "outrider/control/control_server.h"
#include "outrider/loop/event_loop.h"
#include "outrider/observe/http_endpoint.h"
#include "outrider/observe/log.h"
#include "outrider/observe/metrics.h"
#include "outrider/observe/service_notify.h"
#include "pipeline/supervised_pipeline.h"

namespace outrider {

struct RunRequest {
  bool dry_run = false;
  RunUntil until;
  LoadRequest load;  ///< Where the configuration came from, to read it again.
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

 private:
  /// One configured pipeline, and what the process keeps beside it.
  struct Member {
    Member(std::unique_ptr<Pipeline> first, OnPipelineFailure policy,
           PipelineTarget::ConfigLoader load)
        : pipeline(std::move(first), policy), target(pipeline, std::move(load)) {}

    SupervisedPipeline pipeline;
    PipelineTarget target;
    std::optional<RunEnd> end;  ///< Of the current pipeline.
  };

  Application(Log& log, const Clock& clock, std::size_t pipelines)
      : log_(log), clock_(clock), metrics_(registry_, clock, pipelines) {}

  Result<> add_pipeline(const PipelineConfig& config);
  Result<PipelineConfig> load_pipeline(const std::string& name);
  void stop_all(Now now);
  void close_pipelines();
  void release(Member& member, Now now);
  void restart(Member& member, Now now);
  Result<> open_control(const std::string& path);
  ExitCode turn_until_stopped();
  void find_service_manager();
  void tell_service_manager(Now now);
  bool all_stopped() const;
  bool handle_signals(Now now);
  void end_what_is_over(Now now);
  void reload();
  void restore_control();
  std::optional<MonoTime> next_deadline(Now now) const;
  ExitCode verdict() const;
  std::string_view farewell(const Relay& relay) const;

  Log& log_;
  const Clock& clock_;
  LoadRequest load_;
  RunUntil until_;
  Config config_;  ///< In force, also where a reload has changed it.
  MetricsRegistry registry_;
  PipelineMetrics metrics_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<HttpEndpoint> http_;
  std::unique_ptr<HttpRoutes> routes_;
  std::deque<Member> members_;  ///< In the order of config_.pipelines.
  std::unique_ptr<ControlServer> control_;
  std::unique_ptr<ControlCommands> commands_;
  std::unique_ptr<ServiceNotify> notify_;  ///< Null where no service manager wants to know.
  std::uint32_t stop_signals_ = 0;
  bool stopping_ = false;
  bool dry_run_ = false;
};

}  // namespace outrider
