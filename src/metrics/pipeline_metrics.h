// PipelineMetrics: every number of a pipeline, as /metrics shows it.
//
// Registers the families once a process; each pipeline is one label value. Values are copied from
// the rooms' own counters when a scrape asks; a value whose source is lost disappears until it is
// known again. Thread: loop. The registry and the pipelines outlive it. What each name means is
// said where it is registered, and nowhere else: docs/METRICS.md is made from that.
#pragma once

#include <vector>

#include "metrics/metric_families.h"
#include "outrider/observe/metrics.h"
#include "pipeline/pipeline.h"

namespace outrider {

class PipelineMetrics {
 public:
  PipelineMetrics(MetricsRegistry& registry, const Clock& clock);
  ~PipelineMetrics();

  /// From now on the pipeline is part of every scrape.
  void add(Pipeline& pipeline);
  /// One turn of the loop took from `begin` to `end`; before it, the loop slept.
  void observe_turn(Now begin, Now end);

 private:
  struct Registered {
    const MetricGroup& group;
    const PipelineMetric& metric;
    Scrape::Family family;
  };
  struct Scraped {
    Pipeline& pipeline;
    MonoTime slot_seen_at{};
  };

  void collect();

  MetricsRegistry& registry_;
  const Clock& clock_;
  std::vector<Registered> families_;
  std::vector<Scraped> pipelines_;
  Counter busy_;
  Counter idle_;
  Gauge longest_turn_;
  MonoTime last_end_{};
  MonoTime window_begin_{};
  double longest_now_ = 0;     ///< In the window that runs.
  double longest_before_ = 0;  ///< In the one before.
  std::uint64_t callback_ = 0;
};

}  // namespace outrider
