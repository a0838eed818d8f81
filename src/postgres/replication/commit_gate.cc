#include "postgres/replication/commit_gate.h"

#include <cstdint>
#include <string>
#include <vector>

#include "outrider/base/text.h"

namespace outrider {
namespace {

// Returns a query for whether none of the subtransactions `xids` was aborted. Streamed xids lack
// the epoch, so each is widened to the 64-bit xid nearest the current one. The status "in progress"
// is accepted, since the server sends a commit before it becomes visible.
std::string none_aborted_sql(const std::vector<std::uint32_t>& xids) {
  const std::string list = join(xids, ",", [](std::uint32_t xid) { return std::to_string(xid); });
  return "SELECT pg_catalog.bool_and((pg_catalog.pg_xact_status((present + "
         "((x - present + 2147483648) & 4294967295) - 2147483648)::text::xid8) <> 'aborted') "
         "IS TRUE) AS none_aborted FROM pg_catalog.unnest('{" +
         list +
         "}'::bigint[]) x, CAST(pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())::text"
         " AS bigint) present";
}

}  // namespace

bool CommitGate::passes(const XLogData& data, MonoTime now) {
  using Outcome = StreamedTransactions::Outcome;
  switch (streamed_.take(data.wal_start, {data.payload.data(), data.payload.size()})) {
    case Outcome::passes:
      return true;
    case Outcome::taken:
      break;
    case Outcome::committed:
      commit_sent_at_ = data.sent_at;
      if (const auto xids = streamed_.subtransactions(); !xids.empty()) {
        watch_.look_up(none_aborted_sql(xids));
        check_until_ = now + kCheckTimeout;
      }
      break;
    case Outcome::too_large:
      gave_up_ = "open transactions have more published rows than source.streaming_bytes_max holds";
      break;
    case Outcome::has_message:
      gave_up_ = "the transaction has a logical message, which a savepoint could roll back unseen";
      break;
    case Outcome::malformed:
      gave_up_ = "the server streamed a message that does not fit the protocol";
      break;
  }
  return false;
}

void CommitGate::drive(MonoTime now) {
  if (!check_until_) return;
  const std::optional<QueryResult> answer = watch_.take_lookup();
  if (!answer && now < *check_until_) return;
  check_until_.reset();
  if (!answer) {
    gave_up_ = "the server did not say in time whether its savepoints were rolled back";
  } else if (answer->text(0, "none_aborted") != "t") {
    gave_up_ = "the server streamed rows of a savepoint without reporting its rollback";
  }
}

XLogData CommitGate::next() {
  StreamedTransactions::Message& message = streamed_.next();
  return {message.wal_start, message.wal_start, commit_sent_at_, message.bytes};
}

}  // namespace outrider
