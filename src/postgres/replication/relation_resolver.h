// RelationResolver: decides which outbox table a change belongs to, and holds the change back while
// the catalog has to be asked first.
//
// While the server's table filter or a skipped look-alike table could hide events, a Begin is held
// back until the transaction's first event, so that other people's commits cause no query each.
// One per replication connection. What it consults outlives it. Thread: loop. Limits: one held
// change, for 30 s at most; the caller must not read on meanwhile, since the change points into the
// connection's buffer.
#pragma once

#include <optional>
#include <utility>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "outrider/model/change.h"
#include "postgres/catalog/partition_map.h"
#include "postgres/client/notes.h"
#include "postgres/replication/stream_watch.h"
#include "postgres/replication/unchecked_commits.h"

namespace outrider {

class RelationResolver {
 public:
  RelationResolver(Plugin plugin, RouterKind router, PartitionMap& partitions, StreamWatch& watch,
                   const NoteSink& note)
      : plugin_(plugin), router_(router), partitions_(partitions), watch_(watch), note_(note) {}

  /// Sets the outbox table of a row that was written at `lsn`. False: the change is held.
  Result<bool> resolve(Change& change, Lsn lsn, Now now);
  /// Resolves the held change again if the catalog has answered. False: it is still held.
  Result<bool> resume(Change& change, Now now);
  /// For a row that cannot be decoded, which counts as an event. The error comes back after Begin.
  Result<bool> refuse(Error error, Change& change, Now now);
  void drop_held();

  /// How much of a keepalive's position may be passed on; invalid: nothing yet.
  Lsn hold_back(Lsn wal_end) { return begin_owed_ ? Lsn() : unchecked_.hold_back(wal_end); }
  /// Whether release() has a position that was held back.
  bool can_release() const {
    return !unchecked_.empty() && watch_.gate().sees(unchecked_.oldest_xid());
  }
  Lsn release();

  bool holding() const { return held_.has_value(); }
  /// While holding: resume() would get further.
  bool can_resume() const { return !needs_facts_ && !watch_.gate().waiting_since(); }
  bool in_transaction() const { return in_transaction_; }
  /// After an error: it is about a table, and the connection is still good.
  bool take_table_fault() { return std::exchange(table_fault_, false); }
  /// Errors: `transient` once a transaction has waited too long for the catalog.
  Result<> check_timeout(Now now) const;

 private:
  enum class Row : std::uint8_t { waits, event, other };

  bool resolve_begin(const Begin& begin, Now now);
  Change resolve_commit(const Commit& commit);
  Result<Row> resolve_insert(Insert& insert, Now now);
  Result<Row> resolve_table(const Relation& relation, Insert& insert, Now now);
  bool admits_event(Now now);

  const Plugin plugin_;
  const RouterKind router_;
  PartitionMap& partitions_;
  StreamWatch& watch_;
  const NoteSink& note_;

  Begin transaction_;  ///< The one being received.
  bool in_transaction_ = false;
  bool begin_owed_ = false;   ///< The core has not been given its Begin.
  bool needs_check_ = false;  ///< Rows of it may have been left out wrongly.
  UncheckedCommits unchecked_;
  Lsn change_lsn_;
  std::optional<Change> held_;
  std::optional<Error> refusal_;  ///< Takes the place of `held_`.
  bool needs_facts_ = false;      ///< `held_` waits for its table's TableFacts.
  bool table_fault_ = false;
};

}  // namespace outrider
