// ServiceHost is a service's process, as the host of an Application.
//
// Unlike the Daemon it changes nothing that belongs to the process, and it tears everything down at
// its end. It reads no OUTRIDER_ variable. Thread: the relay's own.
#pragma once

#include <memory>
#include <optional>

#include "service/daemon/application.h"
#include "service/embedded/relay_link.h"

namespace outrider {

/// Says how a relay ends that has failed with this error.
RelayEnd end_by(const Error& error);

class ServiceHost final : private Host {
 public:
  /// The link and the queue must outlive the host.
  static Result<std::unique_ptr<ServiceHost>> create(const EmbeddedOptions& options,
                                                     RelayLink& link, HandlerQueue& queue);

  /// Runs until every pipeline has stopped.
  RelayEnd run();

 private:
  explicit ServiceHost(RelayLink& link) : link_(link) {}

  bool before_turn(Now now) override;
  void after_turn(Now now) override;
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  RelayStatus status() const;
  RelayEnd explain(ExitCode code) const;

  RelayLink& link_;
  SystemClock clock_;
  std::unique_ptr<Log> log_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<FdWatch> doorbell_;
  std::unique_ptr<Application> application_;
  bool has_rung_ = false;
  bool is_stopping_ = false;
};

}  // namespace outrider
