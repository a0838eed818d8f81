#include "metrics/pipeline_metrics.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "outrider/base/version.h"

namespace outrider {
namespace {

/// Two windows of this length are kept, so that every scraper sees a long turn for a while.
constexpr std::chrono::seconds kTurnWindow{30};

Scrape::Family register_family(MetricsRegistry& registry, const PipelineMetric& metric) {
  const std::size_t limit = metric.label_sets_max;
  Scrape::Labels labels = metric.labels;
  labels.insert(labels.begin(), "pipeline");
  if (metric.type == MetricType::counter) {
    return registry.counters(metric.name, metric.help, labels, limit);
  }
  if (metric.type == MetricType::gauge) {
    return registry.gauges(metric.name, metric.help, labels, limit);
  }
  return registry.histograms(metric.name, metric.help, labels,
                             {LatencyCounts::kBounds.begin(), LatencyCounts::kBounds.end()}, limit);
}

}  // namespace

PipelineMetrics::PipelineMetrics(MetricsRegistry& registry, const Clock& clock)
    : registry_(registry), clock_(clock) {
  for (const MetricGroup& group : pipeline_metric_groups()) {
    for (const PipelineMetric& metric : group.metrics) {
      families_.push_back({group, metric, register_family(registry, metric)});
    }
  }
  busy_ = registry.counter(
      "outbox_loop_busy_seconds_total",
      "Time that the event loop was busy; a rate of 1 means that it uses a whole core");
  idle_ = registry.counter("outbox_loop_idle_seconds_total", "Time that the event loop was idle");
  longest_turn_ = registry.gauge("outbox_loop_longest_turn_seconds",
                                 "Longest turn of the loop within the last 30 to 60 s");
  registry.gauges("outbox_build_info", "1; the version, from git, is the label", {"version"})
      .with({kVersion})
      .set(1);
  callback_ = registry_.on_collect([this] { collect(); });
}

PipelineMetrics::~PipelineMetrics() { registry_.remove_on_collect(callback_); }

void PipelineMetrics::add(SupervisedPipeline& pipeline) {
  pipelines_.push_back({&pipeline});
  for (const Registered& registered : families_) {
    const PipelineMetric& metric = registered.metric;
    registry_.set_limit(metric.name, metric.label_sets_max * pipelines_.size());
  }
}

void PipelineMetrics::remove(const SupervisedPipeline& pipeline) {
  std::erase_if(pipelines_, [&](const Scraped& each) { return each.supervised == &pipeline; });
  registry_.forget("pipeline", pipeline.name());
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
    if (auto* counters = std::get_if<CounterFamily>(&registered.family)) {
      counters->rebase(pipeline.name());
    } else if (auto* histograms = std::get_if<HistogramFamily>(&registered.family)) {
      histograms->rebase(pipeline.name());
    }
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
    idle_.add(to_seconds(begin.mono - last_end_));
  }
  busy_.add(took);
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
                                relay.confirmed_lsn(), end);
    if (const PollingSource* polling = pipeline->polling()) {
      pipeline->meter().note_empty(polling->empty_at(), relay.tracker().flushed_lsn());
    }
  }
}

void PipelineMetrics::collect() {
  const Now now = clock_.now();
  const bool fresh = now.mono - window_begin_ < 2 * kTurnWindow;
  longest_turn_.set(fresh ? std::max(longest_now_, longest_before_) : longest_now_);
  for (Scraped& each : pipelines_) {
    if (const std::optional<SlotHealth>& health = each.supervised->current().slot_health()) {
      each.slot_seen_at = health->seen_at;
    }
  }
  for (Registered& registered : families_) {
    if (auto* gauges = std::get_if<GaugeFamily>(&registered.family)) {
      gauges->clear();
    }
    for (const Scraped& each : pipelines_) {
      read(registered, *each.supervised, now, each.slot_seen_at);
    }
  }
}

}  // namespace outrider
