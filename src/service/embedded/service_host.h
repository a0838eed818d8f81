// ServiceHost is a service's process, as the host of an Application.
//
// Unlike the Daemon it changes nothing that belongs to the process, and it tears everything down at
// its end. It reads no OUTRIDER_ variable. Thread: the relay's own.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "service/daemon/application.h"
#include "service/embedded/relay_link.h"

namespace outrider {

/// Says how a relay ends that has failed with this error.
RelayEnd end_by(const Error& error);

class ServiceHost final : private Host {
 public:
  /// The queue must outlive the host.
  static Result<std::unique_ptr<ServiceHost>> create(const EmbeddedOptions& options,
                                                     const std::shared_ptr<RelayLink>& link,
                                                     HandlerQueue& queue);

  /// Runs until it is asked to stop. A pipeline that fails does not end it.
  RelayEnd run();

 private:
  struct Asked {
    std::weak_ptr<RelayLink::Call> call;
    std::shared_ptr<const ControlAnswer> answer = {};  ///< Of a command.
    std::size_t lines = 0;                             ///< Those that the caller knows of.
  };
  struct Failure {
    std::string headline;
    std::optional<WallTime> since;  ///< It stays the same while each new try fails.

    bool operator==(const Failure&) const = default;
  };

  explicit ServiceHost(RelayLink& link) : link_(link) {}

  bool before_turn(Now now) override;
  void after_turn(Now now) override;
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  /// Returns true if the call is over.
  bool answer(Asked& asked, Now now);
  void tell_failures(Now now);
  RelayEnd explain(ExitCode code) const;

  RelayLink& link_;
  SystemClock clock_;
  std::unique_ptr<Log> log_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<FdWatch> doorbell_;
  std::unique_ptr<Application> application_;
  std::list<Asked> asked_;
  std::function<void(const PipelineStatus&)> on_failure_;
  std::map<std::string, Failure> told_;  ///< By the pipeline.
  bool is_stopping_ = false;
};

}  // namespace outrider
