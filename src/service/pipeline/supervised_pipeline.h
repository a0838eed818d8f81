// SupervisedPipeline manages one configured pipeline across failures and restarts.
//
// A failed Pipeline restarts automatically if its error has `restarts` set (after a database
// promotion, for example), or if Kafka fenced it under `on_pipeline_failure: isolate`. Otherwise it
// stays stopped until an operator restarts it. The new Pipeline is created only when the old Kafka
// client is gone. restart() and start_over() invalidate references from current(). Thread: loop;
// nothing blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "service/pipeline/pipeline.h"

namespace outrider {

class SupervisedPipeline {
 public:
  SupervisedPipeline(std::unique_ptr<Pipeline> first, OnPipelineFailure policy);

  const std::string& name() const { return current_->name(); }
  Pipeline& current() { return *current_; }
  const Pipeline& current() const { return *current_; }

  /// Whether the pipeline has stopped on an error, or is about to, with no restart pending.
  bool failed() const { return error() && !restarting(); }
  bool restarting() const;
  /// Whether the pipeline has stopped, for any reason, with no restart pending.
  bool ended() const { return stopped() && !restarting(); }
  const std::optional<Error>& error() const {
    return start_error_ ? start_error_ : current_->relay().stop_error();
  }
  std::uint64_t restarts() const { return restarts_; }
  Pipeline::Readiness readiness() const;

  /// Whether the process keeps running if this pipeline fails.
  bool isolated() const { return isolated_ || on_trial_; }
  /// Called after a configuration reload. Until the pipeline delivers a record, its failure does
  /// not end the process, whatever on_pipeline_failure says: bad settings must not stop other
  /// pipelines.
  void begin_trial() { on_trial_ = true; }
  void end_trial_if_passed();
  bool on_trial() const { return on_trial_; }

  /// Drains the pipeline and keeps it stopped until start_over().
  void request_stop(Now now);
  /// Schedules the restart of a failed pipeline with `config`. Fails if the pipeline was asked to
  /// stop.
  Result<> request_restart(PipelineConfig config);

  /// Whether the pipeline has stopped but still has connections. The owner must then stop using
  /// them and call release().
  bool release_due() const { return stopped() && !current_->released(); }
  void release(Now now);

  bool restart_due(Now now) const;
  /// Replaces the stopped Pipeline with a new one. If that fails, an automatic restart is retried
  /// later.
  Result<> restart(Now now);
  /// Replaces a closed pipeline with one that uses `config`. Returns false and sets error() if the
  /// new one cannot be created.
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
  /// The settings for a pending `outrider restart`; unset if none is pending.
  std::optional<PipelineConfig> requested_;
  Backoff backoff_;
  MonoTime restarted_at_{};
  MonoTime restart_at_{};
  std::uint64_t restarts_ = 0;
};

}  // namespace outrider
