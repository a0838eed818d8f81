// MemoryLetters is a dead-letter table in memory.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/ports/dead_letter_store.h"

namespace outrider::sim {

class MemoryLetters final : public DeadLetterWriter, public DeadLetterReader {
 public:
  /// The ids of the events that became dead letters for a failure of their own.
  const std::vector<std::string>& blamed() const { return blamed_; }
  std::size_t postponed() const { return postponed_; }
  std::size_t size() const { return letters_.size(); }

  void open(const SlotIdentity& /*identity*/, Now /*now*/) override {}
  bool ready() const override { return true; }
  bool names_rows() const override { return true; }
  const std::vector<ParkedKey>& parked_keys() const override { return none_parked_; }
  Trouble trouble() const override { return {}; }
  Result<> drive(Now /*now*/) override {
    unresolved_ = 0;
    return {};
  }
  std::optional<MonoTime> deadline() const override {
    if (stored_.empty() && !fetched_ && unresolved_ == 0) return std::nullopt;
    return MonoTime{};
  }

  Result<ProduceStatus> store(const DeadLetter& given, std::uint64_t sequence,
                              Now /*now*/) override {
    StoredLetter& letter = letters_[++last_number_];
    letter.number = last_number_;
    letter.row = given.row;
    letter.commit_time = given.commit_time;
    letter.event_id = given.event.event_id;
    letter.aggregate_id = given.event.aggregate_id;
    letter.mapped = true;
    letter.topic = given.record->topic;
    letter.key = given.record->key;
    letter.value = given.record->value;
    letter.parked_key = given.parked_key;
    letter.attempts = given.attempts;
    if (given.reason != DeadLetterReason::key_parked) blamed_.push_back(letter.event_id);
    postponed_ += given.reason == DeadLetterReason::postponed ? 1 : 0;
    by_key_[letter.aggregate_id].push_back(letter.number);
    stored_.push_back(sequence);
    return ProduceStatus::accepted;
  }

  bool next_stored(std::uint64_t& sequence) override {
    if (stored_.empty()) return false;
    sequence = stored_.front();
    stored_.pop_front();
    return true;
  }

  /// Serves only the automatic retry of parked keys, and gives the first letter of each.
  void fetch(const DeadLetterFilter& filter, std::int64_t /*after*/, std::uint32_t /*count*/,
             Now /*now*/) override {
    fetched_.emplace();
    for (const Lane& lane : filter.lanes) {
      const auto key = by_key_.find(lane.key);
      if (key != by_key_.end()) fetched_->push_back(letters_.at(key->second.front()));
    }
  }

  std::optional<std::vector<StoredLetter>> take_fetched() override {
    return std::exchange(fetched_, std::nullopt);
  }

  void resolve(const RetryOutcome& outcome, Now now) override {
    ++unresolved_;
    for (const std::int64_t number : outcome.numbers) discard(number, now);
    if (outcome.delivered) return;
    StoredLetter& letter = letters_.at(outcome.number);
    letter.attempts += outcome.uses_attempt ? 1 : 0;
  }

  void discard(std::int64_t number, Now /*now*/) override {
    const auto key = by_key_.find(letters_.at(number).aggregate_id);
    key->second.erase(std::ranges::find(key->second, number));
    if (key->second.empty()) by_key_.erase(key);
    letters_.erase(number);
  }

  std::size_t unresolved() const override { return unresolved_; }

 private:
  std::vector<ParkedKey> none_parked_;
  std::map<std::int64_t, StoredLetter> letters_;
  std::map<std::string, std::deque<std::int64_t>> by_key_;
  std::int64_t last_number_ = 0;
  std::vector<std::string> blamed_;
  std::size_t postponed_ = 0;
  std::deque<std::uint64_t> stored_;
  std::optional<std::vector<StoredLetter>> fetched_;
  std::size_t unresolved_ = 0;
};

}  // namespace outrider::sim
