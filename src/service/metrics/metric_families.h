// The metrics of a pipeline, as a table: each one's name, help text and labels, and how it is read.
//
// Thread: loop. A gauge that a scrape gives no value has no line.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/observe/metrics.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

/// One pipeline at one scrape, and the family that takes its values.
struct Scrape {
  using Labels = std::vector<std::string>;

  const SupervisedPipeline& supervised;
  const Pipeline& pipeline;  ///< The current one.
  Now now;
  MonoTime slot_seen_at;  ///< Stays when the rest of the slot's health is lost.
  MetricFamily& family;

  /// `labels`: the values of those after "pipeline".
  template <typename Number>
  void put(Number value, const Labels& labels = {}) const {
    put_number(static_cast<double>(value), labels);
  }
  template <typename Number>
  void put(const std::optional<Number>& value) const {
    if (value) put(*value);
  }
  void put(const LatencyCounts& latencies) const;
  void put_number(double value, Labels labels) const;
  /// The seconds since then; nothing for a time that is not set.
  void put_age(MonoTime since) const;

  const Relay& relay() const { return pipeline.relay(); }
  const PipelineMeter& meter() const { return pipeline.meter(); }
  const SlotHealth& slot() const { return *pipeline.slot_health(); }
  const DeliveryCounts& sink() const { return *pipeline.counts(); }
  const SinkStats& kafka() const { return pipeline.kafka()->stats(); }
};

struct PipelineMetric {
  MetricType type;
  const char* name;
  const char* help;
  void (*read)(const Scrape&);
  Scrape::Labels labels = {};                  ///< After "pipeline".
  std::size_t label_sets_max = kLabelSetsMax;  ///< For each pipeline of the process.
};

struct MetricGroup {
  bool (*applies)(const Scrape&);
  const std::vector<PipelineMetric>& metrics;
};

const std::vector<MetricGroup>& pipeline_metric_groups();

}  // namespace outrider
