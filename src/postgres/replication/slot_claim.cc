#include "postgres/replication/slot_claim.h"

#include <fmt/format.h>

#include "postgres/client/sql_text.h"
#include "postgres/client/sqlstate.h"

namespace outrider {
namespace {

std::string claim_key_sql(const std::string& slot) {
  return "pg_catalog.hashtextextended(" + quote_literal("outrider reconnects to " + slot) + ", 0)";
}

}  // namespace

// The slot is looked at under the lock, so that no reconnect can fall between the two answers.
std::string slot_claimed_sql(const std::string& slot) {
  return fmt::format(
      R"(SELECT CASE WHEN pg_catalog.pg_try_advisory_xact_lock_shared({key})
  THEN EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = {slot} AND active
               AND confirmed_flush_lsn IS NOT NULL)
  ELSE true END AS claimed)",
      fmt::arg("key", claim_key_sql(slot)), fmt::arg("slot", quote_literal(slot)));
}

// The transaction has neither an xid nor a snapshot while it is idle, so it does not delay vacuum.
void SlotClaim::take(Now now) {
  release();
  const auto on_answer = [](const Answer& answer, Now) -> Result<> {
    if (answer.error) return fail(classify_server_error("cannot take the lock", *answer.error));
    return {};
  };
  release_on_error(runner_.open(now, [this, on_answer](Now at) {
    return runner_.submit(fmt::format(
                              R"(BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL idle_in_transaction_session_timeout = '30s';
SELECT pg_catalog.pg_advisory_xact_lock({key}))",
                              fmt::arg("key", claim_key_sql(slot_))),
                          at, SqlRunner::Timeout(0), on_answer);
  }));
}

void SlotClaim::drive(Now now) {
  if (!runner_.closed()) release_on_error(runner_.drive(now));
}

void SlotClaim::release_on_error(const Result<>& result) {
  if (result) return;
  release();
  note_({LogLevel::warn,
         "the slot is not reserved during the reconnect; a standby relay may take over and repeat "
         "events, and none is lost",
         {{"error", describe(result.error())}}});
}

}  // namespace outrider
