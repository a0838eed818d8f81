#include "postgres/gaps/gap_book.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/text.h"
#include "postgres/gaps/stored_gaps.h"

namespace outrider {
namespace {

bool is_possible_gap(const Gap& gap) { return gap.kind == Gap::Kind::possible; }

}  // namespace

const char* to_string(Gap::Kind kind) {
  return kind == Gap::Kind::possible ? "possible" : "missing";
}

const char* to_string(Gap::Decision decision) {
  constexpr const char* kNames[] = {"", "rewrite", "withheld"};
  return kNames[static_cast<std::size_t>(decision)];
}

Gap::Decision gap_decision_of(std::string_view word) {
  for (const Gap::Decision each : {Gap::Decision::rewrite, Gap::Decision::withheld}) {
    if (word == to_string(each)) return each;
  }
  return Gap::Decision::none;
}

Gap merged_gap(const Gap& earlier, const Gap& later) {
  constexpr std::string_view kSeveral = "several causes, the first: ";
  const bool keeps_cause = earlier.cause == later.cause || earlier.cause.starts_with(kSeveral);
  return {.number = later.number,
          .table = earlier.table == later.table ? earlier.table : "",
          .from = std::min(earlier.from, later.from),
          .until = std::max(earlier.until, later.until),
          .found_at = std::min(earlier.found_at, later.found_at),
          .cause = keeps_cause ? earlier.cause : std::string(kSeveral) + earlier.cause,
          .rows_may_be_gone = earlier.rows_may_be_gone || later.rows_may_be_gone,
          .is_only_reported = earlier.is_only_reported || later.is_only_reported};
}

const Gap* GapBook::find(std::int64_t number) const {
  const auto found = std::ranges::find(gaps_, number, &Gap::number);
  return found == gaps_.end() ? nullptr : &*found;
}

std::optional<WallTime> GapBook::held_until(const std::string& table) const {
  std::optional<WallTime> until;
  for (const Gap& gap : gaps_) {
    const bool is_held = gap.is_only_reported && policy_ == OnMissedRows::automatic;
    if (is_held && (gap.table.empty() || gap.table == table)) {
      until = std::max(until.value_or(gap.until), gap.until);
    }
  }
  return until;
}

void GapBook::open(Gap gap) {
  gap.is_only_reported |= policy_ == OnMissedRows::report;
  const auto overlaps = [&gap](const Gap& other) {
    return is_possible_gap(gap) && is_possible_gap(other) && other.table == gap.table &&
           other.from < gap.until && gap.from < other.until;
  };
  for (auto other = std::ranges::find_if(gaps_, overlaps); other != gaps_.end();
       other = std::ranges::find_if(gaps_, overlaps)) {
    gap = merged_gap(*other, gap);
    gaps_.erase(other);
  }
  add(std::move(gap));
  merge_surplus();
}

void GapBook::add(Gap gap) {
  gap.number = ++last_number_;
  gap.decision = Gap::Decision::none;
  gap.cause = one_line_of(gap.cause, kCauseBytesMax);
  gaps_.push_back(std::move(gap));
  ++revision_;
}

// Two gaps of one table are merged first, because the result still names that table.
void GapBook::merge_surplus() {
  const std::size_t most = is_reconciled_ ? kReconciledGapsMax : kGapsMax;
  while (std::cmp_greater(std::ranges::count_if(gaps_, is_possible_gap), most)) {
    std::vector<Gap> possible;
    std::ranges::copy_if(gaps_, std::back_inserter(possible), is_possible_gap);
    std::ranges::stable_sort(possible, {}, &Gap::table);
    auto first = std::ranges::adjacent_find(possible, {}, &Gap::table);
    if (first == possible.end()) first = possible.begin();  // A gap of all tables sorts first.
    const Gap& second = *std::next(first);
    close(first->number);
    close(second.number);
    add(merged_gap(*first, second));
  }
}

void GapBook::update(const Gap& gap) {
  const auto found = std::ranges::find(gaps_, gap.number, &Gap::number);
  if (found == gaps_.end() || *found == gap) return;
  *found = gap;
  ++revision_;
}

void GapBook::close(std::int64_t number) {
  revision_ += std::erase_if(gaps_, [number](const Gap& gap) { return gap.number == number; });
}

void GapBook::accept(std::int64_t number) {
  const Gap* found = find(number);
  if (found == nullptr || is_possible_gap(*found) || !is_reconciled_) {
    close(number);
    return;
  }
  Gap accepted = *found;
  accepted.is_accepted = true;
  update(accepted);
}

void GapBook::await_decision(std::int64_t number, Gap::Decision decision) {
  const Gap* found = find(number);
  if (found == nullptr) return;
  Gap asked = *found;
  asked.decision = decision;
  update(asked);
}

std::string GapBook::encode() const {
  StoredGaps stored{last_number_, {}};
  std::size_t missing = 0;
  std::optional<Gap> rest;
  for (const Gap& gap : gaps_) {
    if (is_possible_gap(gap) || ++missing <= kGapsMax) {
      stored.gaps.push_back(gap);
    } else {
      rest = merged_gap(rest.value_or(gap), gap);
    }
  }
  if (rest) stored.gaps.push_back(*rest);
  return stored.encode();
}

void GapBook::adopt(std::string_view text) {
  // A reconnect may bring the checkpoint that was loaded before, although we have written since.
  if (std::exchange(adopted_text_, text) == text || text == stored_text_) return;
  const StoredGaps theirs = StoredGaps::decode(text);
  // Their text is older than ours after a failover.
  const std::int64_t known =
      std::min(theirs.last_number, StoredGaps::decode(stored_text_).last_number);
  std::vector<Gap> ours = std::exchange(gaps_, theirs.gaps);
  last_number_ = std::max(last_number_, theirs.last_number);
  stored_text_ = text;
  stored_revision_ = ++revision_;
  for (Gap& gap : ours) {
    const Gap* same = find(gap.number);
    if (gap.number > known && (same == nullptr || same->found_at != gap.found_at)) {
      open(std::move(gap));
    }
  }
}

void GapBook::inherit(std::string_view text) {
  for (Gap& gap : StoredGaps::decode(text).gaps) {
    const auto is_same = [&gap](const Gap& known) {
      return known.kind == gap.kind && known.table == gap.table &&
             (!is_possible_gap(gap) || known.found_at == gap.found_at);
    };
    if (std::ranges::none_of(gaps_, is_same)) open(std::move(gap));
  }
}

void GapBook::mark_stored() {
  stored_revision_ = revision_;
  stored_text_ = encode();
}

}  // namespace outrider
