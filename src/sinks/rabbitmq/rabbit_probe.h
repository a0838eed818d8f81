// probe_rabbitmq(): what `outrider doctor` asks of RabbitMQ.
//
// It logs in at every host. It checks exchanges as the relay does, so no queue gets anything.
// Blocks, for at most kRabbitProbeTimeout a step. Thread: its own command.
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
    std::optional<Error> fault;  ///< Its code is NOT_FOUND, ACCESS_REFUSED or another.
  };

  std::optional<Error> settings_fault;
  std::vector<Host> hosts;
  std::string username;
  std::vector<Exchange> exchanges;  ///< The exchanges named by the settings and known topics.
  std::optional<std::string> alarm;
};

RabbitFacts probe_rabbitmq(const PipelineConfig& pipeline, const RabbitSecrets& resolve,
                           const std::vector<std::string>& topics);

}  // namespace outrider
