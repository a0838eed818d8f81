// The outbox table as a snapshot shows it: pages of a few rows, until the session is lost.
#include <algorithm>
#include <utility>

#include "sim/chance.h"
#include "sim/sim_world.h"

namespace outrider::sim {
namespace {

constexpr std::size_t kPageRows = 4;

}  // namespace

FakeReader::FakeReader(std::mt19937_64& random, Database& database, const Odds& odds,
                       Invariants& invariants)
    : random_(random), db_(database), odds_(odds), invariants_(invariants) {
  PagedTable table;
  table.name = {"public", "outbox"};
  for (const char* name :
       {"place", "id", "aggregate_type", "aggregate_id", "event_type", "payload"}) {
    table.columns.push_back({name, kTextOid});
  }
  table.columns.back().type_oid = kJsonbOid;
  table.key = {0};
  tables_.push_back(std::move(table));
}

void FakeReader::open() {
  step_ = Step::connecting;
  restarts_ = db_.restarts;
}

void FakeReader::take(std::string exported, SnapshotProgress from) {
  if (holds()) {
    invariants_.breach("a second snapshot is taken while one is held");
  }
  if (step_ == Step::closed) {
    open();
  }
  wanted_ = true;
  exported_ = std::move(exported);
  progress_ = std::move(from);
}

void FakeReader::close() {
  step_ = Step::closed;
  wanted_ = unwanted_ = false;
  asked_.reset();
  page_.reset();
}

void FakeReader::rest() {
  if (!holds()) {
    close();
  }
}

void FakeReader::wake() {
  if (restarts_ != db_.restarts) {
    close();
  }
}

Result<> FakeReader::drive(Now now) {
  if (step_ == Step::closed) {
    return {};
  }
  if (restarts_ != db_.restarts || happens(random_, odds_.cut_link / 2)) {
    close();
    return fail(ErrorKind::transient, "the session of the snapshot was lost");
  }
  if (now.mono < db_.down_until || happens(random_, 0.5)) {
    return {};
  }
  if (step_ == Step::connecting) {
    step_ = Step::looked;
  } else if (step_ == Step::looked && wanted_) {
    return take_snapshot(now);
  } else if (step_ == Step::holding) {
    if (progress_.tables.empty()) {
      const std::vector<const TableRow*> rows = rows_within({});
      progress_.tables = {{"public.outbox", {}}};
      if (!rows.empty()) {
        progress_.tables.front().until = {rows.back()->key};
      }
    }
    step_ = Step::ready;
  } else if (asked_) {
    read_page();
  }
  return {};
}

Result<> FakeReader::take_snapshot(Now now) {
  if (!exported_.empty() && !db_.exported) {
    close();
    return fail(ErrorKind::transient, "the exported snapshot is gone");
  }
  rows_seen_ = exported_.empty() ? db_.table.size() : *db_.exported;
  sees_until_ = db_.wal_end;
  // What a lost session had given comes twice if its successor does not know of it.
  if (exported_.empty() && !odds_.transactional) {
    invariants_.excuse_duplicates();
    invariants_.snapshot_resumed_at(db_.confirmed);
  }
  taken_at_ = now.wall;
  progress_.id = std::to_string(random_());
  step_ = Step::holding;
  return {};
}

std::vector<const TableRow*> FakeReader::rows_within(const PageRange& range) const {
  std::vector<const TableRow*> rows;
  for (std::size_t i = 0; i < rows_seen_; ++i) {
    const TableRow& row = db_.table[i];
    if ((range.after.empty() || row.key > range.after.front()) &&
        (range.until.empty() || row.key <= range.until.front())) {
      rows.push_back(&row);
    }
  }
  std::sort(rows.begin(), rows.end(),
            [](const TableRow* left, const TableRow* right) { return left->key < right->key; });
  return rows;
}

Result<> FakeReader::ask(std::size_t, const PageRange& range, Now) {
  if (step_ != Step::ready || asked_) {
    invariants_.breach("a page is asked for while there is none to have");
  }
  asked_ = range;
  page_.reset();
  return {};
}

void FakeReader::read_page() {
  std::vector<const TableRow*> rows = rows_within(*std::exchange(asked_, std::nullopt));
  rows.resize(std::min(rows.size(), kPageRows));
  if (std::exchange(unwanted_, false)) {
    return;
  }
  page_.emplace();
  for (const TableRow* each : rows) {
    const Row& row = each->row;
    page_->rows.push_back(
        {each->key, row.id, "order", row.key, row.topic, "{\"n\": " + row.id + "}"});
  }
}

void FakeReader::forget_page() {
  unwanted_ = asked_.has_value();
  page_.reset();
}

}  // namespace outrider::sim
