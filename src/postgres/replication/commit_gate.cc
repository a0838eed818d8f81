#include "postgres/replication/commit_gate.h"

namespace outrider {

bool CommitGate::passes(const XLogData& data, MonoTime now) {
  using Outcome = StreamedTransactions::Outcome;
  switch (streamed_.take(data.wal_start, {data.payload.data(), data.payload.size()})) {
    case Outcome::passes:
      return true;
    case Outcome::taken:
      break;
    case Outcome::committed:
      commit_sent_at_ = data.sent_at;
      if (auto sql = check_.sql(streamed_.committed_trace(), streamed_.subtransactions())) {
        watch_.look_up(std::move(*sql));
        check_until_ = now + kCheckTimeout;
      }
      break;
    case Outcome::too_large:
      gave_up_ = "open transactions have more published rows than source.streaming_bytes_max holds";
      break;
    case Outcome::rolled_back:
      gave_up_ = "a savepoint was rolled back, after which the server may stream wrong rows";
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
  } else if (!RollbackCheck::passed(*answer)) {
    gave_up_ = "the server may have streamed a savepoint without reporting its rollback";
  }
}

XLogData CommitGate::next() {
  StreamedTransactions::Message& message = streamed_.next();
  return {message.wal_start, message.wal_start, commit_sent_at_, message.bytes};
}

}  // namespace outrider
