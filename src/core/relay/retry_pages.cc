#include "core/relay/retry_pages.h"

#include <algorithm>
#include <utility>

#include "core/relay/release_pace.h"

namespace outrider {
namespace {

/// A run begins with few lanes, because their fault may settle the matter for all others.
constexpr std::size_t kLanesFirst = 16;
constexpr std::size_t kLanesGrowth = 4;
/// Keys may be long, and each is a parameter of the statement.
constexpr std::size_t kLaneNameBytesMax = std::size_t{1} << 20U;

}  // namespace

RetryPages::RetryPages(LetterBook& book, const RetryRequest& request)
    : book_(book), filter_(request.filter), selects_lanes_(!request.ahead) {
  if (!request.ahead) filter_.parks = false;
  if (!request.release_key) return;
  filter_ = {};
  filter_.parked_key = request.filter.parked_key;
  filter_.number_max = request.filter.number_max;
  stage_ = Stage::selection;
  for (const Lane& lane : book_.lanes.of_key(filter_.parked_key)) add(lane);
}

RetryPages::RetryPages(LetterBook& book, bool with_loose)
    : book_(book), stage_(with_loose ? Stage::loose : Stage::lanes) {
  filter_.parks = false;
  filter_.due_only = true;
}

void RetryPages::add(const Lane& lane) {
  if (wanted_.insert(lane).second) queue_.push_back(lane);
}

void RetryPages::note_letter(const Lane& lane) {
  if (wants(lane)) grown_.insert(lane);
}

bool RetryPages::ask(DeadLetterReader& place, const AbsentDestinations& absent, bool probes,
                     Now now) {
  if (!reads_lanes()) {
    DeadLetterFilter filter = filter_;
    if (stage_ == Stage::selection) {
      filter.parks = true;
      filter.without_content = true;
    }
    place.fetch(filter, after_, ReleasePace::kLettersMax, now);
    return true;
  }
  if (group_.empty()) form_group(absent);
  if (group_.empty()) return false;
  // The place answers after it has stored what it took before.
  if (!rows_from_) grown_.clear();
  const bool is_short = probes && !rows_from_;
  page_max_ = is_short ? static_cast<std::uint32_t>(group_.size()) : ReleasePace::kLettersMax;
  place.fetch(group_filter(), 0, page_max_, now);
  return true;
}

void RetryPages::form_group(const AbsentDestinations& absent) {
  group_max_ =
      std::clamp<std::size_t>(group_max_ * kLanesGrowth, kLanesFirst, ReleasePace::kLettersMax);
  std::size_t bytes = 0;
  for (; !queue_.empty() && group_.size() < group_max_ && bytes < kLaneNameBytesMax;
       queue_.pop_front()) {
    const Lane& lane = queue_.front();
    if (!wants(lane)) continue;
    const ParkedLanes::State* state = book_.lanes.find(lane);
    const auto away = state != nullptr && state->away ? absent.find(*state->away) : absent.end();
    if (away != absent.end()) {
      book_.lanes.set_due(lane, away->second, away->first);
      drop(lane);
      continue;
    }
    bytes += lane.key.size();
    group_.insert(lane);
  }
}

// In the order of the rows, since one whose Kafka transaction was aborted may get its letter after
// a later one. Each page is the first, because a lane leaves the run at a letter that stays.
DeadLetterFilter RetryPages::group_filter() const {
  DeadLetterFilter filter;
  filter.rows_from = rows_from_.value_or(RowPlace{});
  filter.rows_before = Lsn::max();
  filter.lanes_by_topic = book_.lanes.by_topic();
  for (const Lane& lane : group_) {
    filter.lanes.push_back(lane);
    const ParkedLanes::State* state = book_.lanes.find(lane);
    if (!lane.topic.empty() && state != nullptr && state->has_unmapped) {
      filter.lanes.push_back({lane.key, ""});
    }
  }
  return filter;
}

std::list<RetriedLetter> RetryPages::take(std::vector<StoredLetter> page) {
  if (reads_lanes()) return take_lanes(std::move(page));
  std::list<RetriedLetter> letters;
  for (StoredLetter& letter : page) {
    after_ = letter.number;
    if (stage_ == Stage::selection) {
      select(letter);
    } else if (!letter.parked_key || !filter_.parks) {
      letters.push_back({std::move(letter)});
    }
  }
  if (page.empty()) {
    stage_ = stage_ == Stage::loose && selects_lanes_ ? Stage::selection : Stage::lanes;
    after_ = 0;
  }
  return letters;
}

/// The letter was read without its content, so the lane of a raw row is not known yet.
void RetryPages::select(const StoredLetter& letter) {
  if (!letter.parked_key) return;
  ParkedLanes& lanes = book_.lanes;
  if (lanes.by_topic() && !letter.mapped) {
    bool is_known = false;
    for (const Lane& lane : lanes.of_key(*letter.parked_key)) {
      if (!lanes.find(lane)->has_unmapped) continue;
      is_known = true;
      add(lane);
    }
    if (is_known) return;
  }
  const Lane lane = lanes.lane_of(*letter.parked_key, letter.topic);
  lanes.park(lane, letter.row, letter.mapped, MonoTime{});
  add(lane);
}

std::list<RetriedLetter> RetryPages::take_lanes(std::vector<StoredLetter> page) {
  std::list<RetriedLetter> letters;
  std::set<Lane> seen;
  for (StoredLetter& letter : page) {
    const bool is_routed_now = book_.lanes.by_topic() && !letter.mapped;
    Lane lane = book_.lanes.lane_of(letter.parked_key.value_or(""),
                                    is_routed_now ? book_.records.topic_of(letter) : letter.topic);
    if (is_routed_now && book_.lanes.park(lane, letter.row, false, MonoTime{})) add(lane);
    rows_from_ = RowPlace{letter.row.commit_lsn, letter.row.index + 1};
    if (!group_.contains(lane)) continue;
    seen.insert(lane);
    letters.push_back({std::move(letter), std::move(lane)});
  }
  if (!page.empty() && letters.empty()) return letters;
  rows_from_.reset();
  // A lane that a short page lacks is probably empty. It is asked for again without the others.
  std::erase_if(group_, [&](const Lane& lane) {
    if (page.empty() && !grown_.contains(lane)) {
      book_.lanes.free(lane);
      drop(lane);
      return true;
    }
    const bool queues = page.empty() || page.size() >= page_max_ || seen.contains(lane);
    if (queues) queue_.push_back(lane);
    return queues;
  });
  return letters;
}

void RetryPages::read_again_from(const RetriedLetter& letter) {
  if (stage_ == Stage::loose) after_ = letter.stored.number - 1;
}

}  // namespace outrider
