// SpanMetrics shows the exporter's counts among the metrics of the process.
//
// The families exist in any process, and have series only once show() was called. Thread: loop.
#pragma once

#include "service/observe/metrics.h"
#include "service/spans/span_queue.h"

namespace outrider {

class SpanMetrics {
 public:
  explicit SpanMetrics(MetricsRegistry& registry);

  /// `counts` must stay valid for as long as collect() is called.
  void show(const SpanCounts& counts) { counts_ = &counts; }
  void collect();

 private:
  MetricFamily& exported_;
  MetricFamily& dropped_;
  MetricFamily& queued_;
  const SpanCounts* counts_ = nullptr;
};

}  // namespace outrider
