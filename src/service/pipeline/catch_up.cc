#include "service/pipeline/catch_up.h"

namespace outrider {

void CatchUp::seen(MonoTime asked, Lsn wal_end, Lsn position) {
  if (!wal_end.is_valid() || !position.is_valid()) {
    return;
  }
  if (!samples_.empty() &&
      (position < samples_.back().position || wal_end < samples_.back().wal_end)) {
    samples_.clear();  // Another slot or another server: nothing can be compared.
  }
  const std::size_t count = samples_.size();
  if (count >= 2 && samples_[count - 1].asked - samples_[count - 2].asked < kSampleGap) {
    samples_.pop_back();
  }
  samples_.push_back({asked, wal_end, position});
  while (samples_.size() > 2 && asked - samples_[1].asked >= kWindow) {
    samples_.pop_front();
  }
}

const CatchUp::Sample* CatchUp::before(std::chrono::seconds age) const {
  for (auto each = samples_.rbegin(); each != samples_.rend(); ++each) {
    if (samples_.back().asked - each->asked >= age) {
      return &*each;
    }
  }
  return nullptr;
}

bool CatchUp::caught_up() const {
  const Sample& newest = samples_.back();
  const Sample* then = before(kDelay);
  return newest.left() == 0 || (then != nullptr && newest.position >= then->wal_end);
}

CatchUp::View CatchUp::view() const {
  View view;
  if (samples_.empty()) {
    return view;
  }
  const Sample& oldest = samples_.front();
  const Sample& newest = samples_.back();
  view.bytes_left = newest.left();
  const double seconds = to_seconds(newest.asked - oldest.asked);
  const bool measured = newest.asked - oldest.asked >= kRateMin;
  if (measured) {
    const auto rate = [seconds](Lsn from, Lsn to) {
      return static_cast<double>(bytes_between(from, to)) / seconds;
    };
    view.bytes_per_s = rate(oldest.position, newest.position);
    view.server_bytes_per_s = rate(oldest.wal_end, newest.wal_end);
  }
  if (caught_up()) {
    view.state = State::caught_up;
    return view;
  }
  view.state = State::catching_up;
  if (!measured) {
    return view;
  }
  const double shrinks = *view.bytes_per_s - *view.server_bytes_per_s;
  // A burst is no trouble yet.
  const Sample* then = before(kStanding);
  const bool waited = then != nullptr && then->left() > 0;
  if (waited && then->position == newest.position) {
    view.state = State::standing;
  } else if (shrinks > 0) {
    view.seconds_left = static_cast<double>(view.bytes_left) / shrinks;
  } else if (waited) {
    view.state = State::falling_behind;
  }
  return view;
}

const char* to_string(CatchUp::State state) {
  switch (state) {
    case CatchUp::State::unknown:
      return "unknown";
    case CatchUp::State::caught_up:
      return "caught_up";
    case CatchUp::State::catching_up:
      return "catching_up";
    case CatchUp::State::falling_behind:
      return "falling_behind";
    case CatchUp::State::standing:
      return "standing";
  }
  return "unknown";
}

}  // namespace outrider
