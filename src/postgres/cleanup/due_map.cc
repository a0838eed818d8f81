#include "postgres/cleanup/due_map.h"

#include <algorithm>
#include <utility>

#include "postgres/snapshot/table_parts.h"

namespace outrider {
namespace {

constexpr std::int64_t kLookPagesMax = 512;
/// New rows may land in pages that deletions freed. A clean-up round stops searching such pages
/// after this many without a new row.
constexpr std::int64_t kRoomPagesInVain = 64;
constexpr std::int64_t kRoomCreditMax = 4'096;
/// A full scan does not wait for further clean-up rounds if it reads fewer pages than this for each
/// written row that partial scans have not found. So the overdue rows stay a small part of a table.
constexpr std::int64_t kSurveyedPagesPerRow = 4;
/// If partial scans missed only a few new rows, the full scan that finds them is put off by one
/// clean-up round per kSmallPages pages of the table, up to this many rounds.
constexpr std::int64_t kRoundsPerSurveyMax = 200;
/// A row counts as future-dated only if it is this far ahead of the server's clock, to allow for
/// clock skew.
constexpr std::int64_t kAheadMs = 60'000;
/// The receipts of a second with fewer rows cost a DELETE of the usual size little.
constexpr std::int64_t kBackfillRowsMin = 20'000;
/// One DELETE may use up cleanup.rows_per_second for so long.
constexpr std::int64_t kBackfillStepSeconds = 30;
constexpr int kBackfillHalvingsMax = 20;

}  // namespace

void DueMap::begin_round(Round round) {
  if (std::exchange(backfill_failed_, false) || (phase_ == Phase::removal && in_backfill())) {
    backfill_halvings_ = std::min(backfill_halvings_ + 1, kBackfillHalvingsMax);
  }
  if (round.horizon != round_.horizon) {
    for (Range& range : ranges_) range.held = false;
  }
  // If the server's write count fell, its statistics were reset, and writes may have gone
  // uncounted.
  const bool reset = round.writes < round_.writes;
  const std::int64_t written = reset ? 1 + round.writes : round.writes - round_.writes;
  if (reset) unexplained_ = std::max<std::int64_t>(unexplained_, 0);
  was_reset_ |= reset;
  // If the table grows without counted writes and the horizon stands still, an open transaction is
  // loading it. Its rows are not visible yet, so a scan for them would be wasted.
  const bool loading =
      written == 0 && round.pages > round_.pages + kSmallPages && round.horizon == round_.horizon;
  uncounted_ = unexplained_ + written < -round.pages || (uncounted_ && written == 0);
  round_ = std::move(round);
  ++rounds_since_survey_;
  // Other sessions' deletes are the server's delete count minus our own. The server's count lags,
  // so the difference can drop temporarily; keep its maximum.
  deleted_by_others_ = std::max(deleted_by_others_, round_.deletes - removed_);
  const bool may_have_changed =
      !loading && (written > 0 || round_.spot_check || round_.pages != seen_pages_);
  const bool mostly_unseen = round_.pages > 2 * seen_pages_ + kSmallPages;
  if (survey_is_due() || recount_is_due() ||
      (may_have_changed && (mostly_unseen || round_.pages <= kSmallPages))) {
    phase_ = Phase::survey;
    unexplained_ += written;
    return;
  }
  room_credit_ = std::min((unexplained_ > 0 ? room_credit_ : 0) + written, kRoomCreditMax);
  room_allowed_ = kRoomPagesInVain;
  unexplained_ += written;
  seen_pages_ = std::min(seen_pages_, round_.pages);
  while (round_.pages > 2 * round_.ranges_max * range_pages_) merge_pairs();
  ranges_.resize(range_of(round_.pages + range_pages_ - 1));
  at_ = may_have_changed ? range_of(std::max<std::int64_t>(seen_pages_ - 1, 0)) : ranges_.size();
  phase_ = Phase::tail;
}

/// Merges adjacent page ranges, which keeps the map of a growing table small without a rescan.
void DueMap::merge_pairs() {
  std::vector<Range> merged((ranges_.size() + 1) / 2, Range{.has_room = false});
  for (std::size_t i = 0; i < ranges_.size(); ++i) {
    const Range& half = ranges_[i];
    Range& whole = merged[i / 2];
    if (half.rows > 0 && (whole.rows == 0 || half.oldest_ms < whole.oldest_ms)) {
      whole.oldest_ms = half.oldest_ms;
    }
    whole.rows += half.rows;
    whole.unknown += half.unknown;
    whole.undated += half.undated;
    whole.unselected += half.unselected;
    whole.has_room = whole.has_room || half.has_room;
  }
  ranges_ = std::move(merged);
  range_pages_ *= 2;
  room_at_ /= 2;
}

// A row written after the last full scan cannot expire for one retention period, unless it was
// backdated. So one full scan per period is enough, and each row is scanned about once.
bool DueMap::survey_is_due() const {
  if (!surveyed_ms_) return true;
  const std::int64_t age_ms = round_.now_ms - *surveyed_ms_;
  if (age_ms < round_.retention_ms) return false;
  if (age_ms >= kSurveyAnywayMs || uncounted_) return true;
  if (unexplained_ * kSurveyedPagesPerRow > round_.pages) return true;
  return (unexplained_ > 0 || was_reset_) &&
         rounds_since_survey_ >= std::min(round_.pages / kSmallPages, kRoundsPerSurveyMax);
}

/// Returns true if a full scan is due because other sessions have deleted rows, which clears stale
/// warnings about rows that the clean-up could not remove, or because those may have receipts now.
bool DueMap::recount_is_due() const {
  if (rounds_since_survey_ < std::min(round_.pages / kSmallPages, kRoundsPerSurveyMax)) {
    return false;
  }
  const Leftovers left = leftovers();
  if (deleted_by_others_ <= deleted_at_survey_) return round_.has_receipts && left.unknown > 0;
  return left.unknown > 0 || left.undated > 0 || left.unselected > 0 || left.ahead;
}

DueMap::Leftovers DueMap::leftovers() const {
  Leftovers left;
  for (const Range& range : ranges_) {
    left.unknown += range.unknown;
    left.undated += range.undated;
    left.unselected += range.unselected;
    if (range.rows == 0) continue;
    left.overdue |= range.oldest_ms < round_.now_ms - round_.retention_ms;
    left.ahead |= range.oldest_ms > round_.now_ms + kAheadMs;
  }
  return left;
}

DueMap::Range DueMap::range_from(const Found& found) {
  return {.oldest_ms = found.oldest_ms,
          .rows = static_cast<std::uint32_t>(found.rows),
          .has_room = false,
          .unknown = static_cast<std::uint32_t>(found.unknown),
          .undated = static_cast<std::uint32_t>(found.undated),
          .unselected = static_cast<std::uint32_t>(found.unselected)};
}

bool DueMap::is_due(const Range& range) const {
  return range.rows > 0 && !range.held && range.oldest_ms < round_.now_ms - round_.retention_ms;
}

std::size_t DueMap::range_of(std::int64_t page) const {
  return static_cast<std::size_t>(page / range_pages_);
}

std::size_t DueMap::ranges_in(std::int64_t pages) const {
  return std::max<std::size_t>(range_of(pages), 1);
}

DueMap::Step DueMap::step_over(Step::Kind kind, std::size_t first, std::size_t end) const {
  return {kind, static_cast<std::int64_t>(first) * range_pages_,
          static_cast<std::int64_t>(end) * range_pages_, range_pages_};
}

std::optional<DueMap::Step> DueMap::next() {
  if (phase_ == Phase::survey) {
    const Step step{Step::Kind::survey, 0, 0, range_pages_for(round_.pages, round_.ranges_max)};
    if (round_.pages > 0) return step;
    found(step, {});
  }
  if (phase_ == Phase::tail) {
    if (const std::optional<Step> step = look_at_tail()) return step;
    phase_ = Phase::room;
  }
  if (phase_ == Phase::room) {
    if (const std::optional<Step> step = look_for_room()) return step;
    begin_sweep();
  }
  return sweep();
}

std::optional<DueMap::Step> DueMap::look_at_tail() {
  if (at_ >= ranges_.size()) return std::nullopt;
  return step_over(Step::Kind::look, at_, std::min(at_ + ranges_in(kLookPagesMax), ranges_.size()));
}

// Returns the next scan for new rows in reused pages. The server fills free pages roughly in order,
// so the search resumes where it last found rows.
std::optional<DueMap::Step> DueMap::look_for_room() {
  const std::int64_t allowed = std::min(room_credit_, room_allowed_);
  if (unexplained_ <= 0 || allowed <= 0) return std::nullopt;
  for (std::size_t i = 0; i < ranges_.size(); ++i) {
    const std::size_t first = (room_at_ + i) % ranges_.size();
    if (!ranges_[first].has_room) continue;
    const std::size_t limit = std::min(first + ranges_in(allowed), ranges_.size());
    std::size_t end = first + 1;
    while (end < limit && ranges_[end].has_room) ++end;
    return step_over(Step::Kind::look, first, end);
  }
  return std::nullopt;
}

// A backfill shows as many ranges whose oldest rows have the same second.
void DueMap::begin_sweep() {
  phase_ = Phase::sweep;
  at_ = 0;
  std::map<std::int64_t, std::int64_t> begun = std::exchange(backfills_, {});
  if (!round_.has_receipts) return;
  struct Extent {
    std::int64_t pages = 0;
    std::int64_t rows = 0;
  };
  std::map<std::int64_t, Extent> by_second;
  for (const Range& range : ranges_) {
    if (!is_due(range)) continue;
    Extent& extent = by_second[range.oldest_ms / 1'000];
    extent.pages += range_pages_;
    extent.rows += range.rows;
  }
  const std::int64_t rows_max =
      std::min(round_.rows_per_second * kBackfillStepSeconds, kBackfillStepRowsMax);
  for (const auto& [second, extent] : by_second) {
    // The receipts do not shrink with the rows, so the rest of a backfill keeps its large DELETEs.
    backfills_.insert(begun.extract(second));
    if (extent.rows < kBackfillRowsMin || extent.pages == range_pages_) continue;
    const std::int64_t steps = std::max(kBackfillSteps, (extent.rows + rows_max - 1) / rows_max);
    backfills_.try_emplace(second, extent.pages / steps + 1);
  }
  if (backfills_.empty()) backfill_halvings_ = 0;
}

// A backfill that went into reused pages lies between younger rows, so its run steps over those.
void DueMap::begin_run() {
  const auto backfill = backfills_.find(ranges_[at_].oldest_ms / 1'000);
  const std::int64_t pages = backfill != backfills_.end() ? backfill->second : 0;
  run_step_pages_ = std::max(pages >> backfill_halvings_, kRemovePagesMax);
  const std::size_t limit = std::min(at_ + ranges_in(run_step_pages_), ranges_.size());
  for (std::size_t i = at_; i < limit && (in_backfill() || is_due(ranges_[i])); ++i) {
    if (is_due(ranges_[i])) run_end_ = i + 1;
  }
  run_page_ = static_cast<std::int64_t>(at_) * range_pages_;
  run_removed_ = 0;
  run_locked_ = false;
  phase_ = Phase::removal;
}

std::optional<DueMap::Step> DueMap::sweep() {
  if (phase_ == Phase::sweep) {
    while (at_ < ranges_.size() && !is_due(ranges_[at_])) ++at_;
    if (at_ >= ranges_.size()) return std::nullopt;
    begin_run();
  }
  Step step = step_over(Step::Kind::look, at_, run_end_);
  step.in_backfill = in_backfill();
  step.follows_removal = phase_ == Phase::remainder;
  if (step.follows_removal) return step;
  step.kind = Step::Kind::remove;
  step.first = run_page_;
  step.end = std::min(run_page_ + run_step_pages_, step.end);
  return step;
}

void DueMap::removed(const Step& step, std::optional<std::int64_t> rows) {
  run_removed_ += rows.value_or(0);
  removed_ += rows.value_or(0);
  run_locked_ = run_locked_ || !rows;
  backfill_failed_ |= step.in_backfill && !rows;
  run_page_ = step.end;
  if (range_of(run_page_) < run_end_) return;
  std::int64_t known = 0;
  for (std::size_t i = at_; i < run_end_; ++i) known += ranges_[i].rows;
  if (run_removed_ != known || run_locked_) {
    phase_ = Phase::remainder;
    return;
  }
  for (; at_ < run_end_; ++at_) {
    const Range& old = ranges_[at_];
    ranges_[at_] = {.unknown = old.unknown, .undated = old.undated, .unselected = old.unselected};
  }
  phase_ = Phase::sweep;
}

void DueMap::found(const Step& step, const std::vector<Found>& ranges) {
  if (step.kind == Step::Kind::look) {
    take_look(range_of(step.first), range_of(step.end), ranges);
    return;
  }
  const auto known_rows = [this] {
    std::int64_t rows = 0;
    for (const Range& range : ranges_) rows += std::int64_t{range.rows} + range.unselected;
    return rows;
  };
  const std::int64_t known_before = known_rows();
  range_pages_ = step.range_pages;
  ranges_.assign(range_of(round_.pages + range_pages_ - 1), Range{});
  for (const Found& one : ranges) {
    // Pages that were added during the full scan are left for the next round.
    if (const auto index = static_cast<std::size_t>(one.range); index < ranges_.size()) {
      ranges_[index] = range_from(one);
    }
  }
  // A reset of the statistics can swallow the count that is awaited. So the full scans also end
  // once no scan has found a new row for a whole retention period.
  const bool is_quiet = surveyed_ms_ && round_.now_ms - *surveyed_ms_ >= round_.retention_ms &&
                        unexplained_ >= 0 && known_rows() <= known_before;
  if (is_quiet) uncounted_ = false;
  surveyed_ms_ = round_.now_ms;
  deleted_at_survey_ = deleted_by_others_;
  seen_pages_ = round_.pages;
  rounds_since_survey_ = unexplained_ = room_credit_ = 0;
  was_reset_ = false;
  room_at_ = 0;
  begin_sweep();
}

void DueMap::take_look(std::size_t first, std::size_t end, const std::vector<Found>& ranges) {
  const bool after_removal = phase_ == Phase::remainder;
  std::vector<Range> seen(end - first);
  for (const Found& one : ranges) {
    if (const auto index = static_cast<std::size_t>(one.range) - first; index < seen.size()) {
      seen[index] = range_from(one);
    }
  }
  std::int64_t gained = after_removal ? run_removed_ : 0;
  std::optional<std::size_t> filling;
  for (std::size_t i = first; i < end; ++i) {
    Range now = seen[i - first];
    const Range& before = ranges_[i];
    gained += std::int64_t{now.rows} + now.unselected - before.rows - before.unselected;
    if (now.rows > before.rows) filling = i;
    now.has_room = now.has_room || after_removal || (before.has_room && now.rows <= before.rows);
    now.held = after_removal ? !run_locked_ && !round_.horizon.empty() && is_due(now) : before.held;
    ranges_[i] = now;
  }
  if (filling) ranges_[*filling].has_room = true;
  unexplained_ -= std::max<std::int64_t>(gained, 0);
  const std::int64_t pages = static_cast<std::int64_t>(end - first) * range_pages_;
  if (phase_ == Phase::room) {
    room_at_ = filling && (*filling + 1 < end || unexplained_ <= 0) ? *filling : end;
    room_credit_ -= gained > 0 ? 0 : pages;
    room_allowed_ = gained > 0 ? kRoomPagesInVain : room_allowed_ - pages;
    return;
  }
  at_ = end;
  if (after_removal) {
    phase_ = Phase::sweep;
  } else {
    seen_pages_ = std::min(static_cast<std::int64_t>(end) * range_pages_, round_.pages);
  }
}

}  // namespace outrider
