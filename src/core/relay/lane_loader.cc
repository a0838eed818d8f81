#include "core/relay/lane_loader.h"

#include <optional>

namespace outrider {

void LaneLoader::load(const std::vector<ParkedKey>& stored, Lsn from, Lsn until) {
  from_ = from;
  until_ = until;
  for (const ParkedKey& each : stored) {
    if (lanes_.by_topic() && each.topic.empty()) {
      is_loading_ = true;
    } else {
      park(lanes_.lane_of(each.key, each.topic), each.first, true);
    }
  }
}

void LaneLoader::drive(DeadLetterReader& place, Now now) {
  constexpr std::uint32_t kPageLetters = 1'000;
  if (is_fetching_) {
    std::optional<std::vector<StoredLetter>> page = place.take_fetched();
    if (!page) return;
    is_loading_ = !page->empty();
    for (StoredLetter& letter : *page) {
      after_ = letter.number;
      if (letter.mapped || !letter.parked_key) continue;
      park(lanes_.lane_of(*letter.parked_key, records_.topic_of(letter)), letter.row, false);
    }
  }
  is_fetching_ = is_loading_;
  if (!is_loading_) return;
  DeadLetterFilter unmapped;
  unmapped.parks = true;
  unmapped.unmapped_only = true;
  place.fetch(unmapped, after_, kPageLetters, now);
}

void LaneLoader::park(const Lane& lane, const RowPlace& row, bool mapped) {
  const bool is_comparable = row.commit_lsn >= from_ && row.commit_lsn < until_;
  lanes_.park(lane, is_comparable ? row : RowPlace{}, mapped, MonoTime{});
}

}  // namespace outrider
