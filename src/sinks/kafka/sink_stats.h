// SinkStats: what the Kafka side counts of itself, for metrics.
//
// Plain numbers over all clients the sink has had. Thread: loop. Error codes are librdkafka's, of
// which there are about 200.
#pragma once

#include <optional>

#include "base/clock.h"
#include "base/delivery_counts.h"
#include "sinks/kafka/client/client_statistics.h"

namespace outrider {

class SinkStats : public DeliveryCounts {
 public:
  void take(ClientStatistics statistics, MonoTime now);
  /// The client is destroyed: its totals go to the sum, its present state is not known any more.
  void client_gone();

  /// The last statistics of the present client; `statistics_at` tells how old.
  const std::optional<ClientStatistics>& statistics() const { return statistics_; }
  MonoTime statistics_at() const { return statistics_at_; }
  /// Totals over all clients; only the fields that are totals count.
  ClientStatistics totals() const;

 private:
  std::optional<ClientStatistics> statistics_;
  MonoTime statistics_at_{};
  ClientStatistics past_;  ///< Totals of clients that are gone.
};

}  // namespace outrider
