// RecentTransactions counts a stream's transactions with and without events over the last minutes.
//
// Totals since the start would hide a busy day behind a week as a standby. Pure. Thread: loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/clock.h"
#include "core/relay/relay_parts.h"
#include "postgres/replication/empty_transactions.h"

namespace outrider {

class RecentTransactions {
 public:
  /// The counts reach back between one and two such periods.
  static constexpr std::chrono::minutes kPeriod{5};

  explicit RecentTransactions(MonoTime start) : older_{.at = start}, newer_{.at = start} {}

  void note(const RelayCounters& totals, MonoTime now) {
    if (now - newer_.at < kPeriod) return;
    older_ = std::exchange(
        newer_, Mark{now, totals.empty_transactions, totals.transactions, totals.filtered});
  }

  TransactionCounts counts(const RelayCounters& totals, MonoTime now) const {
    const std::uint64_t empty = totals.empty_transactions - older_.empty;
    // The core calls a transaction empty if the filter has left out all its events. Any plugin
    // sends such a transaction, so each filtered event is taken for one.
    const std::uint64_t filtered = std::min(empty, totals.filtered - older_.filtered);
    const auto period = std::chrono::duration_cast<std::chrono::seconds>(now - older_.at);
    return {.without_event = empty - filtered,
            .with_event = totals.transactions - older_.with_event + filtered,
            .seconds = static_cast<std::uint64_t>(std::max<std::int64_t>(period.count(), 0))};
  }

 private:
  /// The core's totals at one moment.
  struct Mark {
    MonoTime at;
    std::uint64_t empty = 0;
    std::uint64_t with_event = 0;
    std::uint64_t filtered = 0;
  };

  Mark older_;
  Mark newer_;
};

}  // namespace outrider
