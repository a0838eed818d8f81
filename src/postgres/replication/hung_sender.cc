#include "postgres/replication/hung_sender.h"

#include <fmt/core.h>

#include <utility>

#include "postgres/client/sql_text.h"

namespace outrider {

void HungSender::observe(std::int64_t pid, std::string_view wait_event, MonoTime now) {
  const bool is_blocked = wait_event == kBlockingWrite;
  if (std::exchange(pid_, pid) != pid || !is_blocked) decides_at_.reset();
  if (is_blocked && !decides_at_) decides_at_ = now + kGrace;
  hangs_ = decides_at_ && now >= *decides_at_;
}

std::string end_hung_sender_sql(const std::string& slot) {
  return fmt::format(
      R"(SELECT pg_terminate_backend(pid)
FROM pg_stat_activity
JOIN pg_replication_slots ON pid = active_pid
WHERE slot_name = {slot} AND wait_event = '{wait_event}')",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("wait_event", kBlockingWrite));
}

Error hung_sender_error(std::int64_t pid, std::string hint) {
  return transient(
      fmt::format("the walsender (process {}) hangs on its way out because its relay is not "
                  "reading, which can block the server's checkpoints or replay",
                  pid),
      std::move(hint), "SENDER_HUNG");
}

}  // namespace outrider
