#include "core/relay/release_pace.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

/// The longest time for which the end of a release delays other keys.
constexpr std::chrono::milliseconds kLastPageHoldMax{750};
/// Rows wait for a Kafka transaction however long it takes, so this only ends a hold in an outage.
constexpr std::chrono::milliseconds kLastTransactionHoldMax{10'000};
/// This pause gives the rows one turn of the loop, which those need that wait for a quiet sink.
constexpr std::chrono::microseconds kOneTurn{1};
/// A stream that never catches up leaves the release one part of the time for so many of its own.
constexpr int kRowsShareMax = 4;
/// A batch that took longer has waited for an outage, which says nothing about the next one.
constexpr std::chrono::seconds kBatchTimeMax{2};

}  // namespace

MonoTime::duration ReleasePace::batch_delivered(MonoTime::duration took, bool ends_page,
                                                MonoTime now) {
  has_delivered_ = true;
  batch_max_ = std::min<std::size_t>(2 * batch_max_, kLettersMax);
  if (!batches_stop_rows_) return kOneTurn;
  if (!ends_page) end_hold(now);
  took = std::min<MonoTime::duration>(took, kBatchTimeMax);
  catch_up_until_ = now + kRowsShareMax * took;
  return kOneTurn + took / 2;
}

bool ReleasePace::lets_rows_catch_up(bool rows_are_behind, MonoTime now) {
  if (!rows_are_behind) catch_up_until_ = {};
  return now < catch_up_until_;
}

void ReleasePace::batch_lost(std::size_t letters, MonoTime now) {
  if (letters > 1) batch_max_ = letters / 2;
  end_hold(now);
}

// A release that gains on its key has ever shorter pages, so the last one bounds the next.
void ReleasePace::page_wanted(bool key_grew, MonoTime now) {
  const MonoTime::duration last_page_took = now - std::exchange(page_wanted_at_, now);
  const bool nears_end = has_delivered_ && !page_was_full_ && last_page_took < hold_max();
  if (key_grew && nears_end && !hold_ && now >= next_hold_at_) hold_ = Hold{now};
}

void ReleasePace::page_read(std::size_t letters, MonoTime now) {
  page_was_full_ = letters >= kLettersMax;
  if (!hold_ || letters == 0) return;
  if (page_was_full_ || std::exchange(hold_->has_page, true)) end_hold(now);
}

void ReleasePace::drive(MonoTime now) {
  if (hold_ && now >= hold_->since + hold_max()) end_hold(now);
}

std::optional<MonoTime> ReleasePace::deadline() const {
  return hold_ ? std::optional<MonoTime>(hold_->since + hold_max()) : std::nullopt;
}

std::chrono::milliseconds ReleasePace::hold_max() const {
  return batches_stop_rows_ ? kLastTransactionHoldMax : kLastPageHoldMax;
}

/// After a hold that has not freed the key, the stream gets as long to catch up.
void ReleasePace::end_hold(MonoTime now) {
  if (!hold_) return;
  next_hold_at_ = now + (now - hold_->since);
  hold_.reset();
}

}  // namespace outrider
