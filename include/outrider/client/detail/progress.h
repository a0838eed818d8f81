// Progress: keeps each partition's position in the database, and Kafka's offset behind it.
//
// It starts the partitions that wait, and puts all back when the database has changed. Each second
// it takes the positions, sees that Kafka still has the group's offsets, and only then stores and
// commits them: offsets vanish with their topic, and a position in a new topic must not replace the
// old one unnoticed. Thread: the inbox's, but after forget_service() any one. Failures go into the
// member's news, and are tried again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/database.h"
#include "outrider/client/detail/position_table.h"
#include "outrider/client/detail/reader.h"
#include "outrider/client/detail/stats_board.h"

namespace outrider::client_detail {

class Progress {
 public:
  using Time = InboxClock::time_point;

  Progress(const InboxOptions& options, std::shared_ptr<Database> database,
           std::shared_ptr<LagMeter> lag)
      : database_(std::move(database)),
        table_(database_->session(), options.consumer, group_of(options)),
        reader_(options, std::move(lag)),
        begins_at_the_end_(begins_at_the_end(options)),
        connect_pause_(options.retry_first),
        store_interval_(std::atol(property_or(options, "auto.commit.interval.ms", "0").c_str())) {
    database_->watch_server();
  }

  Reader& reader() { return reader_; }
  KafkaNews& news() { return reader_.member().news(); }
  Time due() const { return next_look_; }
  void hurry() { next_look_ = next_start_ = {}; }

  /// Does what is due, and waits for no broker.
  void keep_up() {
    if (database_->take_server_change()) put_all_back();
    if (InboxClock::now() < next_look_) return;
    next_look_ = InboxClock::now() + kLookInterval;
    if (offsets() == nullptr) return;
    while (take_receipt({})) continue;
    if (const auto answer = offsets()->starts().take()) start(*answer);
    if (const auto answer = offsets()->committed().take()) save(*answer, false);
    if (database_->take_server_change()) put_all_back();
    if (InboxClock::now() >= next_save_ && !offsets()->committed().is_out()) ask_to_save();
    if (InboxClock::now() >= next_start_ && !offsets()->starts().is_out()) ask_to_start();
    reader_.retry_seeks();
    revive_stopped();
    if (!offsets()->committed().is_out() && !waiting_since()) next_look_ = next_save_;
  }

  /// After a freeze or an outage, a topic may have been made anew. So before new records are
  /// handled, this gives Kafka a moment to say so.
  void catch_up() {
    const Time now = InboxClock::now();
    if (now - answered_at_ < 2 * kSaveInterval || now < next_catch_up_) return;
    save_within(kSaveInterval, false);
    if (answered_at_ < now) next_catch_up_ = InboxClock::now() + 10 * kSaveInterval;
  }

  /// Stores and commits the positions now, and returns whether Kafka has confirmed that.
  bool commit_now() {
    constexpr std::chrono::milliseconds kWaitMax{3'000};
    if (!save_within(kWaitMax, true)) return false;
    while (take_receipt(kWaitMax)) continue;
    return !offsets()->awaits_receipt() && !refused_since_;
  }

  void forget_service() {
    database_->forget_service();
    reader_.member().forget_service();
  }

  void finish() {
    if (!reader_.tracks().empty()) commit_now();
    database_->session().disconnect();
  }

  void describe(StatsBoard::Figures& figures) {
    GroupMember& member = reader_.member();
    const std::optional<Time> waiting = waiting_since();
    figures.has_started |= member.has_joined() && has_reached_database_ && !waiting;
    figures.unassigned_since = member.unassigned_since() ? member.unassigned_since() : waiting;
    figures.commits_refused_since = refused_since_;
    figures.database_failing_since = failing_since_;
    figures.database_trouble = trouble_;
    figures.stats.open_gaps = open_gaps_;
  }

 private:
  using Phase = Reader::Phase;
  using Track = Reader::Track;

  static constexpr std::chrono::milliseconds kLookInterval{20};
  static constexpr std::chrono::milliseconds kSaveInterval{1'000};

  GroupOffsets* offsets() { return reader_.member().offsets(); }

  /// Returns the track, unless it was revoked or put back since it was `asked` about.
  Track* same_track(const TopicPartition& place, const Track& asked) {
    const auto found = reader_.tracks().find(place);
    const bool is_same = found != reader_.tracks().end() && found->second.epoch == asked.epoch;
    return is_same ? &found->second : nullptr;
  }

  std::optional<Time> waiting_since() {
    std::optional<Time> since;
    for (const auto& [place, track] : reader_.tracks()) {
      if (track.phase == Phase::reading || track.phase == Phase::paused) continue;
      since = std::min(since.value_or(track.since), track.since);
    }
    return since;
  }

  void put_all_back() {
    news().say(
        "the database was restarted or replaced, so each partition goes on at the position that "
        "it has now; events whose work it has lost are handled again");
    for (auto& [place, track] : reader_.tracks()) reader_.put_back(place, Finding::none);
    hurry();
  }

  /// Copies the tracks that wait, or else all others, and returns their partitions.
  std::vector<TopicPartition> copy_tracks(bool waiting, Reader::Tracks& copies) {
    std::vector<TopicPartition> places;
    copies.clear();
    for (const auto& [place, track] : reader_.tracks()) {
      if ((track.phase == Phase::waiting) != waiting) continue;
      copies[place] = track;
      places.push_back(place);
    }
    return places;
  }

  void ask_to_start() {
    std::vector<TopicPartition> places = copy_tracks(true, starting_);
    if (places.empty()) return;
    next_start_ = InboxClock::now() + kSaveInterval / 2;
    offsets()->ask_for_starts(std::move(places));
  }

  void start(const GroupOffsets::Answer& answer) {
    std::map<TopicPartition, StartFacts> all;
    for (const auto& [place, committed] : answer.committed) {
      const Track* track = same_track(place, starting_.at(place));
      if (!track || answer.beginnings.count(place) + answer.ends.count(place) < 2) continue;
      all[place] = {
          std::nullopt,          committed.offset, committed.is_marked, answer.beginnings.at(place),
          answer.ends.at(place), track->finding,   begins_at_the_end_};
    }
    const auto store_starts = [&] {
      const Positions stored = table_.read();
      Positions starts;
      for (auto& [place, facts] : all) {
        if (stored.count(place) > 0) facts.stored = stored.at(place);
        const Start chosen = start_of(facts);
        starts[place] = chosen.position;
        if (chosen.gap) table_.open_gap(place, *chosen.gap);
      }
      table_.write(starts);
    };
    if (all.empty() || !transact(store_starts)) return;
    clear_trouble();
    Offsets commits;
    for (const auto& [place, facts] : all) {
      const Start chosen = start_of(facts);
      tell(place, chosen, facts);
      reader_.start(place, chosen.position, facts);
      commits[place] = chosen.position.next;
    }
    offsets()->commit(commits);
    answered_at_ = std::max(answered_at_, next_start_ - kSaveInterval / 2);
  }

  void tell(const TopicPartition& place, const Start& start, const StartFacts& facts) {
    if (start.is_rewind) {
      news().count(&KafkaNews::Report::rewinds);
      news().say("the database lacks work of " + name_of(place) + " before offset " +
                 std::to_string(facts.committed) + ", so that is read again from offset " +
                 std::to_string(start.position.next));
    }
    if (!start.gap) return;
    const std::optional<std::int64_t> last = start.gap->last_offset;
    const std::string first = std::to_string(start.gap->from.next);
    news().count(last ? &KafkaNews::Report::offset_resets : &KafkaNews::Report::remade_topics);
    news().say("EVENTS MAY BE MISSING in " + name_of(place) + ": " +
               (last ? "Kafka no longer has offsets " + first + " to " + std::to_string(*last)
                     : "the topic was deleted and made anew, or cut back, so whatever it had from "
                       "offset " +
                           first + " on is gone") +
               "; the partition goes on at its beginning, and \"outrider inbox gaps\" says what "
               "to do");
  }

  void ask_to_save() {
    asked_at_ = InboxClock::now();
    next_save_ = asked_at_ + kSaveInterval;
    std::vector<TopicPartition> places = copy_tracks(false, saving_);
    if (places.empty()) return static_cast<void>(save({}, false));
    offsets()->ask_for_committed(std::move(places));
  }

  bool save_within(std::chrono::milliseconds wait, bool is_urgent) {
    if (offsets() == nullptr) return false;
    Errand<GroupOffsets::Answer>& errand = offsets()->committed();
    if (errand.is_out() && !errand.take(wait)) return false;
    while (take_receipt({})) continue;
    ask_to_save();
    const auto answer = errand.take(wait);
    return answer && save(*answer, is_urgent) && answer->committed.size() == saving_.size();
  }

  /// It asks the database even if nothing has changed, to notice another server while idle.
  bool save(const GroupOffsets::Answer& answer, bool is_urgent) {
    const bool is_due = is_urgent || InboxClock::now() >= stored_at_ + store_interval_;
    if (!answer.committed.empty()) answered_at_ = asked_at_;
    Positions changed;
    Offsets commits;
    for (const auto& [place, committed] : answer.committed) {
      const Track& asked = saving_.at(place);
      if (same_track(place, asked) == nullptr) continue;
      if (asked.has_offset && committed.offset < 0) {
        reader_.put_back(place, Finding::remade);
        continue;
      }
      const std::int64_t next = asked.done.next;
      // After a freeze, another process may have the partition, and have got further.
      if (!is_due || (asked.has_offset && committed.offset > next)) continue;
      if (next != asked.stored) changed[place] = asked.done;
      if (next != committed.offset || !committed.is_marked) commits[place] = next;
    }
    if (!transact([&] { table_.write(changed); })) return false;
    if (starting_.empty() || !waiting_since()) clear_trouble();
    if (is_due) stored_at_ = InboxClock::now();
    for (const auto& [place, position] : changed) reader_.tracks().at(place).stored = position.next;
    // Commits must not pile up while Kafka is away.
    if (is_urgent || !offsets()->awaits_receipt()) offsets()->commit(commits);
    if (commits.empty() && is_due && !answer.committed.empty()) refused_since_.reset();
    return true;
  }

  bool take_receipt(std::chrono::milliseconds wait) {
    const std::optional<GroupOffsets::Receipt> receipt = offsets()->take_receipt(wait);
    if (!receipt) return false;
    for (const TopicPartition& place : receipt->confirmed) {
      const auto found = reader_.tracks().find(place);
      if (found == reader_.tracks().end() || found->second.phase == Phase::waiting) continue;
      found->second.has_offset = true;
    }
    if (receipt->error == RD_KAFKA_RESP_ERR_NO_ERROR) {
      refused_since_.reset();
    } else if (!refused_since_) {
      refused_since_ = InboxClock::now();
    }
    return true;
  }

  /// The next assignment's start finds out what is gone, from the position that is stored here.
  void revive_stopped() {
    constexpr std::chrono::seconds kPause{10};
    const auto is_ripe = [](const auto& each) {
      return each.second.phase == Phase::stopped && each.second.unsettled == 0;
    };
    const Reader::Tracks& tracks = reader_.tracks();
    if (InboxClock::now() < next_revival_ || std::none_of(tracks.begin(), tracks.end(), is_ripe)) {
      return;
    }
    next_revival_ = InboxClock::now() + kPause;
    commit_now();
    news().say("a partition cannot go on at its offset, so the inbox joins its group again");
    reader_.member().resubscribe();
  }

  template <typename Statements>
  bool transact(const Statements& statements) {
    std::int64_t open_gaps = 0;
    const auto all = [&] {
      statements();
      open_gaps = table_.count_open_gaps();
    };
    const Time began = InboxClock::now();
    const Failure* refusal = database_->refusal_within(connect_pause_);
    const std::optional<Failure> failure =
        refusal != nullptr ? *refusal : database_->attempt([&] { database_->transact(all); });
    if (failure) {
      if (!failing_since_) failing_since_ = began;
      std::string trouble = explained(*failure);
      if (trouble != trouble_) news().say("events wait in Kafka for the database: " + trouble);
      trouble_ = std::move(trouble);
      return false;
    }
    open_gaps_ = open_gaps;
    has_reached_database_ = true;
    return true;
  }

  void clear_trouble() {
    if (failing_since_) news().say("the database answers again");
    failing_since_.reset();
    trouble_.clear();
  }

  std::shared_ptr<Database> database_;
  PositionTable table_;
  Reader reader_;
  bool begins_at_the_end_;
  std::chrono::milliseconds connect_pause_;
  std::chrono::milliseconds store_interval_;  ///< Where the user wants fewer commits.

  // The tracks as they were when Kafka was asked.
  Reader::Tracks starting_;
  Reader::Tracks saving_;
  Time asked_at_{};
  Time answered_at_{};  ///< Kafka had the offsets at that time.
  Time stored_at_ = InboxClock::now();

  Time next_look_{};
  Time next_start_{};
  Time next_save_{};
  Time next_catch_up_{};
  Time next_revival_{};

  bool has_reached_database_ = false;
  std::optional<Time> failing_since_;
  std::string trouble_;
  std::optional<Time> refused_since_;  ///< Kafka has taken no commit since.
  std::int64_t open_gaps_ = 0;
};

}  // namespace outrider::client_detail
