#include "postgres/preflight/slot_trial.h"

#include <fmt/core.h>

#include <chrono>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

using Finding = SlotTrial::Finding;

constexpr std::chrono::milliseconds kTrialPause{250};
constexpr char kObjectInUse[] = "55006";

/// The first notices come at once, so a long way through the WAL may be cut short.
std::string slot_trial_sql(const std::string& slot) {
  return fmt::format(
      R"(SET LOCAL client_min_messages = debug1;
SET LOCAL statement_timeout = '3s';
SELECT pg_catalog.pg_replication_slot_advance(slot_name, confirmed_flush_lsn)
FROM pg_catalog.pg_replication_slots
WHERE slot_name = {slot} AND confirmed_flush_lsn IS NOT NULL)",
      fmt::arg("slot", quote_literal(slot)));
}

SlotTrial trial_of(const SnapshotNotices& notices, const Answer& answer) {
  if (notices.consistent_point().is_valid()) {
    return {notices.cuts_transactions() ? Finding::cuts_transactions : Finding::whole};
  }
  if (answer.error) {
    const bool stalls = answer.error->sqlstate == kObjectInUse || notices.is_building();
    return stalls ? SlotTrial{Finding::stalls} : SlotTrial{Finding::unknown, answer.error->message};
  }
  if (notices.is_building()) return {Finding::skips_commits};
  return {Finding::unknown, "the server has named no consistent point before the slot's position"};
}

}  // namespace

bool may_try_own_slot(const ServerFacts& server) {
  const std::optional<SlotFacts>& slot = server.slot;
  return slot && slot->database == server.database && !slot->active && !slot->is_invalidated() &&
         !server.in_recovery;
}

Result<SlotTrial> try_slot(SqlSession& session, const std::string& slot,
                           std::chrono::milliseconds timeout) {
  for (std::chrono::milliseconds waited{0};; waited += kTrialPause) {
    OUTRIDER_TRY(session.send(slot_trial_sql(slot), kStatementTimeout));
    OUTRIDER_TRY(const Answer answer, session.receive());
    // Class 55 covers a slot that is in use, or was advanced after its position had been read.
    const bool is_busy = answer.error && answer.error->sqlstate.starts_with("55") &&
                         !session.snapshot_notices().has_begun();
    if (!is_busy || waited >= timeout) {
      return trial_of(session.snapshot_notices(), answer);
    }
    OUTRIDER_TRY(session.pause(kTrialPause));
  }
}

}  // namespace outrider
