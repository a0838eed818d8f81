#include "metrics/metrics_docs.h"

#include <string_view>

#include "metrics/pipeline_metrics.h"
#include "outrider/base/clock.h"
#include "outrider/base/text.h"
#include "outrider/observe/metrics.h"

namespace outrider {
namespace {

constexpr char kIntro[] = R"(# Metrics

<!-- Made from the registered families. Do not edit; run: )"
                          R"(outrider metrics-docs > docs/reference/metrics.md -->

`GET /metrics` on `http.listen` returns Prometheus text. Counters restart with the process, and a
series appears when it first has a value. Labels taken from data are bounded (most at 200 sets a
pipeline), and the rest is counted under `other`. [Alerts](../operations/alerts.md) says how to
react.

Most values are the relay's own. The others name one of these sources. While it is unavailable the
series disappears, and its age metric remains:

- **server**: queried every `source.watch_interval_ms`, also by standbys
  (`outbox_slot_seen_age_seconds`).
- **table**: counted every 10 s by the active relay (`outbox_dead_letters_seen_age_seconds`).
- **client**: librdkafka's statistics, every 5 s, dropped after 15 s or with the producer
  (`outbox_kafka_statistics_age_seconds`).

For lag, watch `outbox_oldest_unconfirmed_age_seconds`. It is exact while the broker is down or a
row is held, and an upper bound while the database is unreachable or only standbys run. A stopped or
frozen relay shows as `up` 0. Only a pipeline with Kafka has the `outbox_kafka_` series.

| metric | type | labels | meaning |
---|---|---|---|
)";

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
  std::string out = kIntro;
  for (const MetricInfo& family : registry.families()) {
    const std::string labels =
        join(family.labels, ", ", [](const std::string& label) { return "`" + label + "`"; });
    out += "| `" + family.name + "` | " + to_string(family.type) + " | " + labels + " | " +
           source_of(family) + family.help + " |\n";
  }
  return out;
}

}  // namespace outrider
