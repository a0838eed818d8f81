// PipelineMetrics: every number of a pipeline, as /metrics shows it.
//
// Registers the families once a process; each pipeline is one label value. Values are copied from
// the rooms' own counters when a scrape asks; a value whose source is lost disappears until it is
// known again. Thread: loop. The registry and the pipelines outlive it. What each name means is
// said where it is registered, and nowhere else: docs/reference/metrics.md is made from that.
#pragma once

#include <vector>

#include "service/metrics/metric_families.h"
#include "service/metrics/span_metrics.h"
#include "service/observe/metrics.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

class PipelineMetrics {
 public:
  PipelineMetrics(MetricsRegistry& registry, const Clock& clock);
  ~PipelineMetrics();

  /// From now on the pipeline is part of every scrape. The limits on label sets grow with it.
  void add(SupervisedPipeline& pipeline);
  /// All its series go.
  void remove(const SupervisedPipeline& pipeline);
  /// Before it is released: takes the last values of its counters.
  void save_counters(const SupervisedPipeline& pipeline);
  /// After its restart: its counters go on from those values.
  void continue_counters(const SupervisedPipeline& pipeline);
  /// One turn of the loop took from `begin` to `end`; before it, the loop slept.
  void observe_turn(Now begin, Now end);
  SpanMetrics& spans() { return spans_; }

 private:
  struct Registered {
    const MetricGroup& group;
    const PipelineMetric& metric;
    MetricFamily& family;
  };
  struct Scraped {
    SupervisedPipeline* supervised;
    MonoTime slot_seen_at{};
  };

  void collect();
  static void read(Registered& registered, const SupervisedPipeline& pipeline, Now now,
                   MonoTime slot_seen_at);

  MetricsRegistry& registry_;
  const Clock& clock_;
  std::vector<Registered> families_;
  std::vector<Scraped> pipelines_;
  MetricFamily& busy_;
  MetricFamily& idle_;
  MetricFamily& longest_turn_;
  SpanMetrics spans_;
  double busy_seconds_ = 0;
  double idle_seconds_ = 0;
  MonoTime last_end_{};
  MonoTime window_begin_{};
  double longest_now_ = 0;     ///< In the window that runs.
  double longest_before_ = 0;  ///< In the one before.
  std::uint64_t callback_ = 0;
};

}  // namespace outrider
