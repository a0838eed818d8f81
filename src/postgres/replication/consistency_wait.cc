#include "postgres/replication/consistency_wait.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "postgres/replication/replication_protocol.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kConsistencyPingInterval{5};
constexpr std::chrono::seconds kConsistencySilenceMax{60};

}  // namespace

Error snapshot_wait_error(const std::string& transaction) {
  return with_gap(transient(
      "the server lacks the slot's snapshot, and skips every commit until " + transaction + " ends",
      "end that transaction soon; the relay then recovers the skipped rows, or reports their gap",
      kLockNotAvailable));
}

ConsistencyWait::ConsistencyWait(ReplicationStream& stream, Now now)
    : stream_(stream), next_ping_(now.mono + kConsistencyPingInterval) {
  stream_.set_reading(true);
  stream_.begin(now);
}

Result<bool> ConsistencyWait::drive(Now now) {
  OUTRIDER_TRY(stream_.drive(now));
  for (stream_.receive_notices(now); !is_over(); stream_.receive_notices(now)) {
    auto pulled = stream_.pull(now);
    if (!pulled) return fail(explained(std::move(pulled).error()));
    if (pulled->what != ReplicationStream::Pulled::What::message) break;
    OUTRIDER_TRY(const ServerMessage message, parse_server_message(pulled->message));
    const auto* const keepalive = std::get_if<PrimaryKeepalive>(&message);
    if (keepalive == nullptr || is_over()) {
      stream_.repeat_message();
      return true;
    }
    // A server that shuts down waits until its client has at least received everything.
    if (keepalive->reply_requested) stream_.send_status({keepalive->wal_end, Lsn()}, false, now);
  }
  if (is_over()) return true;
  if (now.mono - stream_.last_heard() >= kConsistencySilenceMax) {
    stream_.close();
    return fail(transient("the server has not begun to decode the slot, and is silent"));
  }
  if (now.mono >= next_ping_) {
    next_ping_ = now.mono + kConsistencyPingInterval;
    stream_.send_status({}, true, now);
  }
  return false;
}

std::optional<MonoTime> ConsistencyWait::deadline() const {
  return stream_.has_buffered() ? MonoTime() : earliest(next_ping_, stream_.deadline());
}

Error ConsistencyWait::explained(Error error) const {
  if (error.code != kLockNotAvailable || !notices().is_building()) return error;
  return snapshot_wait_error("a long transaction");
}

void ConsistencyWait::describe(OpenedSlot& slot) const {
  const Lsn point = notices().consistent_point();
  slot.consistent_point = point;
  slot.start_lsn = std::max(slot.start_lsn, point);
  slot.server_wal_end = std::max(slot.server_wal_end, point);
  // A new slot may take another's snapshot too, but it begins after the transactions that this
  // cuts. Only a slot that has come through a promotion, or that skips, can be a mere copy.
  const auto is_later = [this](const auto& fork) { return fork.second > notices().restart_lsn(); };
  const bool may_be_copy =
      point > slot.plan.confirmed_flush_lsn || std::ranges::any_of(slot.forks, is_later);
  slot.cuts_transactions = notices().cuts_transactions() && may_be_copy;
}

}  // namespace outrider
