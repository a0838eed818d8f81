// probe_rabbitmq() checks the hosts and exchanges for `outrider doctor`.
//
// It logs in at every host, and tests exchanges with a publish that is rolled back, so no queue
// receives a message. Each step blocks the calling thread for at most kRabbitProbeTimeout.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

inline constexpr std::chrono::milliseconds kRabbitProbeTimeout{10'000};

struct RabbitFacts {
  struct Host {
    std::string address;
    std::string version;
    std::optional<Error> fault;
    bool by_certificate = false;
  };
  struct Exchange {
    std::string name;
    std::optional<Error> fault;  ///< Why a publish failed, such as NOT_FOUND or ACCESS_REFUSED.
  };

  std::optional<Error> settings_fault;
  std::vector<Host> hosts;
  std::string username;
  /// The probe result for each exchange that rabbitmq.exchange expands to for the known topics.
  std::vector<Exchange> exchanges;
  std::optional<std::string> alarm;
};

RabbitFacts probe_rabbitmq(const PipelineConfig& pipeline, const RabbitSecrets& resolve,
                           const std::vector<std::string>& topics);

}  // namespace outrider
