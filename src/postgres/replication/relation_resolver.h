// RelationResolver decides which outbox table a change belongs to, and holds the change back if
// that takes a catalog query.
//
// Events can be missed if the server's table filter is outdated, or if a skipped table with outbox
// columns becomes a partition or child of an outbox. While that is possible, a Begin is held back
// until its transaction's first event, so that unrelated transactions do not cost a query each.
// There is one resolver per replication connection; the objects it refers to must outlive it.
// Thread: loop. Limits: one held change, for 30 s at most. The caller must not read further
// meanwhile, since the change points into the connection's buffer.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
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

  /// Determines which outbox table, if any, the change at `lsn` belongs to. Returns false if the
  /// change is held back until a catalog query answers.
  Result<bool> resolve(Change& change, Lsn lsn, Now now);
  /// Retries the held change if the catalog has answered. Returns false if it is still held.
  Result<bool> resume(Change& change, Now now);
  /// Reports a row that cannot be decoded. If its transaction's Begin was held back, the Begin is
  /// delivered first, then the error.
  Result<bool> refuse(Error error, Change& change, Now now);
  void drop_held();

  /// Returns as much of a keepalive's `wal_end` as may be confirmed to the slot, or an invalid Lsn
  /// while an earlier transaction awaits a catalog check.
  Lsn hold_back(Lsn wal_end);
  /// Returns whether release() has an LSN to confirm: the catalog has now been checked for DDL in a
  /// snapshot that sees the oldest held-back transaction, or beyond a keepalive's position.
  bool can_release() const {
    if (!unchecked_.empty()) return watch_.gate().sees(unchecked_.oldest_xid());
    return keepalive_passed_ < std::min(keepalive_end_, watch_.gate().checked_until());
  }
  Lsn release();

  bool holding() const { return held_.has_value(); }
  /// Returns whether the held change no longer waits for a catalog query. Requires holding().
  bool can_resume() const { return lookup_ == Lookup::none && !watch_.gate().waiting_since(); }
  bool in_transaction() const { return in_transaction_; }
  /// Whether the last error concerns only a table, so that the connection is still usable.
  bool take_table_fault() { return std::exchange(table_fault_, false); }
  /// Fails with a transient error once a transaction has waited too long for a catalog query.
  Result<> check_timeout(Now now) const;

 private:
  enum class Row : std::uint8_t { waits, event, other };
  enum class Lookup : std::uint8_t { none, table_facts, lineage, stood_alone, renamed_root };

  bool resolve_begin(const Begin& begin, Now now);
  Change resolve_commit(const Commit& commit);
  Result<Row> resolve_insert(Insert& insert, Now now);
  Result<Row> resolve_table(const Relation& relation, Insert& insert, Now now);
  Result<Row> resolve_stranger(const Relation& relation);
  void doubt_renamed_root(const QueryResult& rows, Now now);
  bool admits_event(Now now);

  const Plugin plugin_;
  const RouterKind router_;
  PartitionMap& partitions_;
  StreamWatch& watch_;
  const NoteSink& note_;

  Begin transaction_;  ///< The transaction being received.
  bool in_transaction_ = false;
  bool begin_owed_ = false;  ///< True if the current transaction's Begin is still held back.
  /// True if an outdated table filter may have hidden rows of the current transaction.
  bool needs_check_ = false;
  UncheckedCommits unchecked_;
  /// The last keepalive since the last Begin, and how much of it the gate has let pass.
  Lsn keepalive_end_;
  Lsn keepalive_passed_;
  Lsn change_lsn_;
  std::optional<Change> held_;
  std::optional<Error> refusal_;  ///< The decoding error to return in place of the held change.
  /// The catalog query about its table that the held change awaits.
  Lookup lookup_ = Lookup::none;
  // These hold that query's answer, while the change is resolved again.
  std::optional<Lineage> lineage_;
  std::optional<bool> stood_alone_;
  bool table_fault_ = false;
};

}  // namespace outrider
