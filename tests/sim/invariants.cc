#include "sim/invariants.h"

namespace outrider::sim {

void Invariants::breach(const std::string& what) {
  if (breach_.empty()) {
    breach_ = what;
  }
}

void Invariants::committed(const std::string& id, const std::string& topic, const std::string& key,
                           std::uint64_t number, const RowPlace& row) {
  Event event;
  event.topic = topic;
  event.key = key;
  event.number = number;
  event.commit_lsn = row.commit_lsn;
  event.place = row;
  events_[id] = event;
  undelivered_.emplace(row.commit_lsn, id);
}

void Invariants::slot_made(Lsn lsn) {
  std::multimap<Lsn, std::string> older;
  for (auto& [commit, id] : undelivered_) {
    events_[id].commit_lsn = lsn;
    events_[id].older = true;
    older.emplace(lsn, id);
  }
  undelivered_ = std::move(older);
}

void Invariants::snapshot_resumed_at(Lsn slot) {
  for (auto& [id, event] : events_) {
    if (!event.older && event.commit_lsn < slot) event.may_come_from_table = event.excused = true;
  }
}

void Invariants::bad_row(const std::string& id, bool poison) {
  events_[id].bad = true;
  events_[id].poison = poison;
  events_[id].unroutable = !poison;
}

bool Invariants::is_poison(const std::string& id) const {
  auto found = events_.find(id);
  return found != events_.end() && found->second.poison;
}

void Invariants::cure() {
  for (auto& [id, event] : events_) {
    event.poison = false;
  }
}

void Invariants::settled(const Event& event, const std::string& id) {
  auto [from, to] = undelivered_.equal_range(event.commit_lsn);
  for (auto it = from; it != to; ++it) {
    if (it->second == id) {
      undelivered_.erase(it);
      break;
    }
  }
}

void Invariants::restored(Lsn slot, Lsn end) {
  undelivered_.erase(undelivered_.lower_bound(end), undelivered_.end());
  for (auto& [id, event] : events_) {
    event.excused = event.excused || event.commit_lsn >= slot;
    event.phantom = event.phantom || event.commit_lsn >= end;
  }
}

void Invariants::reported_gap(Lsn from, Lsn to) {
  for (auto it = undelivered_.lower_bound(from); it != undelivered_.end() && it->first < to;) {
    events_[it->second].phantom = true;
    it = undelivered_.erase(it);
  }
}

std::string Invariants::lane_of(const Event& event) const {
  return (across_topics_ || event.unroutable ? "" : event.topic) + "/" + event.key;
}

void Invariants::left(const std::string& id, bool follower, Now now) {
  Event& event = events_[id];
  event.left = true;
  // A row that cannot be routed keeps its own reason when it follows a letter.
  const bool may_follow =
      !lanes_left_.insert(lane_of(event)).second && policy_.on_poison == OnPoison::park_key;
  follower = follower || (may_follow && event.unroutable);
  left_since_start_ += follower ? 0 : 1;
  const std::int64_t earned =
      (now.mono - started_at_) * policy_.per_minute / std::chrono::minutes(1);
  if (left_since_start_ > policy_.burst + earned) {
    breach("rows leave faster than the breaker allows");
  }
}

/// Of a row with a dead letter. The relay cannot read a dead-letter topic back.
bool Invariants::may_come_again(const Event& event) const {
  return event.excused || (!policy_.topic.empty() && excuses_ != event.excuses_at_letter);
}

void Invariants::dead_lettered(const std::string& id, const RowPlace& row) {
  auto found = events_.find(id);
  if (found == events_.end() ||
      (found->second.place != row && !found->second.may_come_from_table)) {
    breach("a dead letter names no row: " + row.commit_lsn.to_string() + "/" +
           std::to_string(row.index));
    return;
  }
  Event& event = found->second;
  const bool parks = policy_.on_poison == OnPoison::park_key;
  std::uint64_t& first = first_dead_.try_emplace(lane_of(event), event.number).first->second;
  first = std::min(first, event.number);
  const bool of_row = event.bad && policy_.on_poison != OnPoison::stop;
  const bool of_topic =
      policy_.on_topic_error == OnTopicError::dead_letter && failed_topics_.contains(event.topic);
  if (!of_row && !of_topic && !(parks && event.number > first)) {
    breach("row " + id + " became a dead letter against the policy");
  }
  if (event.dead && !may_come_again(event)) {
    breach("row " + id + " has two dead letters");
  }
  if (event.appends > 0 && excuses_ == event.excuses_at_first && !event.excused) {
    breach("row " + id + " was sent and became a dead letter too");
  }
  if (parks && event.appends == 0) {
    parked_[lane_of(event)].insert(event.number);
  }
  event.dead = true;
  event.excuses_at_letter = excuses_;
  settled(event, id);
}

void Invariants::letter_removed(const std::string& id) {
  Event& event = events_[id];
  if (event.appends == 0) {
    breach("the dead letter of row " + id + " was removed, and its record is not in");
  }
  event.dead = false;
}

void Invariants::appended(const std::string& id, const std::string& topic, const std::string& key,
                          const std::string& value, bool retried) {
  auto found = events_.find(id);
  if (found == events_.end()) {
    breach("a record was appended for id " + id + ", which was never committed");
    return;
  }
  Event& event = found->second;
  const std::string bare = "{\"n\": " + id + "}";
  const bool right = value == bare + event.note || (value == bare && event.may_come_from_table);
  if (event.topic != topic || event.key != key || !right) {
    breach("record " + id + " has the wrong topic, key, value or note");
  }
  if (event.dead && !retried && !may_come_again(event)) {
    breach("row " + id + " has a dead letter and was sent too");
  }
  trace(std::hash<std::string>{}(id));
  if (++event.appends > 1) {
    ++duplicates_;
    if (excuses_ == event.excuses_at_first && !event.excused) {
      breach("record " + id + " came twice without a crash or an unknown outcome");
    }
    return;
  }
  event.excuses_at_first = excuses_;
  std::set<std::uint64_t>& parked = parked_[lane_of(event)];
  parked.erase(event.number);
  if (!parked.empty() && event.number > *parked.begin()) {
    breach("row " + id + " passed a parked row of its key");
  }
  settled(event, id);
  std::uint64_t& last = last_first_appearance_[topic + "/" + key];
  // A row had left its place, though the relay may have died before its letter was stored.
  const bool may_be_late = event.phantom || (event.left && policy_.on_poison != OnPoison::park_key);
  if (event.number <= last && (older_ordered_ || !event.older) && !may_be_late) {
    breach("key " + key + " of topic " + topic + ": event " + std::to_string(event.number) +
           " first appears after event " + std::to_string(last));
  }
  last = std::max(last, event.number);
}

void Invariants::status_sent(Lsn flushed, Now now) {
  if (flushed < last_flushed_) {
    breach("a status went back from " + last_flushed_.to_string() + " to " + flushed.to_string());
  }
  if (flushed > last_flushed_ && flushed > stored_lsn_ && last_flushed_.is_valid()) {
    breach("position " + flushed.to_string() + " was confirmed, but only " +
           stored_lsn_.to_string() + " is written down");
  }
  last_flushed_ = flushed;
  last_status_ = now.mono;
  trace(flushed.to_wire());
  if (!undelivered_.empty() && undelivered_.begin()->first < flushed) {
    breach("position " + flushed.to_string() + " was confirmed, but event " +
           undelivered_.begin()->second + " of commit " + undelivered_.begin()->first.to_string() +
           " is not durable");
  }
}

void Invariants::process_started(const DeadLetterConfig& policy, Now now) {
  policy_ = policy;
  started_at_ = now.mono;
  left_since_start_ = 0;
  last_flushed_ = Lsn{};
  last_status_ = now.mono;
}

void Invariants::after_step(const Relay& relay, const RelayOptions& options, Now now) {
  const AckTracker& tracker = relay.tracker();
  if (tracker.flushed_lsn() > tracker.received_lsn()) {
    breach("flushed is ahead of received");
  }
  if (!transactional_ && tracker.span() > Relay::kSpan * (options.in_flight_records_max + 1)) {
    breach("more records in flight than allowed");
  }
  constexpr std::uint64_t kOneRow = 2'000;
  if (tracker.in_flight_bytes() > options.in_flight_bytes_max + kOneRow) {
    breach("more bytes in flight than allowed");
  }
  const bool streaming = relay.phase() == Phase::streaming || relay.phase() == Phase::paused;
  if (streaming && relay.source_state() == SourceState::streaming &&
      now.mono - last_status_ > options.status_interval + std::chrono::milliseconds(100)) {
    breach("no status for longer than the status interval");
  }
}

void Invariants::at_end() {
  if (!undelivered_.empty()) {
    breach(std::to_string(undelivered_.size()) + " committed events are missing, first " +
           undelivered_.begin()->second);
  }
}

}  // namespace outrider::sim
