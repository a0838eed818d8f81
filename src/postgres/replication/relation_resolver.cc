#include "postgres/replication/relation_resolver.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "core/route/outbox_layout.h"
#include "postgres/catalog/suspect_facts.h"
#include "postgres/preflight/table_facts_query.h"

namespace outrider {

Result<bool> RelationResolver::resolve(Change& change, Lsn lsn, Now now) {
  change_lsn_ = lsn;
  Row row = Row::other;
  if (auto* insert = std::get_if<Insert>(&change)) {
    Result<Row> resolved = resolve_insert(*insert, now);
    if (!resolved) {
      table_fault_ = true;
      return fail(std::move(resolved).error());
    }
    row = *resolved;
    if (row == Row::other && begin_owed_) change = Skipped{};
  } else if (const auto* begin = std::get_if<Begin>(&change)) {
    row = resolve_begin(*begin, now) ? Row::other : Row::waits;
    if (begin_owed_) change = Skipped{};
  } else if (const auto* commit = std::get_if<Commit>(&change)) {
    change = resolve_commit(*commit);
  } else if (std::holds_alternative<LogicalMessage>(change) || refusal_) {
    row = Row::event;
  }
  if (row == Row::event && (begin_owed_ || !unchecked_.empty()) && !admits_event(now)) {
    row = Row::waits;
  }
  if (const auto* lone = std::get_if<LogicalMessage>(&change);
      lone != nullptr && !in_transaction_ && !watch_.gate().admits_message(lone->lsn, now.mono)) {
    row = Row::waits;
  }
  if (row == Row::waits || (row == Row::event && begin_owed_)) {
    held_ = change;
    if (row == Row::waits) return false;
    begin_owed_ = false;
    change = transaction_;
  } else if (refusal_) [[unlikely]] {
    return fail(*std::exchange(refusal_, std::nullopt));
  }
  return true;
}

Result<bool> RelationResolver::refuse(Error error, Change& change, Now now) {
  if (!begin_owed_) return fail(std::move(error));
  refusal_ = std::move(error);
  change = Skipped{};
  return resolve(change, change_lsn_, now);
}

// DDL can make wal2json's table filter miss an outbox table, so each transaction needs a check of
// the catalog. The gate extends that check to those that the server has left out for being empty.
bool RelationResolver::resolve_begin(const Begin& begin, Now now) {
  CatalogGate& gate = watch_.gate();
  transaction_ = begin;
  in_transaction_ = true;
  keepalive_end_ = Lsn();
  needs_check_ = partitions_.is_filtered();
  if (!needs_check_ && !partitions_.has_strangers() && unchecked_.empty()) [[likely]] {
    return true;
  }
  if (!gate.has_looked() || unchecked_.full()) return admits_event(now);
  begin_owed_ = !unchecked_.empty() || !gate.sees(begin.xid);
  return true;
}

Change RelationResolver::resolve_commit(const Commit& commit) {
  in_transaction_ = false;
  if (!std::exchange(begin_owed_, false)) {
    partitions_.passed(transaction_.commit_lsn);
    return commit;
  }
  if (needs_check_) {
    unchecked_.add({transaction_.xid, transaction_.commit_lsn, commit.commit_end_lsn});
    (void)watch_.gate().admits_later(transaction_.xid);
  }
  return Keepalive{.wal_end = unchecked_.hold_back(commit.commit_end_lsn),
                   .replaces_transaction = true};
}

/// Returns whether the next outbox event may be delivered: only once a catalog check shows that no
/// outbox rows of its own or an earlier transaction were wrongly filtered out.
bool RelationResolver::admits_event(Now now) {
  CatalogGate& gate = watch_.gate();
  if (const auto last = unchecked_.release([&](auto xid) { return gate.admits(xid, now.mono); })) {
    partitions_.passed(last->commit_lsn);
  }
  return unchecked_.empty() &&
         (!in_transaction_ || !needs_check_ || gate.admits(transaction_.xid, now.mono));
}

Lsn RelationResolver::hold_back(Lsn wal_end) {
  if (begin_owed_) return {};
  keepalive_passed_ = watch_.gate().admit_position(wal_end);
  if (!in_transaction_) keepalive_end_ = wal_end;
  return unchecked_.hold_back(keepalive_passed_);
}

Lsn RelationResolver::release() {
  if (unchecked_.empty()) return hold_back(keepalive_end_);
  const auto last =
      unchecked_.release([this](auto xid) { return watch_.gate().admits_later(xid); });
  if (last) partitions_.passed(last->commit_lsn);
  return last ? last->end : Lsn();
}

void RelationResolver::drop_held() {
  held_.reset();
  refusal_.reset();
}

Result<bool> RelationResolver::resume(Change& change, Now now) {
  if (lookup_ != Lookup::none) {
    const std::optional<QueryResult> rows = watch_.take_lookup();
    if (!rows) return false;
    const Lookup answered = std::exchange(lookup_, Lookup::none);
    if (answered == Lookup::lineage) {
      lineage_ = take_lineage(*rows);
    } else if (answered == Lookup::stood_alone) {
      stood_alone_ = !rows->rows.empty();
    } else if (answered == Lookup::renamed_root) {
      doubt_renamed_root(*rows, now);
    } else {
      // The catalog query returns the table's current column definitions, which may be newer than
      // the streamed row. Every pgoutput client has this limitation.
      const Relation& relation = *std::get<Insert>(*held_).relation;
      relation.facts = std::make_shared<TableFacts>(take_table_facts(relation, *rows));
    }
  } else if (watch_.gate().waiting_since()) {
    return false;
  }
  change = *std::exchange(held_, std::nullopt);
  Result<bool> resolved = resolve(change, change_lsn_, now);
  lineage_.reset();
  stood_alone_.reset();
  return resolved;
}

Result<RelationResolver::Row> RelationResolver::resolve_insert(Insert& insert, Now now) {
  Row row = Row::other;
  if (insert.change == nullptr || insert.change->truncated.empty()) {
    OUTRIDER_TRY(row, resolve_table(*insert.relation, insert, now));
  } else {
    for (const Relation* relation : insert.change->truncated) {
      OUTRIDER_TRY(row, resolve_table(*relation, insert, now));
      if (row != Row::other) break;
    }
  }
  if (row == Row::event && router_ == RouterKind::debezium && insert.relation->facts == nullptr) {
    lookup_ = Lookup::table_facts;
    watch_.look_up(table_facts_sql(*insert.relation));
    return Row::waits;
  }
  return row;
}

Result<RelationResolver::Row> RelationResolver::resolve_table(const Relation& relation,
                                                              Insert& insert, Now now) {
  using Kind = PartitionMap::Kind;
  CatalogGate& gate = watch_.gate();
  OUTRIDER_TRY(const PartitionMap::Place place,
               partitions_.place(relation, change_lsn_, transaction_.commit_lsn));
  insert.root = place.root;
  // Under pgoutput, a new name or column layout can mean that the table was renamed, replaced or
  // re-added to the publication. Check the catalog before any later LSN can be confirmed.
  if (place.changed && plugin_ == Plugin::pgoutput) [[unlikely]] {
    gate.reset();
    (void)gate.admits(transaction_.xid, now.mono);
    return Row::waits;
  }
  if (place.kind == Kind::own || place.kind == Kind::leaf) return Row::event;
  if (place.kind == Kind::foreign) return Row::other;
  if (place.kind == Kind::stranger && begin_owed_) {
    needs_check_ = true;
    return Row::other;
  }
  if (!gate.admits(transaction_.xid, now.mono)) return Row::waits;
  if (place.kind != Kind::unknown) return place.kind == Kind::matched ? Row::event : Row::other;
  return resolve_stranger(relation);
}

/// Decides about a table that has the columns of an event, and that no look has found as a member.
Result<RelationResolver::Row> RelationResolver::resolve_stranger(const Relation& relation) {
  const std::optional<Lineage> lineage = std::exchange(lineage_, std::nullopt);
  const std::optional<bool> stood_alone = std::exchange(stood_alone_, std::nullopt);
  if (!lineage && !stood_alone && partitions_.needs_lineage(relation.name, change_lsn_)) {
    lookup_ = Lookup::lineage;
    watch_.look_up(lineage_sql(relation.name, watch_.slot_name()));
    return Row::waits;
  }
  const bool is_theirs = lineage && partitions_.is_of_other_pipeline(relation.name, *lineage);
  Result<bool> checked = partitions_.check_stranger(relation, change_lsn_, transaction_.commit_lsn,
                                                    is_theirs || stood_alone.value_or(false));
  // A crash or a failover empties the trigger's log, and then the catalog has to tell.
  if (!checked && !stood_alone && partitions_.has_trigger()) {
    lookup_ = Lookup::stood_alone;
    watch_.look_up(stood_alone_sql(relation.name, transaction_.xid, watch_.slot_name()));
    return Row::waits;
  }
  OUTRIDER_TRY(const bool unproven, std::move(checked));
  if (unproven) {
    note_({LogLevel::warn,
           "rows of a table that looks like the outbox are not relayed",
           {{"table", quote_table_name(relation.name)},
            {"lsn", transaction_.commit_lsn.to_string()},
            {"hint",
             "if they are events, also of a table that was taken out too early, let outbox.tables "
             "cover it: the relay then opens a gap, and prints the command that sends them; if "
             "not, list it in source.foreign_tables"}}});
  }
  if (unproven && plugin_ == Plugin::pgoutput) {
    lookup_ = Lookup::renamed_root;
    watch_.look_up(renamed_root_sql(relation.oid, watch_.slot_name()));
    return Row::waits;
  }
  return Row::other;
}

// pgoutput does not announce a partitioned table's new name, so one that was renamed may have been
// the outbox for some of the rows that are skipped.
void RelationResolver::doubt_renamed_root(const QueryResult& rows, Now now) {
  if (rows.rows.empty()) return;
  const QualifiedName name{rows.text(0, "nspname"), rows.text(0, "relname")};
  if (partitions_.rule().matches(name)) return;
  Gap gap;
  gap.table = quote_table_name(name);
  gap.from = transaction_.commit_time;
  gap.until = gap.found_at = std::max(now.wall, gap.from);
  gap.cause =
      "partitioned table " + gap.table + " was renamed, and may have been the outbox for a while";
  gap.rows_may_be_gone = true;
  note_({LogLevel::warn,
         "cannot rule out missing rows: " + gap.cause,
         {{"hint",
           "if " + gap.table +
               " holds events, insert them into the outbox; then run \"outrider gaps accept\""}},
         ErrorCause::other,
         true});
  watch_.gaps().open(std::move(gap));
}

Result<> RelationResolver::check_timeout(Now now) const {
  constexpr std::chrono::seconds kGateTimeout{30};
  if (const auto since = watch_.gate().waiting_since(); since && now.mono > *since + kGateTimeout) {
    return fail(
        ErrorKind::transient,
        "the catalog could not be checked for the transaction at " +
            transaction_.commit_lsn.to_string(),
        "check that the control connection works and no commit waits for a synchronous standby");
  }
  return {};
}

}  // namespace outrider
