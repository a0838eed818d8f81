// TopicCreation chooses the replicas and settings with which a missing topic is asked for.
//
// It asks for three replicas, of which two must have a record before it is acknowledged, and steps
// down only when Kafka refuses. It never asks for less than the broker's known defaults, and keeps
// whatever the user has written. The relay and doctor share it. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "config/config.h"
#include "sinks/kafka/client/admin_requests.h"

namespace outrider {

inline constexpr char kInSyncSetting[] = "min.insync.replicas";

class TopicCreation {
 public:
  /// Whether the broker's defaults can change what is asked for.
  static bool heeds_defaults(const TopicConfig& config);

  /// `choices` have the same replicas, and each has fewer settings than the one before.
  TopicCreation(const std::vector<TopicConfig>& choices, const BrokerDefaults& defaults);

  const TopicConfig& wish() const { return wishes_.at(at_); }
  /// Takes Kafka's refusal of wish(). Returns false if no lesser wish could help.
  bool step_down(const CreatedTopic& refused);
  /// The refusal that explains best why step_down() has returned false.
  const CreatedTopic& refusal() const { return refusal_; }

 private:
  std::vector<TopicConfig> wishes_;
  std::size_t at_ = 0;
  CreatedTopic refusal_ = {};
  /// The replicas of the first wish whose settings were refused.
  std::optional<std::int64_t> refused_with_;
};

}  // namespace outrider
