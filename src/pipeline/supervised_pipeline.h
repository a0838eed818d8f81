// SupervisedPipeline: one configured pipeline through its failures and restarts.
//
// Owns the current Pipeline and decides what follows when that stops: a restart of its own accord
// (the core asks for one, or it was fenced under `isolate`), one on command, or none. A successor
// is made only when the old Kafka client is gone. Nobody may keep current() across restart() or
// start_over(). Thread: loop; nothing blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "outrider/base/backoff.h"
#include "pipeline/pipeline.h"

namespace outrider {

class SupervisedPipeline {
 public:
  SupervisedPipeline(std::unique_ptr<Pipeline> first, OnPipelineFailure policy);

  const std::string& name() const { return current_->name(); }
  Pipeline& current() { return *current_; }
  const Pipeline& current() const { return *current_; }

  /// It has stopped on an error, or is about to, and no restart is on its way.
  bool failed() const { return error() && !restarting(); }
  bool restarting() const;
  /// Stopped, for whatever reason, and no restart is on its way.
  bool ended() const { return stopped() && !restarting(); }
  const std::optional<Error>& error() const {
    return start_error_ ? start_error_ : current_->relay().stop_error();
  }
  std::uint64_t restarts() const { return restarts_; }
  Pipeline::Readiness readiness() const;

  /// Its failure does not end the process.
  bool isolated() const { return isolated_ || on_trial_; }
  /// Settings that a reload brought are isolated, whatever the policy, until they have delivered a
  /// record: a mistake in them must not stop the other pipelines.
  void begin_trial() { on_trial_ = true; }
  void end_trial_if_passed();
  bool on_trial() const { return on_trial_; }

  /// Drain and stop, until start_over().
  void request_stop(Now now);
  /// Of a failed pipeline: start again with these settings. Errors: it was asked to stop.
  Result<> request_restart(PipelineConfig config);

  /// The owner ends whatever uses the pipeline's connections, then calls release().
  bool release_due() const { return stopped() && !current_->released(); }
  void release(Now now);

  bool restart_due(Now now) const;
  /// Errors: no successor can be made. A restart of its own accord is then tried again later.
  Result<> restart(Now now);
  /// Of a closed pipeline: a successor with these settings. False: none can be made, and it has
  /// failed with that error.
  bool start_over(const PipelineConfig& config, Now now);

  std::optional<MonoTime> deadline(Now now) const;

 private:
  bool stopped() const { return current_->relay().phase() == Phase::stopped; }
  void take_successor(std::unique_ptr<Pipeline> next, Now now);

  std::unique_ptr<Pipeline> current_;
  const bool isolated_;
  bool on_trial_ = false;
  std::optional<Error> start_error_;
  bool stop_requested_ = false;
  std::optional<PipelineConfig> requested_;  ///< By a command.
  Backoff backoff_;
  MonoTime restarted_at_{};
  MonoTime restart_at_{};
  std::uint64_t restarts_ = 0;
};

}  // namespace outrider
