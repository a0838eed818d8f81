#include "service/pipeline/unpublished_age.h"

#include <algorithm>

namespace outrider {
namespace {

/// A bound below so many questions' time is the time between two questions, not a delay.
constexpr int kQuestions = 3;
constexpr std::chrono::milliseconds kToleranceMin{3'000};

}  // namespace

UnpublishedAge::UnpublishedAge(MonoTime start, std::chrono::milliseconds interval)
    : tolerance_(std::max(kToleranceMin, kQuestions * interval)), caught_up_at_(start) {}

void UnpublishedAge::seen(MonoTime asked, Lsn wal_end) {
  if (!wal_end.is_valid()) {
    return;
  }
  if (!ends_.empty() && (ends_.back().wal_end == wal_end || ends_.size() == kEndsMax)) {
    ends_.pop_back();
  }
  // After a failover the WAL may end earlier than it did.
  while (!ends_.empty() && ends_.back().wal_end > wal_end) ends_.pop_back();
  ends_.push_back({asked, wal_end});
}

void UnpublishedAge::published(Lsn position) {
  for (; !ends_.empty() && position >= ends_.front().wal_end; ends_.pop_front()) {
    caught_up_at_ = ends_.front().asked;
  }
}

UnpublishedAge::Age UnpublishedAge::at(Now now, std::optional<WallTime> oldest) const {
  if (oldest) {
    return {std::max(0.0, to_seconds(now.wall - *oldest)), false};
  }
  const auto since = now.mono - caught_up_at_;
  if (since <= tolerance_ + report_delay_) {
    return {};
  }
  return {to_seconds(since), true};
}

}  // namespace outrider
