#include "core/relay/gap_recorder.h"

#include <optional>
#include <utility>

#include "core/relay/slot_judge.h"

namespace outrider {

void GapRecorder::begin(const SlotIdentity& identity, Now now) {
  identity_ = identity;
  catalog_.clear();
  step_ = Step::loading;
  drive(now);
}

void GapRecorder::store_catalog(std::string catalog, Now now) {
  catalog_ = std::move(catalog);
  // The store signs with the timeline for which it was opened, and a position has to keep its own.
  const std::optional<StoredPosition> stored = store_.loaded();
  if (stored && stored->identity.timeline != identity_.timeline) {
    identity_.timeline = stored->identity.timeline;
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
  if (theirs.system_id != identity_.system_id || theirs.timeline != identity_.timeline ||
      !check_same_hosts(identity_, stored)) {
    return Step::done;
  }
  if (stored.point.lsn == stored.flushed && catalog_.empty()) return Step::done;
  // The store signs with the hosts for which it was opened, and nothing vouches for these.
  if (lacks_hosts(identity_, stored)) {
    identity_.hosts.clear();
    reload(now);
    return Step::loading;
  }
  gap_begins_ = stored.flushed;
  store_.note_snapshot(stored.point.snapshot, now);
  store_.note_catalog(catalog_.empty() ? stored.catalog : catalog_, now);
  if (!catalog_.empty()) store_.persist_catalog();
  store_.note_receipts_from(stored.receipts_from);
  store_.save(gap_begins_, SaveMode::exact, now);
  return Step::writing;
}

}  // namespace outrider
