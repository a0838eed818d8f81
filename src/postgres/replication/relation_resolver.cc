#include "postgres/replication/relation_resolver.h"

#include <chrono>
#include <memory>

#include "outrider/route/outbox_layout.h"
#include "postgres/preflight/table_facts_query.h"

namespace outrider {

Result<bool> RelationResolver::resolve(Change& change, Lsn lsn, Now now) {
  change_lsn_ = lsn;
  bool ready = true;
  if (auto* insert = std::get_if<Insert>(&change)) {
    Result<bool> resolved = resolve_insert(*insert, now);
    if (!resolved) {
      table_fault_ = true;
      return resolved;
    }
    ready = *resolved;
  } else if (const auto* begin = std::get_if<Begin>(&change)) {
    transaction_ = *begin;
    in_transaction_ = true;
    // wal2json also sends transactions of which its filter leaves nothing, so none slips by.
    ready = !partitions_.is_filtered() || watch_.gate().admits(begin->xid, now.mono);
  } else if (std::holds_alternative<Commit>(change)) {
    in_transaction_ = false;
    partitions_.passed(transaction_.commit_lsn);
  }
  if (!ready) {
    held_ = change;
  }
  return ready;
}

Result<bool> RelationResolver::resume(Change& change, Now now) {
  if (needs_facts_) {
    // The facts may be newer than the row, as they are for every reader of pgoutput.
    const std::optional<QueryResult> rows = watch_.take_lookup();
    if (!rows) return false;
    needs_facts_ = false;
    const Relation& relation = *std::get<Insert>(*held_).relation;
    relation.facts = std::make_shared<TableFacts>(take_table_facts(relation, *rows));
  } else if (watch_.gate().waiting_since()) {
    return false;
  }
  change = *std::exchange(held_, std::nullopt);
  return resolve(change, change_lsn_, now);
}

Result<bool> RelationResolver::resolve_insert(Insert& insert, Now now) {
  if (router_ == RouterKind::debezium && insert.relation->facts == nullptr) {
    needs_facts_ = true;
    watch_.look_up(table_facts_sql(*insert.relation));
    return false;
  }
  if (insert.change == nullptr || insert.change->truncated.empty()) {
    return resolve_table(*insert.relation, insert, now);
  }
  for (const Relation* relation : insert.change->truncated) {
    OUTRIDER_TRY(const bool ready, resolve_table(*relation, insert, now));
    if (!ready || insert.root != nullptr) {
      return ready;
    }
  }
  return true;
}

Result<bool> RelationResolver::resolve_table(const Relation& relation, Insert& insert, Now now) {
  CatalogGate& gate = watch_.gate();
  // Under pgoutput a renamed table's rows come under the new name, and a swapped or re-added one
  // brings a new layout: check the catalog before anything later can be confirmed.
  if (plugin_ == Plugin::pgoutput && catalog_.needs_look(relation)) {
    gate.reset();
    return gate.admits(transaction_.xid, now.mono);
  }
  OUTRIDER_TRY(const PartitionMap::Place place,
               partitions_.place(relation, change_lsn_, transaction_.commit_lsn));
  insert.root = place.root;
  if (place.kind != PartitionMap::Kind::unknown) {
    return true;
  }
  if (!gate.admits(transaction_.xid, now.mono)) {
    return false;
  }
  OUTRIDER_TRY(const bool unproven,
               partitions_.check_stranger(relation, change_lsn_, transaction_.commit_lsn));
  if (unproven) {
    note_({LogLevel::warn,
           "rows of a table that looks like the outbox are not relayed",
           {{"table", quote_table_name(relation.name)},
            {"lsn", transaction_.commit_lsn.to_string()},
            {"hint", "if they are no events, list it in source.foreign_tables"}}});
  }
  return true;
}

Result<> RelationResolver::check_timeout(Now now) const {
  constexpr std::chrono::seconds kGateTimeout{30};
  if (const auto since = watch_.gate().waiting_since(); since && now.mono > *since + kGateTimeout) {
    return fail(ErrorKind::transient,
                "the catalog could not be checked for the transaction at " +
                    transaction_.commit_lsn.to_string(),
                "see that the control connection works and no commit waits for a synchronous "
                "standby");
  }
  return {};
}

}  // namespace outrider
