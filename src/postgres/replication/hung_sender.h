// HungSender recognises a walsender that cannot exit because nobody reads its last message.
//
// A walsender sends events without blocking, and waits in WalSenderWriteData under backpressure.
// It sends an error with a blocking write, to which no timeout applies. Until that ends it keeps
// the slot, and a checkpoint or a standby's replay that has told it to go waits for it. Closing our
// end of the socket frees it, and so does a further pg_terminate_backend(). Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace outrider {

/// The wait event of a blocking write.
inline constexpr std::string_view kBlockingWrite = "ClientWrite";

class HungSender {
 public:
  /// A relay that is reading gets to the error within this time, and can then report it.
  static constexpr std::chrono::seconds kGrace{1};

  /// Takes one sample of pg_stat_activity.
  void observe(std::int64_t pid, std::string_view wait_event, MonoTime now);
  bool hangs() const { return hangs_; }
  /// When the next sample will decide, if the last one showed a blocking write.
  std::optional<MonoTime> decides_at() const { return decides_at_; }

 private:
  std::int64_t pid_ = 0;
  std::optional<MonoTime> decides_at_;
  bool hangs_ = false;
};

/// Ends the slot's walsender, but only if it is in a blocking write.
std::string end_hung_sender_sql(const std::string& slot);

Error hung_sender_error(std::int64_t pid, std::string hint);

}  // namespace outrider
