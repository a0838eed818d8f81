#include "service/metrics/span_metrics.h"

namespace outrider {

SpanMetrics::SpanMetrics(MetricsRegistry& registry)
    : exported_(
          registry.add({MetricType::counter, "outbox_spans_exported_total",
                        "Spans that the collector has accepted; absent while spans are off"})),
      dropped_(registry.add({MetricType::counter,
                             "outbox_spans_dropped_total",
                             "Spans that were lost, by reason: queue_full, unreachable (the "
                             "collector did not take them in time), rejected",
                             {"reason"}})),
      queued_(registry.add({MetricType::gauge, "outbox_spans_queued",
                            "Spans that wait for their request or for the collector's answer"})) {}

void SpanMetrics::collect() {
  if (counts_ == nullptr) return;
  exported_.set({}, static_cast<double>(counts_->exported));
  dropped_.set({"queue_full"}, static_cast<double>(counts_->queue_full));
  dropped_.set({"unreachable"}, static_cast<double>(counts_->unreachable));
  dropped_.set({"rejected"}, static_cast<double>(counts_->rejected));
  queued_.set({}, static_cast<double>(counts_->queued));
}

}  // namespace outrider
