#include "service/metrics/metrics_docs.h"

#include <string_view>

#include "base/clock.h"
#include "base/markdown.h"
#include "base/text.h"
#include "service/metrics/pipeline_metrics.h"
#include "service/observe/metrics.h"

namespace outrider {

extern const std::string_view kMetricsPage;  // metrics.md.in

namespace {

/// By the names, so that a family says it where it is registered.
const char* source_of(const MetricInfo& family) {
  const std::string_view name = family.name;
  if (family.type != MetricType::gauge || name.find("_seen_age_") != std::string_view::npos ||
      name == "outbox_kafka_statistics_age_seconds" || name == "outbox_kafka_healthy") {
    return "";
  }
  if (name.starts_with("outbox_slot_") || name.starts_with("outbox_server_")) {
    return "**server**: ";
  }
  if (name.starts_with("outbox_dead_letter")) {
    return "**table**: ";
  }
  return name.starts_with("outbox_kafka_") ? "**client**: " : "";
}

}  // namespace

std::string metrics_markdown() {
  MetricsRegistry registry;
  const SystemClock clock;
  const PipelineMetrics metrics(registry, clock);
  std::string of_pipeline = markdown::head({"metric", "type", "labels", "meaning"});
  std::string of_process = of_pipeline;
  for (MetricInfo family : registry.families()) {
    std::string& table = std::erase(family.labels, "pipeline") > 0 ? of_pipeline : of_process;
    table +=
        markdown::row({markdown::code(family.name), to_string(family.type),
                       join(family.labels, ", ", markdown::code), source_of(family) + family.help});
  }
  return markdown::fill(markdown::fill(kMetricsPage, "pipeline", of_pipeline), "process",
                        of_process);
}

}  // namespace outrider
