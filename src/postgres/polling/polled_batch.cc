#include "postgres/polling/polled_batch.h"

#include <set>
#include <utility>

namespace outrider {

std::vector<std::string> PolledBatch::load(QueryResult page, bool in_order, WallTime earliest,
                                           Now now) {
  page_ = std::move(page);
  rows_.clear();
  next_ = 0;
  part_ = Part::begin;
  std::set<std::string> passed;
  std::vector<std::string> blocked;
  for (std::size_t i = 0; i < page_.rows.size() && page_.value(i, kPolledFound); ++i) {
    const std::string queue = page_.text(i, kPolledQueue);
    if (!page_.value(i, kPolledLocked)) {
      if (passed.insert(queue).second) {
        blocked.push_back(queue);
      }
    } else if (!in_order || passed.count(queue) == 0) {
      const std::optional<std::int64_t> since = page_.number(i, kPolledSince);
      const WallTime created = since ? WallTime(std::chrono::microseconds(*since)) : now.wall;
      rows_.push_back({i, position_, std::min(std::max(created, earliest), now.wall)});
      position_ = behind(position_);
    }
  }
  held_ = !rows_.empty();
  loaded_at_ = now.mono;
  return blocked;
}

void PolledBatch::clear() {
  held_ = false;
  rows_.clear();
  page_ = QueryResult{};
  next_ = 0;
  part_ = Part::begin;
  ++times_cleared_;
}

Change PolledBatch::next(const Relation& relation, const PagedTable& table) {
  const Row& row = rows_[next_];
  if (part_ == Part::begin) {
    part_ = Part::insert;
    return Begin{0, row.position, row.since};
  }
  if (part_ == Part::insert) {
    part_ = Part::commit;
    values_of(table, page_, row.at, values_);
    return Insert{&relation, nullptr, values_};
  }
  part_ = Part::begin;
  ++next_;
  return Commit{row.position, behind(row.position)};
}

std::string PolledBatch::table_row() const {
  const std::size_t at = rows_[next_].at;
  return "polled " + page_.text(at, kPolledRelation) + " " + page_.text(at, kPolledTid) + " " +
         page_.text(at, kPolledVersion);
}

void PolledBatch::rewind() {
  const auto first = std::find_if(rows_.begin(), rows_.end(),
                                  [this](const Row& row) { return row.position >= flushed_; });
  next_ = static_cast<std::size_t>(first - rows_.begin());
  part_ = Part::begin;
}

void PolledBatch::abandon_unsettled(const IsSettled& is_settled) {
  std::erase_if(rows_, [&](const Row& row) {
    return row.position >= flushed_ && !(is_settled && is_settled(row.position));
  });
  next_ = rows_.size();
  flushed_ = position_;
}

void PolledBatch::refuse(Lsn position, std::string why, bool follows) {
  const auto row = std::ranges::find(rows_, position, &Row::position);
  if (row != rows_.end()) {
    row->refused = true;
    row->follows = follows;
    row->why = std::move(why);
  }
}

void PolledBatch::raise_attempt(Lsn position, std::int64_t attempt) {
  const auto row = std::ranges::find(rows_, position, &Row::position);
  if (row != rows_.end()) row->attempt_min = attempt;
}

std::int64_t PolledBatch::attempt_of(const Row& row) const {
  return std::max(page_.number(row.at, kPolledAttempts).value_or(0) + 1, row.attempt_min);
}

std::int64_t PolledBatch::attempt_at(Lsn position) const {
  const auto row = std::ranges::find(rows_, position, &Row::position);
  return row == rows_.end() ? 1 : attempt_of(*row);
}

PolledOutcomes PolledBatch::outcomes(const RetryDelay& retry_delay_after) const {
  PolledOutcomes outcomes;
  outcomes.root = root();
  for (const Row& row : rows_) {
    if (row.position >= flushed_ || row.follows) {
      continue;
    }
    const std::string relation = page_.text(row.at, kPolledRelationOid);
    const std::string tid = page_.text(row.at, kPolledTid);
    if (row.refused) {
      outcomes.refused.push_back(
          {relation, tid, attempt_of(row), retry_delay_after(attempt_of(row)), row.why});
    } else {
      outcomes.published[relation].push_back(tid);
    }
  }
  return outcomes;
}

}  // namespace outrider
