#include "postgres/polling/polled_batch.h"

#include <iterator>
#include <utility>

#include "base/parse_number.h"

namespace outrider {

void PolledBatch::load(QueryResult part, bool in_order, WallTime earliest, Now now) {
  const std::size_t first = page_.rows.size();
  if (first == 0) loaded_at_ = now.mono;
  page_.columns = std::move(part.columns);
  std::ranges::move(part.rows, std::back_inserter(page_.rows));
  const std::size_t found_at = page_.column(kPolledFound);
  const std::size_t queue_at = page_.column(kPolledQueue);
  const std::size_t version_at = page_.column(kPolledVersion);
  const std::size_t since_at = page_.column(kPolledSince);
  for (std::size_t i = first; i < page_.rows.size() && page_.rows[i][found_at]; ++i) {
    const auto& values = page_.rows[i];
    for (const auto& value : values) bytes_ += value ? std::ssize(*value) : 0;
    const std::string queue = values[queue_at].value_or("");
    if (!values[version_at]) {
      blocked_.insert(queue);
    } else if (!in_order || !blocked_.contains(queue)) {
      const std::optional<std::int64_t> since = parse_number(values[since_at].value_or(""));
      const WallTime created = since ? WallTime(std::chrono::microseconds(*since)) : now.wall;
      rows_.push_back({i, position_, std::min(std::max(created, earliest), now.wall)});
      position_ = behind(position_);
    }
  }
  held_ = !rows_.empty();
}

QueryResult PolledBatch::clear() {
  rows_.clear();
  blocked_.clear();
  bytes_ = 0;
  next_ = recorded_ = 0;
  part_ = Part::begin;
  if (std::exchange(held_, false)) ++times_cleared_;
  return std::exchange(page_, {});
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

bool PolledBatch::row_is_late() const {
  const Row& row = rows_[next_];
  const bool has_due_time = std::ranges::count(page_.columns, kPolledScheduled) > 0;
  return attempt_of(row) > 1 || (has_due_time && page_.is_true(row.at, kPolledScheduled));
}

std::string PolledBatch::table_row() const {
  const std::size_t at = rows_[next_].at;
  return "polled " + page_.value(at, kPolledRelation).value_or(page_.text(0, kPolledRoot)) + " " +
         page_.text(at, kPolledTid) + " " + page_.text(at, kPolledVersion) + " " +
         page_.text(0, kPolledServer);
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

PolledOutcomes PolledBatch::take_outcomes(const RetryDelay& retry_delay_after) {
  PolledOutcomes outcomes;
  outcomes.root = root();
  const std::size_t relation_at = page_.column(kPolledRelationOid);
  const std::size_t tid_at = page_.column(kPolledTid);
  while (has_outcomes(1)) {
    const Row& row = rows_[recorded_++];
    if (row.follows) continue;
    const std::string relation = page_.rows[row.at][relation_at].value_or(outcomes.root);
    const std::string tid = page_.rows[row.at][tid_at].value_or("");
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
