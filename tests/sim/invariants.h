// Invariants: what must hold after every step of a simulated run, told as facts happen.
//
// It knows what was committed and what the broker holds, and judges: nothing uncommitted is ever
// appended; first appearances of a key are in commit order; no status confirms an event that is not
// durable; a process never sends a lower position, nor one that is not written down; only rows that
// cannot be sent become dead letters (under park_key also those behind them, and nothing of such a
// key is sent any more); a row with a dead letter is not sent too; a letter is removed only when
// its record is in; the breaker holds; duplicates only with an excuse; limits hold; a status goes
// out in time; at the end nothing is missing. The first breach is kept as text.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <unordered_map>

#include "base/clock.h"
#include "core/relay/relay.h"

namespace outrider::sim {

class Invariants {
 public:
  void committed(const std::string& id, const std::string& topic, const std::string& key,
                 std::uint64_t number, const RowPlace& row);
  /// What was committed until now is older than the slot: its place is where the slot begins.
  void slot_made(Lsn lsn);
  /// Rows that are older than the slot come by keys that say nothing about their age.
  void expect_older_rows_in_any_order() { older_ordered_ = false; }
  /// The slot had moved on before the snapshot's end was stored. What it has passed is published,
  /// and may come again from the table, which knows no notes and gives other places.
  void snapshot_resumed_at(Lsn slot);
  /// A key keeps its order across topics, as with the sinks other than Kafka.
  void expect_order_across_topics() { across_topics_ = true; }
  /// The record has to carry this note; empty: none.
  void annotated(const std::string& id, const std::string& note) { events_[id].note = note; }
  /// The row can never become a record; `poison`: because the broker refuses it.
  void bad_row(const std::string& id, bool poison);
  /// The broker has its record, or it has a dead letter.
  bool is_durable(const std::string& id) const {
    const auto event = events_.find(id);
    return event != events_.end() && (event->second.appends > 0 || event->second.dead);
  }
  bool is_poison(const std::string& id) const;
  /// The broker takes from now on what it refused.
  void cure();
  /// From now on the relay may take this topic for faulty.
  void topic_failed(const std::string& topic) { failed_topics_.insert(topic); }
  /// The relay has decided on a dead letter, which is not durable yet.
  void left(const std::string& id, bool follower, Now now);
  void dead_lettered(const std::string& id, const RowPlace& row);
  void letter_removed(const std::string& id);
  /// The WAL from `end` on is gone, and the slot is back at `slot`.
  void restored(Lsn slot, Lsn end);
  /// An operator knows that the events committed in this range may be missing.
  void reported_gap(Lsn from, Lsn to);
  /// Records become visible by transactions: never twice, whatever happens.
  void expect_transactions(bool transactional) { transactional_ = transactional; }
  void position_stored(Lsn lsn) { stored_lsn_ = std::max(stored_lsn_, lsn); }
  /// `value`: with the note behind it.
  void appended(const std::string& id, const std::string& topic, const std::string& key,
                const std::string& value, bool retried);
  void status_sent(Lsn flushed, Now now);
  /// A relay process begins its life.
  void process_started(const DeadLetterConfig& policy, Now now);
  /// From here on what is not confirmed may come twice.
  void excuse_duplicates() { ++excuses_; }
  /// The fate of this record was unknown when its producer was given up.
  void excuse(const std::string& id) { events_[id].excused = true; }
  /// A slot that went back is confirmed again from where it stands.
  void stream_started(Lsn slot, Now now) {
    last_flushed_ = std::min(last_flushed_, slot);
    last_status_ = now.mono;
  }
  void after_step(const Relay& relay, const RelayOptions& options, Now now);
  void at_end();
  void breach(const std::string& what);

  void trace(std::uint64_t fact) { hash_ = (hash_ ^ fact) * 1099511628211ULL; }
  std::uint64_t trace_hash() const { return hash_; }
  const std::string& first_breach() const { return breach_; }
  std::size_t missing() const { return undelivered_.size(); }
  std::uint64_t duplicates() const { return duplicates_; }

 private:
  struct Event {
    std::string topic, key, note;
    std::uint64_t number = 0;
    Lsn commit_lsn;
    std::uint64_t appends = 0;
    std::uint64_t excuses_at_first = 0;
    bool excused = false;
    bool bad = false, poison = false, unroutable = false, dead = false;
    bool left = false;
    bool may_come_from_table = false;
    bool older = false;  ///< Than the slot.
    bool phantom = false;  ///< A restore took it from the database, or it lies in a gap.
    RowPlace place;
    std::uint64_t excuses_at_letter = 0;
  };
  std::string lane_of(const Event& event) const;
  bool may_come_again(const Event& event) const;
  void settled(const Event& event, const std::string& id);
  std::unordered_map<std::string, Event> events_;
  std::map<std::string, std::uint64_t> first_dead_;        ///< By lane: its first row that left.
  std::map<std::string, std::set<std::uint64_t>> parked_;  ///< By lane: rows that are only letters.
  std::set<std::string> lanes_left_;
  bool across_topics_ = false;
  std::set<std::string> failed_topics_;
  DeadLetterConfig policy_;
  MonoTime started_at_{};
  std::int64_t left_since_start_ = 0;
  bool transactional_ = false;
  bool older_ordered_ = true;
  Lsn stored_lsn_;
  /// Committed and not yet appended, by commit position: what no status may pass.
  std::multimap<Lsn, std::string> undelivered_;
  std::map<std::string, std::uint64_t> last_first_appearance_;
  std::uint64_t excuses_ = 0;
  std::uint64_t duplicates_ = 0;
  Lsn last_flushed_;
  MonoTime last_status_{};
  std::uint64_t hash_ = 1469598103934665603ULL;
  std::string breach_;
};

}  // namespace outrider::sim
