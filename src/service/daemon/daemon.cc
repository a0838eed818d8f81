#include "service/daemon/daemon.h"

#include <sys/resource.h>
#include <unistd.h>

#include <utility>

namespace outrider {
namespace {

/// Each pipeline takes descriptors for each broker, and shells and container runtimes start with a
/// soft limit of 1,024. Best effort.
void raise_open_files_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
  }
}

}  // namespace

Result<std::unique_ptr<Daemon>> Daemon::create(const Config& config, const RunRequest& request,
                                               Log& log, const Clock& clock) {
  raise_open_files_limit();
  std::unique_ptr<Daemon> daemon(new Daemon(log));
  OUTRIDER_TRY(daemon->loop_, EventLoop::create());
  OUTRIDER_TRY(daemon->application_,
               Application::create(config, request, *daemon->loop_, log, clock));
  if (!request.dry_run) daemon->find_service_manager();
  return daemon;
}

bool Daemon::before_turn(Now now) {
  const EventLoop::Signals signals = loop_->take_signals();
  if (signals.reload > 0) application_->reload();
  if (signals.stop == 0) return true;
  stop_signals_ += signals.stop;
  if (stop_signals_ > 1) {
    log_.write(LogLevel::warn, "second signal: ending at once, duplicates are possible");
    return false;
  }
  log_.write(LogLevel::info,
             "stopping: reading to the end of the transaction, waiting for acknowledgements; a "
             "second signal ends at once");
  application_->stop(now);
  if (notify_) notify_->stopping(now);
  return true;
}

void Daemon::after_turn(Now now) {
  if (notify_ && notify_->due(now)) notify_->beat(now, application_->summary());
}

std::optional<MonoTime> Daemon::deadline() const {
  if (!notify_) return std::nullopt;
  return notify_->deadline();
}

void Daemon::find_service_manager() {
  auto made = ServiceNotify::create(
      ServiceNotifySettings::from_environment(environment_of(environ), getpid()));
  if (made) {
    notify_ = std::move(*made);
  } else {
    log_.write(LogLevel::warn, made.error().message, {{"hint", made.error().hint}});
  }
}

}  // namespace outrider
