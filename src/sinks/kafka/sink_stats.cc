#include "sinks/kafka/sink_stats.h"

#include <utility>

namespace outrider {

void SinkStats::take(ClientStatistics statistics, MonoTime now) {
  statistics_ = std::move(statistics);
  statistics_at_ = now;
}

void SinkStats::client_gone() {
  forget_handles();
  if (statistics_) {
    past_.add_totals(*statistics_);
  }
  statistics_.reset();
}

ClientStatistics SinkStats::totals() const {
  ClientStatistics sum = past_;
  if (statistics_) {
    sum.add_totals(*statistics_);
  }
  return sum;
}

}  // namespace outrider
