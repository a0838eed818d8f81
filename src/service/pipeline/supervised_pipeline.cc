#include "service/pipeline/supervised_pipeline.h"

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

}  // namespace

SupervisedPipeline::SupervisedPipeline(std::unique_ptr<Pipeline> first, OnPipelineFailure policy)
    : current_(std::move(first)),
      isolated_(policy == OnPipelineFailure::isolate),
      backoff_(kRestartDelayFirst, kRestartDelayMax, std::random_device{}()) {}

bool SupervisedPipeline::restarting() const {
  if (stop_requested_ || !error()) {
    return false;
  }
  return requested_ || error()->restarts || (isolated() && error()->code == kFencedCode);
}

Pipeline::Readiness SupervisedPipeline::readiness() const {
  if (restarting()) {
    return {false, "restarting after: " + describe(*error())};
  }
  if (isolated() && failed()) {
    return {false, "failed: " + describe(*error())};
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

Result<> SupervisedPipeline::request_restart(PipelineConfig config) {
  if (stop_requested_) {
    return fail(ErrorKind::transient, "pipeline \"" + name() + "\" was asked to stop",
                "start the relay again when it has ended");
  }
  requested_ = std::move(config);
  restart_at_ = MonoTime{};
  return {};
}

void SupervisedPipeline::release(Now now) {
  current_->release(now);
  if (restarts_ == 0 || requested_ || now.mono - restarted_at_ >= kStableRun) {
    backoff_.reset();
  } else {
    restart_at_ = now.mono + backoff_.next();
  }
}

bool SupervisedPipeline::restart_due(Now now) const {
  return restarting() && current_->closed() && now.mono >= restart_at_;
}

Result<> SupervisedPipeline::restart(Now now) {
  // After `outrider restart`, a configuration error stops the pipeline, as on a first start, so
  // that the waiting operator sees it. After an automatic restart it may be retried.
  const std::optional<PipelineConfig> requested = std::exchange(requested_, std::nullopt);
  auto next = requested ? current_->successor(*requested, {.defer_sink_error = true})
                        : current_->successor(current_->config(), {.proven = true});
  if (!next) {
    restart_at_ = now.mono + backoff_.next();
    return fail(std::move(next).error());
  }
  take_successor(std::move(*next), now);
  return {};
}

bool SupervisedPipeline::start_over(const PipelineConfig& config, Now now) {
  stop_requested_ = false;
  requested_.reset();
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
  restarted_at_ = now.mono;
  ++restarts_;
}

std::optional<MonoTime> SupervisedPipeline::deadline(Now now) const {
  if (release_due()) {
    return now.mono;
  }
  if (restarting() && current_->closed()) {
    return restart_at_;
  }
  return current_->deadline(now);
}

}  // namespace outrider
