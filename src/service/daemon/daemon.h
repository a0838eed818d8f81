// Daemon is the process of `outrider run`, as the host of an Application.
//
// It owns what belongs to a whole process: the signals, the limit on open files, and the messages
// to systemd. A second SIGTERM or SIGINT ends it at once, and SIGHUP reads the configuration again.
// Thread: the main one, before any other has started.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "service/daemon/application.h"
#include "service/observe/service_notify.h"

namespace outrider {

class Daemon final : private Host {
 public:
  static Result<std::unique_ptr<Daemon>> create(const Config& config, const RunRequest& request,
                                                Log& log, const Clock& clock);

  /// Runs until every pipeline has stopped, or a second signal comes.
  ExitCode run() { return application_->run(*this); }
  /// True if somebody has asked for a stop, so that the run may not have reached its end.
  bool interrupted() const { return stop_signals_ > 0; }
  const PipelineSet& pipelines() const { return application_->pipelines(); }

 private:
  explicit Daemon(Log& log) : log_(log) {}

  bool before_turn(Now now) override;
  void after_turn(Now now) override;
  std::optional<MonoTime> deadline() const override;
  void find_service_manager();

  Log& log_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<Application> application_;
  std::unique_ptr<ServiceNotify> notify_;  ///< Null where no service manager wants to know.
  std::uint32_t stop_signals_ = 0;
};

}  // namespace outrider
