// Failovers, slots that are dropped, remade or advanced, and what the operator does about a gap.
#include <algorithm>
#include <string_view>
#include <utility>

#include "sim/sim_world.h"

namespace outrider::sim {
namespace {

bool is_gap(const Error& error) { return error.code.starts_with("SLOT_"); }

/// The range that a message gives as "WHAT between FROM and TO", as an operator would read it.
std::optional<std::pair<Lsn, Lsn>> range_in(std::string_view text, const std::string& what) {
  const std::size_t at = text.find(what + " between ");
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + what.size());
  const auto next_lsn = [&text](std::string_view word) {
    text.remove_prefix(word.size());
    const std::string_view lsn = text.substr(0, text.find(' '));
    text.remove_prefix(lsn.size());
    return Lsn::parse(lsn).value();
  };
  const Lsn from = next_lsn(" between ");
  return std::pair(from, next_lsn(" and "));
}

}  // namespace

/// Until the first checkpoint a relay has nothing to compare the slot with.
void SimWorld::slot_faults() {
  if (!db_.has_slot && slot_.replaced && chance(odds_.remake_slot)) {
    remake_slot();
  }
  if (!broker_.stored || slot_.replaced) return;
  if (chance(odds_.failover)) {
    fail_over();
  } else if (chance(odds_.failover / 3)) {
    source_->cut_for_good();
    replace_slot();
  }
}

void SimWorld::fail_over() {
  source_->cut_for_good();
  const Lsn last_fork = db_.forks.empty() ? Lsn() : db_.forks.rbegin()->second;
  for (std::uint64_t lacks = chance(0.5) ? pick(1, 4) : 0;
       lacks > 0 && !db_.wal.empty() && db_.wal.back().commit_lsn > last_fork; --lacks) {
    db_.wal.pop_back();
    db_.wal_end =
        std::max(last_fork, db_.wal.empty() ? Database::kBegin : db_.wal.back().commit_end_lsn);
  }
  db_.forks[db_.timeline++] = db_.wal_end;
  db_.confirmed = db_.saved_confirmed = std::min(db_.saved_confirmed, db_.wal_end);
  invariants_.restored(db_.confirmed, db_.wal_end);
  receipts_->server_replaced();
  db_.receipts.lose_from(db_.wal_end);
  db_.receipts.skip_to(std::max(db_.confirmed, slot_at_start_));
  now_.wall += std::chrono::seconds(2);
  if (chance(0.6)) {
    replace_slot();
  }
}

void SimWorld::replace_slot() {
  slot_.replaced = true;
  db_.has_slot = false;
  db_.receipts.skip_to(db_.wal_end);
  for (std::uint64_t n = pick(0, 3); n > 0; --n) {
    commit_transaction();
  }
  if (chance(0.6)) {
    remake_slot();
  }
}

/// Creating a slot writes a WAL record, after which the slot begins.
void SimWorld::remake_slot() {
  db_.has_slot = true;
  db_.wal_end = Lsn::from_wire(db_.wal_end.to_wire() + 56);
  db_.confirmed = db_.saved_confirmed = db_.wal_end;
}

bool SimWorld::slot_justifies(const Error& error) const {
  return (slot_.replaced && is_gap(error)) || (db_.timeline > 1 && error.code == "SERVER_PROMOTED");
}

/// Mostly a supervisor starts the relay again, and nobody has accepted anything.
void SimWorld::answer_gap(const Error& error) {
  if (!is_gap(error)) return;
  if (chance(0.2)) {
    slot_.accepting = true;
  } else if (chance(0.1)) {
    broker_.stored.reset();
    slot_.forgotten = true;
  }
}

/// A new process may pass a gap unreported only if the operator has deleted the checkpoint.
void SimWorld::on_stream_start(Lsn from, bool resumed) {
  invariants_.trace(from.to_wire());
  if (!resumed && slot_.forgotten) {
    invariants_.reported_gap(Lsn(), db_.confirmed);
  }
}

void SimWorld::on_slot_verdict(bool /*adopted*/, const std::vector<Error>& warnings) {
  for (const Error& each_warning : warnings) {
    if (!each_warning.events_may_be_missing) continue;  // Only a reported gap excuses a loss.
    const std::string& warning = each_warning.message;
    if (const auto gap = range_in(warning, "rows committed"); gap && slot_.replaced) {
      invariants_.reported_gap(gap->first, gap->second);
    }
    // Only a non-transactional message lacks the commit time that would expose a restore.
    const auto skipped = restored_ ? range_in(warning, "events") : std::nullopt;
    for (const Transaction& each : db_.wal) {
      if (skipped && each.alone && each.commit_lsn >= skipped->first &&
          each.commit_lsn < skipped->second) {
        invariants_.reported_gap(each.commit_lsn, each.commit_end_lsn);
      }
    }
  }
}

}  // namespace outrider::sim
