// WaitingRows counts the pending rows in a pipeline's polled tables, up to kCap.
//
// A row is pending until it is processed or permanently rejected. Counting uses its own connection,
// so it delays no batch, and continues during a batch, a broker outage or a pause. The connection
// is open only while rows may be pending. The source and the loop must outlive this object.
// Thread: loop. After an error the last count is kept; PollingSource reports the cause.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/loop/event_loop.h"
#include "postgres/client/side_connection.h"
#include "postgres/polling/polling_source.h"

namespace outrider {

class WaitingRows {
 public:
  static constexpr std::uint64_t kCap = 100'000;
  static constexpr std::chrono::milliseconds kEvery{2'000};
  /// To limit load, the pause between counts is at least the last count's duration times this.
  static constexpr int kRestFactor = 20;

  WaitingRows(EventLoop& loop, PollingSource& source, const Connector& connector = libpq_connector);

  void drive(Now now);
  std::optional<MonoTime> deadline() const;
  std::uint64_t count() const { return count_; }

 private:
  Result<> count_next(Now now);
  void end_round(Now now);

  PollingSource& source_;
  SideConnection runner_;
  std::uint64_t count_ = 0;
  /// When to count the pending rows next; unset while there are none.
  std::optional<MonoTime> due_at_;
  bool counting_ = false;
  std::vector<QualifiedName> left_;  ///< The tables whose pending rows are yet to be counted.
  std::uint64_t sum_ = 0;
  bool complete_ = true;  ///< True if no count query has failed in this pass over the tables.
  MonoTime sent_at_{};
  MonoTime::duration spent_{};
};

}  // namespace outrider
