#include "service/pipeline/recent_troubles.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

std::string cut(std::string_view text) {
  return std::string(text.substr(0, RecentTroubles::kTextBytesMax));
}

}  // namespace

void RecentTroubles::add(std::string_view side, const Error& error, WallTime now) {
  Trouble trouble{now, now, 1, cut(side), cut(error.code), cut(error.message), cut(error.hint)};
  trouble.events_may_be_missing = error.events_may_be_missing;
  const auto same = std::find_if(errors_.begin(), errors_.end(), [&](const Trouble& each) {
    return each.side == trouble.side && each.code == trouble.code &&
           each.message == trouble.message;
  });
  if (same != errors_.end()) {
    trouble.first = same->first;
    trouble.count = same->count + 1;
    errors_.erase(same);
  }
  errors_.push_front(std::move(trouble));
  if (errors_.size() > kMax) {
    errors_.pop_back();
  }
}

void RecentTroubles::add_letter(const OutboxEvent& event, DeadLetterReason reason,
                                const Error& error, WallTime now) {
  if (only_waits(reason)) {
    return;
  }
  letters_.push_front({now, reason, cut(event.table), cut(event.event_id), cut(event.event_type),
                       cut(error.code), cut(error.message)});
  if (letters_.size() > kMax) {
    letters_.pop_back();
  }
}

void RecentTroubles::note_resolved(std::string_view event_id) {
  for (Letter& letter : letters_) {
    letter.resolved = letter.resolved || letter.event_id == event_id;
  }
}

}  // namespace outrider
