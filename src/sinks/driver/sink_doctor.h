// The types with which a sink defines its checks for `outrider doctor`.
//
// A sink first collects facts from its broker, and then evaluates a table of pure checks on them. A
// check's number is unique across all sinks and never changes its meaning.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/ports/position.h"
#include "sinks/driver/doctor_outcome.h"

namespace outrider {

struct SinkQuestion {
  /// Returns the event topics and the dead-letter topic.
  std::vector<std::string> all_topics() const {
    std::vector<std::string> topics = event_topics;
    const std::string& letters = pipeline.dead_letters.topic;
    if (!letters.empty() && std::ranges::count(topics, letters) == 0) topics.push_back(letters);
    return topics;
  }

  const PipelineConfig& pipeline;
  /// The destination topics that are known in advance, without reading any outbox row.
  std::vector<std::string> event_topics;
  /// The pipeline's slot. Its system identifier is empty if the database was unreachable.
  SlotIdentity slot;
  /// A sink that stores the slot's checkpoint itself reads it into this.
  Result<std::optional<StoredPosition>>* checkpoint = nullptr;
  bool test_event = false;  ///< The operator has asked for a test event to be sent.
};

template <typename Facts>
struct SinkCheck {
  int number;
  const char* group;
  const char* name;
  Outcome (*evaluate)(const Facts&);
};

/// Lists a sink's checks without evaluating them.
template <typename Facts>
std::vector<Check> list_checks(std::span<const SinkCheck<Facts>> rows) {
  std::vector<Check> checks;
  for (const auto& row : rows) checks.push_back({row.number, row.group, row.name, {}});
  return checks;
}

template <typename Facts>
std::vector<Check> evaluate_checks(std::span<const SinkCheck<Facts>> rows, const Facts& facts) {
  std::vector<Check> checks = list_checks(rows);
  for (std::size_t i = 0; i < rows.size(); ++i) checks[i].outcome = rows[i].evaluate(facts);
  return checks;
}

}  // namespace outrider
