#include "service/pipeline/supervised_pipeline.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <utility>

#include "base/exit_code.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kRestartDelayFirst{200};
constexpr std::chrono::milliseconds kRestartDelayMax{30'000};
/// The restart backoff resets only once a pipeline has run this long, so that two relays that keep
/// fencing each other restart less and less often.
constexpr std::chrono::minutes kStableRun{1};
/// The least time between a failure and the next try within a service.
constexpr std::chrono::seconds kRetryDelayMin{1};
/// A try that has neither failed nor become ready by then has some other trouble.
constexpr std::chrono::seconds kRetryVerdictTime{5};

}  // namespace

SupervisedPipeline::SupervisedPipeline(std::unique_ptr<Pipeline> first, OnPipelineFailure policy,
                                       bool is_in_service)
    : current_(std::move(first)),
      isolated_(is_in_service || policy == OnPipelineFailure::isolate),
      is_in_service_(is_in_service),
      backoff_(kRestartDelayFirst, kRestartDelayMax, std::random_device{}()) {}

bool SupervisedPipeline::restarting() const {
  if (stop_requested_) return false;
  if (requested_) return true;
  if (!error()) return false;
  if (repair_) return repair_->starts && repair_->starts->goes_on_after(*error());
  return error()->restarts || (isolated() && error()->code == kFencedCode);
}

bool SupervisedPipeline::retries() const {
  if (!is_in_service_ || !awaits_fix() || stop_requested_ || start_error_) return false;
  // Each try would repeat the events of other keys that follow the refused one.
  if (error()->kind == ErrorKind::poison || !current_->observer().refused_event().empty()) {
    return false;
  }
  // Without a checkpoint the next try would not notice the loss for which this one has stopped.
  const PipelineConfig& config = current_->config();
  const bool may_hide_loss = error()->events_may_be_missing || error()->kind == ErrorKind::fatal;
  return config.delivery.witness || polls(config) || !may_hide_loss;
}

Trouble SupervisedPipeline::lasting_error() const {
  return error() || !retried_ ? error() : Trouble(retried_->error);
}

std::optional<WallTime> SupervisedPipeline::failing_since() const {
  return retried_ ? retried_->since : current_->observer().stopped_at();
}

Pipeline::Readiness SupervisedPipeline::readiness() const {
  if (restarting() && error()) {
    return {false, "restarting after: " + describe(*error())};
  }
  if (isolated() && has_lasting_failure()) {
    return {false, "failed: " + describe(lasting_error())};
  }
  return current_->readiness();
}

void SupervisedPipeline::end_trial_if_passed() {
  if (on_trial_ && !error() && current_->relay().counters().acknowledged > 0) {
    on_trial_ = false;
  }
}

void SupervisedPipeline::request_stop(Now now) {
  stop_requested_ = true;
  current_->relay().request_stop(now);
}

Result<> SupervisedPipeline::check_not_stopping() const {
  if (!stop_requested_) return {};
  return fail(ErrorKind::transient, "pipeline \"" + name() + "\" was asked to stop",
              "start the relay again when it has ended");
}

Result<> SupervisedPipeline::request_restart(PipelineConfig config) {
  OUTRIDER_TRY(check_not_stopping());
  if (repair_) {
    return fail(ErrorKind::transient, "pipeline \"" + name() + "\" is being repaired",
                "wait: it starts when outrider repair is done");
  }
  requested_ = std::move(config);
  restart_at_ = MonoTime{};
  return {};
}

Result<> SupervisedPipeline::hold_for_repair() {
  OUTRIDER_TRY(request_restart(requested_.value_or(current_->config())));
  repair_.emplace().usual = *std::exchange(requested_, std::nullopt);
  backoff_.reset();
  return {};
}

Result<> SupervisedPipeline::start_for_repair(RepairTerms terms) {
  OUTRIDER_TRY(check_not_stopping());
  if (!repair_ || repair_->starts) {
    return fail(ErrorKind::transient, "pipeline \"" + name() + "\" is not held for a repair",
                "run outrider repair again");
  }
  requested_ = repair_->starts.emplace(repair_->usual, std::move(terms)).config();
  restart_at_ = MonoTime{};
  return {};
}

void SupervisedPipeline::end_repair() {
  if (!repair_) return;
  requested_ = std::move(repair_->usual);
  repair_.reset();
  restart_at_ = MonoTime{};
}

// A failed pipeline ends by itself, and a request would cut short its wait to record a gap.
bool SupervisedPipeline::must_stop() const {
  return (requested_ || (repair_ && !repair_->starts)) && !error() && !stopped() &&
         !current_->relay().stopping();
}

// A recovery is ready while it examines the tables, and may then find the same obstacle again.
bool SupervisedPipeline::has_outlived_failure(Now now) const {
  return now.mono - restarted_at_ >= kRetryVerdictTime ||
         current_->relay().counters().acknowledged > 0 ||
         (!current_->sends_older_rows() && current_->readiness().ready);
}

void SupervisedPipeline::turn(Now now) {
  if (must_stop()) current_->relay().request_stop(now);
  current_->turn(now);
  if (repair_ && repair_->starts && !requested_) repair_->starts->after_turn(*current_, now);
  if (retried_ && !error() && has_outlived_failure(now)) retried_.reset();
}

void SupervisedPipeline::note_turn(Now after) {
  if (!life_) {
    const SourceConfig& source = current_->config().source;
    life_.emplace(after.mono, std::chrono::milliseconds(
                                  std::max(source.status_interval_ms, source.watch_interval_ms)));
  }
  life_->note(after.mono, current_->owes_progress(after), current_->progress_mark());
}

void SupervisedPipeline::release(Now now) {
  current_->release(now);
  const bool is_prompt = restarts_ == 0 || requested_ || now.mono - restarted_at_ >= kStableRun;
  if (is_prompt) backoff_.reset();
  if (retries()) {
    restart_at_ = now.mono + kRetryDelayMin + backoff_.next();
  } else if (!is_prompt) {
    restart_at_ = now.mono + backoff_.next();
  }
}

bool SupervisedPipeline::restart_due(Now now) const {
  return (restarting() || retries()) && current_->closed() && now.mono >= restart_at_;
}

Result<> SupervisedPipeline::restart(Now now) {
  std::optional<Retried> retried;
  if (retries()) retried = Retried{*error(), failing_since().value_or(now.wall)};
  if (repair_ && !requested_) {
    repair_->starts->note_failure(*error());
    requested_ = repair_->starts->config();
  }
  // After `outrider restart`, a configuration error stops the pipeline, as on a first start, so
  // that the waiting operator sees it. After an automatic restart it may be retried.
  const bool is_fresh = requested_ || retried;
  auto next = current_->successor(requested_.value_or(current_->config()),
                                  {.proven = !is_fresh, .defer_sink_error = is_fresh});
  if (next || error()) requested_.reset();
  if (!next) {
    restart_at_ = now.mono + backoff_.next();
    return fail(std::move(next).error());
  }
  take_successor(std::move(*next), now);
  retried_ = std::move(retried);
  if (repair_) repair_->starts->begin(*current_);
  return {};
}

bool SupervisedPipeline::start_over(const PipelineConfig& config, Now now) {
  stop_requested_ = false;
  requested_.reset();
  repair_.reset();
  auto next = current_->successor(config, {.defer_sink_error = true});
  if (!next) {
    start_error_ = std::move(next).error();
    return false;
  }
  take_successor(std::move(*next), now);
  return true;
}

void SupervisedPipeline::take_successor(std::unique_ptr<Pipeline> next, Now now) {
  current_ = std::move(next);
  start_error_.reset();
  retried_.reset();
  life_.reset();
  restarted_at_ = now.mono;
  ++restarts_;
}

std::optional<MonoTime> SupervisedPipeline::deadline(Now now) const {
  if (release_due() || must_stop()) {
    return now.mono;
  }
  if ((restarting() || retries()) && current_->closed()) {
    return restart_at_;
  }
  return current_->deadline(now);
}

}  // namespace outrider
