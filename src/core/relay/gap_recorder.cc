#include "core/relay/gap_recorder.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace outrider {

void GapRecorder::begin(const SlotIdentity& identity, Lsn delivered, Now now) {
  identity_ = identity;
  gap_begins_ = delivered;
  catalog_.clear();
  step_ = Step::loading;
  drive(now);
}

void GapRecorder::store_catalog(std::string catalog, Now now) {
  catalog_ = std::move(catalog);
  // The store signs with the timeline for which it was opened, and a position has to keep its own.
  const std::optional<StoredPosition> stored = store_.loaded();
  if (stored && stored->identity.timeline != identity_.timeline &&
      (!gap_begins_.is_valid() || stored->identity.timeline > identity_.timeline)) {
    identity_.timeline = stored->identity.timeline;
    gap_begins_ = Lsn();
    return reload(now);
  }
  step_ = Step::loading;
  drive(now);
}

void GapRecorder::reload(Now now) {
  step_ = Step::loading;
  store_.open(identity_, now);
}

void GapRecorder::drive(Now now) {
  if (!pending() || !store_.is_open()) return;
  if (step_ == Step::loading) {
    const std::optional<StoredPosition> stored = store_.loaded();
    step_ = stored ? rewrite(*stored, now) : Step::done;
  } else if (store_.settled_at(gap_begins_)) {
    step_ = Step::done;
  }
}

GapRecorder::Step GapRecorder::rewrite(const StoredPosition& stored, Now now) {
  const SlotIdentity& theirs = stored.identity;
  if (theirs.system_id != identity_.system_id || theirs.timeline > identity_.timeline) {
    return Step::done;
  }
  // The checkpoint of an earlier timeline ends at the promotion, before any slot that is created
  // from now on. A process that has streamed always writes, since one of its own checkpoints may
  // still be in flight.
  const bool same_timeline = theirs.timeline == identity_.timeline;
  const bool has_margin = same_timeline && stored.point.lsn > stored.flushed;
  if (!has_margin && !gap_begins_.is_valid() && catalog_.empty()) return Step::done;
  if (same_timeline) gap_begins_ = std::max(gap_begins_, stored.flushed);
  store_.note_snapshot(stored.point.snapshot, now);
  store_.note_catalog(catalog_.empty() ? stored.catalog : catalog_, now);
  if (!catalog_.empty()) store_.persist_catalog();
  store_.note_receipts_from(stored.receipts_from);
  store_.save(gap_begins_, SaveMode::exact, now);
  return Step::writing;
}

}  // namespace outrider
