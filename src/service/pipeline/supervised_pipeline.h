// SupervisedPipeline manages one configured pipeline across failures and restarts.
//
// A failed Pipeline restarts automatically if its error has `restarts` set (after a database
// promotion, for example), or if Kafka fenced it under `on_pipeline_failure: isolate`. Otherwise it
// stays stopped until an operator restarts it. Within a service it is also tried again at
// intervals, as a daemon is by its supervisor. The new Pipeline is created only when the old Kafka
// client is gone. restart() and start_over() invalidate references from current(). Thread: loop;
// nothing blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "service/pipeline/life_watch.h"
#include "service/pipeline/pipeline.h"
#include "service/pipeline/repair_starts.h"

namespace outrider {

class SupervisedPipeline {
 public:
  SupervisedPipeline(std::unique_ptr<Pipeline> first, OnPipelineFailure policy,
                     bool is_in_service = false);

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
  /// Whether it has failed, and will be tried again without a person.
  bool retries() const;
  /// error(), or during such a try the former one, so that a status does not flicker.
  Trouble lasting_error() const;
  bool has_lasting_failure() const { return !restarting() && lasting_error(); }
  /// Since when lasting_error() has been there, if that is known.
  std::optional<WallTime> failing_since() const;
  /// Whether it has failed, and the process stays up for that to be mended. A reload starts it.
  bool awaits_fix() const { return failed() && !repair_ && (on_trial_ || is_in_service_); }
  bool is_in_service() const { return is_in_service_; }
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

  // For `outrider repair`: see service/admin/repair_commands.h.
  Result<> hold_for_repair();
  Result<> start_for_repair(RepairTerms terms);
  void end_repair();
  bool is_under_repair() const { return repair_.has_value(); }

  void turn(Now now);
  /// Call it after each turn of the whole loop.
  void note_turn(Now after);
  /// For how long the pipeline has been hung; nothing while it lives (life_watch.h).
  std::optional<std::chrono::seconds> stuck(MonoTime now) const {
    return life_ ? life_->stuck(now) : std::nullopt;
  }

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
  struct Retried {
    Error error;
    WallTime since;
  };
  struct Repair {
    PipelineConfig usual;
    std::optional<RepairStarts> starts;  ///< Unset while the pipeline is only held.
  };

  bool must_stop() const;
  bool has_outlived_failure(Now now) const;
  Result<> check_not_stopping() const;
  bool stopped() const { return current_->relay().phase() == Phase::stopped; }
  void take_successor(std::unique_ptr<Pipeline> next, Now now);

  std::unique_ptr<Pipeline> current_;
  const bool isolated_;
  const bool is_in_service_;
  bool on_trial_ = false;
  std::optional<Error> start_error_;
  bool stop_requested_ = false;
  /// The settings for a pending `outrider restart`; unset if none is pending.
  std::optional<PipelineConfig> requested_;
  std::optional<Retried> retried_;
  std::optional<Repair> repair_;
  std::optional<LifeWatch> life_;
  Backoff backoff_;
  MonoTime restarted_at_{};
  MonoTime restart_at_{};
  std::uint64_t restarts_ = 0;
};

}  // namespace outrider
