#include "service/metrics/pipeline_metrics.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/version.h"

namespace outrider {
namespace {

/// Two windows of this length are kept, so that every scraper sees a long turn for a while.
constexpr std::chrono::seconds kTurnWindow{30};

MetricFamily& register_family(MetricsRegistry& registry, const PipelineMetric& metric) {
  MetricInfo info{metric.type, metric.name, metric.help, metric.labels};
  info.labels.insert(info.labels.begin(), "pipeline");
  if (metric.type == MetricType::histogram) {
    info.bounds.assign(LatencyCounts::kBounds.begin(), LatencyCounts::kBounds.end());
  }
  return registry.add(std::move(info));
}

}  // namespace

PipelineMetrics::PipelineMetrics(MetricsRegistry& registry, const Clock& clock)
    : registry_(registry),
      clock_(clock),
      busy_(registry.add(
          {MetricType::counter, "outbox_loop_busy_seconds_total",
           "Time that the event loop was busy; a rate of 1 means that it uses a whole core"})),
      idle_(registry.add({MetricType::counter, "outbox_loop_idle_seconds_total",
                          "Time that the event loop was idle"})),
      longest_turn_(registry.add({MetricType::gauge, "outbox_loop_longest_turn_seconds",
                                  "Longest turn of the loop within the last 30 to 60 s"})),
      spans_(registry) {
  for (const MetricGroup& group : pipeline_metric_groups()) {
    for (const PipelineMetric& metric : group.metrics) {
      families_.push_back({group, metric, register_family(registry, metric)});
    }
  }
  const char* const help = "1; the version, from git, is the label";
  registry.add({MetricType::gauge, "outbox_build_info", help, {"version"}}).set({kVersion}, 1);
  callback_ = registry_.on_collect([this] { collect(); });
}

PipelineMetrics::~PipelineMetrics() { registry_.remove_on_collect(callback_); }

void PipelineMetrics::add(SupervisedPipeline& pipeline) {
  pipelines_.push_back({&pipeline});
  for (const Registered& registered : families_) {
    registered.family.set_limit(registered.metric.label_sets_max * pipelines_.size());
  }
}

void PipelineMetrics::remove(const SupervisedPipeline& pipeline) {
  std::erase_if(pipelines_, [&](const Scraped& each) { return each.supervised == &pipeline; });
  for (const Registered& registered : families_) {
    registered.family.forget(pipeline.name());
  }
}

void PipelineMetrics::save_counters(const SupervisedPipeline& pipeline) {
  for (Registered& registered : families_) {
    if (registered.metric.type != MetricType::gauge) {
      read(registered, pipeline, clock_.now(), {});
    }
  }
}

void PipelineMetrics::continue_counters(const SupervisedPipeline& pipeline) {
  for (Registered& registered : families_) {
    registered.family.rebase(pipeline.name());
  }
}

void PipelineMetrics::read(Registered& registered, const SupervisedPipeline& pipeline, Now now,
                           MonoTime slot_seen_at) {
  const Scrape scrape{pipeline, pipeline.current(), now, slot_seen_at, registered.family};
  if (registered.group.applies(scrape)) {
    registered.metric.read(scrape);
  }
}

void PipelineMetrics::observe_turn(Now begin, Now end) {
  const double took = to_seconds(end.mono - begin.mono);
  if (last_end_ != MonoTime{}) {
    idle_seconds_ += to_seconds(begin.mono - last_end_);
  }
  busy_seconds_ += took;
  last_end_ = end.mono;
  if (end.mono - window_begin_ >= kTurnWindow) {
    window_begin_ = end.mono;
    longest_before_ = std::exchange(longest_now_, 0);
  }
  longest_now_ = std::max(longest_now_, took);
  for (const Scraped& each : pipelines_) {
    Pipeline* const pipeline = &each.supervised->current();
    const Relay& relay = pipeline->relay();
    pipeline->meter().note_turn(pipeline->slot_health(), relay.tracker().flushed_lsn(),
                                relay.confirmed_lsn(), end,
                                relay.source_state() == SourceState::waiting);
    pipeline->meter().note_counters(relay.counters(), end.mono);
    if (const PollingSource* polling = pipeline->polling()) {
      pipeline->meter().note_empty(polling->empty_at(), relay.tracker().flushed_lsn());
    }
  }
}

void PipelineMetrics::collect() {
  const Now now = clock_.now();
  const bool fresh = now.mono - window_begin_ < 2 * kTurnWindow;
  spans_.collect();
  busy_.set({}, busy_seconds_);
  idle_.set({}, idle_seconds_);
  longest_turn_.set({}, fresh ? std::max(longest_now_, longest_before_) : longest_now_);
  for (Scraped& each : pipelines_) {
    if (const std::optional<SlotHealth>& health = each.supervised->current().slot_health()) {
      each.slot_seen_at = health->seen_at;
    }
  }
  for (Registered& registered : families_) {
    if (registered.metric.type == MetricType::gauge) {
      registered.family.clear();
    }
    for (const Scraped& each : pipelines_) {
      read(registered, *each.supervised, now, each.slot_seen_at);
    }
  }
}

}  // namespace outrider
