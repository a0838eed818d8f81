#include "sim/fake_receipts.h"

#include <algorithm>
#include <array>

#include "postgres/cleanup/removal_rule.h"
#include "sim/chance.h"
#include "sim/sim_world.h"

namespace outrider::sim {

void ReceiptTables::lose_from(Lsn fork) {
  for (; !writes.empty() && writes.back().at > fork; writes.pop_back()) {
    pipeline = writes.back().before;
    for (const std::string& id : writes.back().new_receipts) sent.erase(id);
  }
  std::erase_if(outbox, [fork](const auto& row) { return row.second >= fork; });
}

void ReceiptTables::skip_to(Lsn slot) {
  for (const auto& [id, commit_lsn] : outbox) {
    if (commit_lsn >= pipeline.position && commit_lsn < slot) unreplayable.insert(id);
  }
}

// The clean-up keeps the earlier rows. A person who has checked them removes those that arrived.
void ReceiptTables::clean_up(Invariants& invariants) {
  const auto sql = [](bool fact) { return fact ? "true" : "false"; };
  std::erase_if(outbox, [&](const auto& row) {
    const std::string& id = row.first;
    if (earlier.contains(id) && invariants.is_durable(id)) return true;
    const std::array evidence = {RowEvidence{"true", sql(sent.contains(id))}};
    const bool goes = removal_condition(evidence) == "true";
    if (goes && !invariants.is_durable(id)) {
      invariants.breach("the clean-up deletes row " + id + ", which was never sent");
    }
    return goes;
  });
}

void ReceiptTables::expect_no_delivered_row(Invariants& invariants) const {
  for (const auto& [id, commit_lsn] : outbox) {
    if (invariants.is_durable(id) && !unreplayable.contains(id)) {
      invariants.breach("row " + id + " was delivered, but has no receipt and stays for good");
    }
  }
}

void FakeReceipts::open(const SlotIdentity& /*identity*/, Now /*now*/) {
  withdraw();
  is_superseded_ = false;
  state_ = State::busy;
}

void FakeReceipts::claim(std::string_view writer, bool anew) {
  writer_ = writer;
  is_claimed_ = true;
  anew_ = anew;
  state_ = State::busy;
}

void FakeReceipts::withdraw() {
  state_ = State::closed;
  is_claimed_ = false;
  wanted_ = durable_ = Lsn();
}

bool FakeReceipts::identify(const Insert& insert, std::string& row) {
  row = insert.values[insert.values.size() - 5].text;
  return !happens(random_, 0.02);
}

void FakeReceipts::add(std::string_view row) {
  pending_.emplace_back(row);
  if (!invariants_.is_durable(pending_.back())) {
    invariants_.breach("row " + pending_.back() + " gets a receipt, but is not durable");
  }
}

void FakeReceipts::save(Lsn position, std::uint64_t /*events*/, SaveMode /*mode*/) {
  if (state_ == State::open) wanted_ = std::max(wanted_, position);
}

Result<> FakeReceipts::drive(Now now) {
  ReceiptTables& tables = db_.receipts;
  if (now.mono < std::max(db_.down_until, tables.down_until) || happens(random_, 0.6)) return {};
  if (is_superseded_ && state_ != State::closed) {
    withdraw();
    return fail(ErrorKind::transient, "the receipts belong to another server");
  }
  ReceiptTables::Pipeline& stored = tables.pipeline;
  if (state_ == State::busy && !is_claimed_) {
    loaded_ = {!stored.position.is_valid(), stored.position, stored.timeline != db_.timeline,
               false};
    loaded_.writer = stored.writer;
    state_ = State::loaded;
  } else if (state_ == State::busy) {
    tables.writes.push_back({db_.wal_end, stored, {}});
    stored.writer = writer_;
    if (anew_) {
      stored.position = Lsn();
      for (const auto& [id, commit_lsn] : tables.outbox) tables.earlier.insert(id);
    }
    durable_ = stored.position;
    state_ = State::open;
  } else if (has_unwritten() || wanted_ > durable_) {
    write();
  }
  return {};
}

void FakeReceipts::write() {
  ReceiptTables& tables = db_.receipts;
  tables.writes.push_back({db_.wal_end, tables.pipeline, {}});
  for (const std::string& id : pending_) {
    if (tables.sent.insert(id).second) tables.writes.back().new_receipts.push_back(id);
  }
  if (wanted_ > durable_) {
    tables.pipeline.position = wanted_;
    tables.pipeline.timeline = db_.timeline;
  }
  if (happens(random_, 0.1)) return;  // The answer is lost.
  pending_.clear();
  durable_ = std::max(durable_, wanted_);
}

void SimWorld::receipt_faults() {
  if (chance(0.05)) db_.receipts.outbox["hidden " + std::to_string(next_id_++)] = db_.wal_end;
  if (chance(odds_.place_outage)) {
    db_.receipts.down_until = now_.mono + std::chrono::milliseconds(pick(0, 500));
  }
  if (chance(0.05)) db_.receipts.clean_up(invariants_);
}

}  // namespace outrider::sim
