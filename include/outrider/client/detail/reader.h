// Reader: hands out each partition's records from the place where it was started, and knows how far
// they are settled.
//
// A partition waits after its assignment, and again after any doubt about its place, until Progress
// starts it. Thread: the Kafka client's.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "outrider/client/detail/group_member.h"
#include "outrider/client/detail/start_rule.h"

namespace outrider::client_detail {

class Reader {
 public:
  enum class Phase {
    waiting,  ///< For its start.
    seeking,  ///< librdkafka has yet to take the offset.
    reading,
    paused,
    stopped,  ///< librdkafka has found the offset out of range. Only a new assignment revives it.
  };

  struct Track {
    Phase phase = Phase::waiting;
    std::uint64_t epoch = 0;  ///< Tells an answer for this start from one for an earlier start.
    InboxClock::time_point since = InboxClock::now();  ///< When it began to wait.
    Finding finding = Finding::none;
    Position done = {};
    std::int64_t next_to_read = 0;
    std::size_t unsettled = 0;
    std::optional<Landmark> expected = {};  ///< A record that has yet to show that it is the same.
    bool needs_landmark = false;            ///< Nothing else vouches for the topic.
    bool was_fetched = false;               ///< In this assignment.
    std::int64_t stored = -1;               ///< The position in the database.
    bool has_offset = false;                ///< Kafka has confirmed a commit since the start.
  };
  using Tracks = std::map<TopicPartition, Track>;

  Reader(const InboxOptions& options, std::shared_ptr<LagMeter> lag)
      : lag_(lag), member_(options, std::move(lag)) {}

  /// Returns the next record, or null. It returns early if the partitions have changed.
  KafkaMessage poll(std::chrono::milliseconds wait) {
    for (;; wait = {}) {
      GroupMember::Polled polled = member_.poll(wait);
      for (const GroupMember::Move& move : polled.moves) {
        dropped_.push_back(move.place);
        tracks_.erase(move.place);
        if (move.is_assigned) tracks_[move.place].epoch = ++epochs_;
      }
      if (polled.has_rebalanced) polled.message.reset();  // The seeks below bring it again.
      // librdkafka pauses partitions for a rebalance, which may drop the news that one has stopped.
      for (auto at = tracks_.begin(); polled.has_rebalanced && at != tracks_.end(); ++at) {
        if (at->second.phase == Phase::reading) fetch(at->first, at->second);
      }
      if (!polled.message) return nullptr;
      if (admit(*polled.message)) return std::move(polled.message);
      if (has_changed()) return nullptr;
    }
  }

  /// Whether partitions were revoked, assigned or put back to wait since take_dropped().
  bool has_changed() const { return !dropped_.empty(); }
  /// Their unsettled records will be read again, and must be dropped before the next poll.
  std::vector<TopicPartition> take_dropped() { return std::exchange(dropped_, {}); }

  /// The work of `count` records is in the database, of which this is the last.
  void settle(const TopicPartition& place, const rd_kafka_message_t& last, std::size_t count) {
    Track& track = tracks_.at(place);
    track.unsettled -= count;
    track.done = {track.unsettled == 0 ? track.next_to_read : last.offset + 1, landmark_of(last)};
  }

  void pause(const TopicPartition& place) {
    Track& track = tracks_.at(place);
    if (track.phase == Phase::stopped || track.phase == Phase::waiting) return;
    track.phase = Phase::paused;
    member_.pause(place);
  }

  void resume(const TopicPartition& place) {
    if (Track& track = tracks_.at(place); track.phase == Phase::paused) fetch(place, track);
  }

  void start(const TopicPartition& place, const Position& position, const StartFacts& facts) {
    Track& track = tracks_.at(place);
    track.done = position;
    track.stored = track.next_to_read = position.next;
    if (position.last && position.last->offset >= facts.beginning) track.expected = position.last;
    track.needs_landmark = facts.committed < 0;
    lag_->advance(place, position.next);
    fetch(place, track);
  }

  /// Forgets how far the partition has got, so that it is started again from what is stored.
  void put_back(const TopicPartition& place, Finding finding) {
    Track& track = tracks_.at(place);
    Track fresh;
    fresh.epoch = ++epochs_;
    fresh.was_fetched = track.was_fetched;
    fresh.finding = track.phase == Phase::waiting ? std::max(finding, track.finding) : finding;
    track = fresh;
    member_.pause(place);
    dropped_.push_back(place);
  }

  void retry_seeks() {
    for (auto& [place, track] : tracks_) {
      if (track.phase == Phase::seeking) fetch(place, track);
    }
  }

  Tracks& tracks() { return tracks_; }
  GroupMember& member() { return member_; }

 private:
  static Landmark landmark_of(const rd_kafka_message_t& record) {
    constexpr std::size_t kIdBytesMax = 100;
    const InboxEvent event = event_of(record);
    return {record.offset, event.timestamp_ms.value_or(-1), event.id.substr(0, kIdBytesMax)};
  }

  /// It always seeks, since only that shows whether a pause has hidden a stop.
  void fetch(const TopicPartition& place, Track& track) {
    constexpr std::chrono::seconds kFirstFetchMax{30};
    const std::int64_t offset =
        track.expected ? std::min(track.expected->offset, track.next_to_read) : track.next_to_read;
    const rd_kafka_resp_err_t error = member_.read_from(place, offset);
    const bool should_fetch = track.was_fetched || InboxClock::now() - track.since > kFirstFetchMax;
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
      track.phase = Phase::reading;
      track.was_fetched = true;
    } else {
      const bool has_stopped = error == RD_KAFKA_RESP_ERR__STATE && should_fetch;
      track.phase = has_stopped ? Phase::stopped : Phase::seeking;
    }
  }

  /// Returns whether the message is a record to hand out.
  bool admit(const rd_kafka_message_t& message) {
    const auto found = tracks_.find(partition_of(message));
    if (found == tracks_.end()) return false;
    Track& track = found->second;
    if (message.err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET) {
      track.was_fetched = true;
      if (track.phase != Phase::waiting) track.phase = Phase::stopped;
      return false;
    }
    if (track.phase != Phase::reading) return false;
    const bool is_record = message.err == RD_KAFKA_RESP_ERR_NO_ERROR;
    const std::int64_t behind = message.offset + (is_record ? 1 : 0);
    if (track.expected && behind > track.expected->offset) {
      if (const Finding finding = check_landmark(track, message); finding != Finding::none) {
        put_back(found->first, finding);
        return false;
      }
    }
    if (behind <= track.next_to_read) return false;
    track.next_to_read = behind;
    lag_->advance(found->first, behind);
    if (is_record) ++track.unsettled;
    // At a partition's end this passes the markers of transactions, which would else count as lag,
    // and as a gap once they have expired.
    if (track.unsettled == 0) track.done.next = behind;
    return is_record;
  }

  static Finding check_landmark(Track& track, const rd_kafka_message_t& message) {
    const Landmark expected = *std::exchange(track.expected, std::nullopt);
    if (message.err != RD_KAFKA_RESP_ERR_NO_ERROR || message.offset != expected.offset) {
      // Compaction may have removed it.
      return track.needs_landmark ? Finding::no_landmark : Finding::none;
    }
    const Landmark met = landmark_of(message);
    const bool is_same = met.timestamp_ms == expected.timestamp_ms && met.id == expected.id;
    return is_same ? Finding::none : Finding::remade;
  }

  std::shared_ptr<LagMeter> lag_;
  GroupMember member_;
  Tracks tracks_;
  std::uint64_t epochs_ = 0;
  std::vector<TopicPartition> dropped_;
};

}  // namespace outrider::client_detail
