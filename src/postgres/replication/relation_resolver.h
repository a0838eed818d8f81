// RelationResolver: decides which outbox table a change belongs to, and holds the change back while
// the catalog has to be asked first.
//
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
#include "postgres/catalog/catalog_watch.h"
#include "postgres/catalog/partition_map.h"
#include "postgres/client/notes.h"
#include "postgres/replication/stream_watch.h"

namespace outrider {

class RelationResolver {
 public:
  RelationResolver(Plugin plugin, RouterKind router, PartitionMap& partitions,
                   CatalogWatch& catalog, StreamWatch& watch, const NoteSink& note)
      : plugin_(plugin),
        router_(router),
        partitions_(partitions),
        catalog_(catalog),
        watch_(watch),
        note_(note) {}

  /// Sets the outbox table of a row that was written at `lsn`. False: the change is held.
  Result<bool> resolve(Change& change, Lsn lsn, Now now);
  /// Resolves the held change again if the catalog has answered. False: it is still held.
  Result<bool> resume(Change& change, Now now);
  void drop_held() { held_.reset(); }

  bool holding() const { return held_.has_value(); }
  /// While holding: resume() would get further.
  bool can_resume() const { return !needs_facts_ && !watch_.gate().waiting_since(); }
  bool in_transaction() const { return in_transaction_; }
  /// After an error: it is about a table, and the connection is still good.
  bool take_table_fault() { return std::exchange(table_fault_, false); }
  /// Errors: `transient` once a transaction has waited too long for the catalog.
  Result<> check_timeout(Now now) const;

 private:
  Result<bool> resolve_insert(Insert& insert, Now now);
  Result<bool> resolve_table(const Relation& relation, Insert& insert, Now now);

  const Plugin plugin_;
  const RouterKind router_;
  PartitionMap& partitions_;
  CatalogWatch& catalog_;
  StreamWatch& watch_;
  const NoteSink& note_;

  Begin transaction_;  ///< The one being received.
  bool in_transaction_ = false;
  Lsn change_lsn_;
  std::optional<Change> held_;
  bool needs_facts_ = false;  ///< `held_` waits for its table's TableFacts.
  bool table_fault_ = false;
};

}  // namespace outrider
