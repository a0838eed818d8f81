// PipelineSet owns the pipelines of the process, and adds, restarts and removes them.
//
// It keeps the metrics, HTTP routes and control commands in sync with the pipelines. A reference to
// a member is valid until that member is removed. Thread: loop; only close() blocks. The loop, log,
// clock, metrics, routes and commands must stay alive while the set uses them.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/exit_code.h"
#include "core/relay/recent_events.h"
#include "service/admin/control_commands.h"
#include "service/admin/control_status.h"
#include "service/admin/http_routes.h"
#include "service/daemon/run_end.h"
#include "service/metrics/pipeline_metrics.h"
#include "service/pipeline/advised_commands.h"
#include "service/pipeline/supervised_pipeline.h"
#include "service/spans/span_exporter.h"

namespace outrider {

class PipelineSet {
 public:
  struct Member {
    Member(PipelineConfig settings, std::unique_ptr<Pipeline> first, OnPipelineFailure policy,
           bool is_in_service, PipelineTarget::ConfigLoader load)
        : config(std::move(settings)),
          pipeline(std::move(first), policy, is_in_service),
          target(pipeline, std::move(load)) {}

    /// The settings as loaded from the file. The running Pipeline has a copy, which it may modify.
    PipelineConfig config;
    SupervisedPipeline pipeline;
    PipelineTarget target;
    std::optional<RunEnd> end;  ///< Tracks the pipeline's --until-* stop condition.
    /// True while a reload has yet to report this pipeline's outcome. Meanwhile a failure of the
    /// pipeline does not stop the process.
    bool in_reload = false;
  };

  struct Options {
    OnPipelineFailure policy = OnPipelineFailure::exit;
    bool dry_run = false;
    RunUntil until;
    PipelineTarget::ConfigLoader load;  ///< Rereads a pipeline's settings for `outrider restart`.
    std::string address;                ///< How operators reach this process.
    HandlerQueue* handler_queue = nullptr;  ///< Null unless the relay runs inside a service.
    GivenFlags given = {};                  ///< Leads an advised command to this relay.
  };

  PipelineSet(EventLoop& loop, Log& log, const Clock& clock, PipelineMetrics& metrics,
              Options options)
      : loop_(loop), log_(log), clock_(clock), metrics_(metrics), options_(std::move(options)) {}

  /// Exposes the pipelines and their recent events over HTTP. Call it before the first add().
  void show_in(HttpRoutes& routes) {
    routes_ = &routes;
    routes.show_events(events_);
  }
  /// Has the pipelines export spans, if the settings ask for that. Call it before the first add().
  Result<> export_spans(const SpansConfig& config);
  /// Registers the pipelines with the control socket's `commands`. Null detaches them.
  void take_commands(ControlCommands* commands, bool has_socket);

  /// Checks that a pipeline can be created from these settings, without connecting.
  Result<> check(const PipelineConfig& config) const;
  /// Creates and adds a pipeline. With `on_trial`, a failure before its first delivery does not
  /// stop the process, whatever the failure policy.
  Result<Member*> add(const PipelineConfig& config, bool on_trial);
  /// replace() and remove() require that the member's pipeline is closed.
  void replace(Member& member, const PipelineConfig& config, Now now);
  void remove(const Member& member);
  static void set_limits(Member& member, const LimitConfig& limits);

  Member* find(const std::string& name);
  const std::list<Member>& members() const { return members_; }

  void turn(Now now);
  /// Call it after each turn of the whole loop.
  void note_turn(Now after);
  std::optional<MonoTime> deadline(Now now) const;

  void stop_all(Now now);
  bool stopping() const { return stopping_; }
  /// True if all pipelines have ended, so that the process can exit. Unless the process is
  /// stopping, a pipeline that failed to start in a reload, or failed within a service, keeps it
  /// alive, so that an operator can fix that.
  bool over() const;
  /// Closes the stopped pipelines before the process exits with `code`, and waits for their sinks
  /// and the last spans.
  void close(ExitCode code);

 private:
  bool is_in_service() const { return options_.handler_queue != nullptr; }
  AdvisedCommands advice_for(const std::string& name) const;
  void log_failure(const SupervisedPipeline& pipeline);
  Result<PipelineConfig> load_for_restart(const std::string& name);
  void release(Member& member, Now now);
  void restart(Member& member, Now now);
  void follow_successor(Member& member);
  void stop_after_failure(Now now);
  void end_if_over(Member& member, Now now);

  EventLoop& loop_;
  Log& log_;
  const Clock& clock_;
  PipelineMetrics& metrics_;
  const Options options_;
  HttpRoutes* routes_ = nullptr;
  ControlCommands* commands_ = nullptr;
  bool has_socket_ = false;
  RecentEvents events_;
  std::unique_ptr<SpanExporter> spans_;  ///< Null while spans are off.
  std::list<Member> members_;            ///< The pipelines, in the order in which they were added.
  bool stopping_ = false;
  /// After a lost slot, the other pipelines have until then to find out about theirs.
  std::optional<MonoTime> verdicts_until_;
};

}  // namespace outrider
