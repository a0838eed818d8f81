// probe_sqs(): what `outrider doctor` wants to know about the login and the queues.
//
// Nothing is stored: the right to send is tried with a batch without entries. A command, not part
// of the relay: it blocks, and stops with the first question that gets no answer. Errors are facts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

struct SqsQueueFacts {
  std::string name;
  std::optional<Error> fault = {};
  bool missing = false;
  std::optional<std::int64_t> message_bytes_max = {};  ///< Nothing: its settings may not be read.
};

struct SqsFacts {
  std::optional<Error> unreachable = {};  ///< Also for wrong settings and a refused login.
  std::string endpoint;
  std::string region;
  bool fifo = false;
  std::vector<SqsQueueFacts> queues;
};

/// `topics` matter where each has its own queue.
SqsFacts probe_sqs(const SqsConfig& config, const std::vector<std::string>& topics);

}  // namespace outrider
