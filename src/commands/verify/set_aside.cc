#include "commands/verify/set_aside.h"

#include <algorithm>

#include "postgres/dead_letters/discards.h"

namespace outrider::verify {

void SetAsideTally::add(const SetAside& entry) {
  using Kind = SetAside::Kind;
  letters_ += entry.kind == Kind::letter ? 1 : 0;
  discards_ += entry.kind == Kind::discard ? 1 : 0;
  resends_ += entry.kind == Kind::resend ? 1 : 0;
  has_unplaced_ = has_unplaced_ || entry.kind == Kind::unplaced_discard;
  newest_ms_ = std::max(newest_ms_, entry.time_ms);
}

EventFacts SetAsideTally::take(EventFacts searched, std::int64_t row_time_ms) {
  using Discarded = EventFacts::Discarded;
  const bool is_letter = letters_ > 0;
  if (is_letter) {
    --letters_;
    searched.letter = EventFacts::Letter::stored;
  }
  if (resends_ > 0 || (discards_ > 0 && !is_letter)) {
    const Discard discard{{}, {}, newest_ms_, true, resends_ > 0};
    searched.discarded = discard_fact(discard, discard.table, row_time_ms);
    if (searched.discarded >= Discarded::yes) --(discard.is_resent ? resends_ : discards_);
  }
  if (has_unplaced_) searched.discarded = std::max(searched.discarded, Discarded::perhaps);
  return searched;
}

}  // namespace outrider::verify
