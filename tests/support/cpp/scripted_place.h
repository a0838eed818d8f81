// ScriptedPlace: the dead-letter place for unit tests, driven by the test alone.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "core/ports/dead_letter_store.h"
#include "support/cpp/delivered_letters.h"
#include "support/cpp/scripted_ports.h"

namespace outrider::testing {

class ScriptedPlace final : public DeadLetterWriter, public DeadLetterReader {
 public:
  explicit ScriptedPlace(Trace& trace) : trace_(trace) {}

  bool is_ready = true;
  int readings = 0;  ///< Of the parked keys.
  int fetches = 0;
  bool durable_at_once = true;
  std::size_t removals = 0;  ///< That are not durable yet.
  std::vector<ParkedKey> parked;
  std::deque<std::uint64_t> stored;
  std::vector<StoredLetter> letters;  ///< What fetch() gives, by parked key, number and row.

  void open(const SlotIdentity&, Now) override {}
  bool ready() const override { return is_ready; }
  const std::vector<ParkedKey>& parked_keys() const override { return parked; }
  void read_again(Now) override { ++readings; }
  bool names_rows() const override { return true; }
  Result<> drive(Now) override { return {}; }
  Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence, Now) override {
    trace_.push_back("store " + std::to_string(sequence) + " " +
                     (letter.record == nullptr ? "raw" : "record"));
    if (durable_at_once) {
      stored.push_back(sequence);
    }
    return ProduceStatus::accepted;
  }
  bool next_stored(std::uint64_t& sequence) override {
    if (stored.empty()) {
      return false;
    }
    sequence = stored.front();
    stored.pop_front();
    return true;
  }
  void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t, Now) override {
    ++fetches;
    fetched_.emplace();
    for (const StoredLetter& letter : letters) {
      const bool in_range = !filter.rows_from || (letter.row >= *filter.rows_from &&
                                                  letter.row.commit_lsn < filter.rows_before);
      const bool of_type = filter.event_type.empty() || letter.event_type == filter.event_type;
      if (letter.number > after && in_range && of_type && is_of_keys(filter, letter)) {
        fetched_->push_back(letter);
      }
    }
  }
  std::optional<std::vector<StoredLetter>> take_fetched() override {
    return std::exchange(fetched_, std::nullopt);
  }
  void resolve(const RetryOutcome& outcome, Now) override {
    if (!outcome.delivered) return trace_.push_back("again " + std::to_string(outcome.number));
    std::map<std::int64_t, StoredLetter> by_number;
    for (const StoredLetter& letter : letters) by_number.emplace(letter.number, letter);
    for (const std::int64_t number : delivered_letters(by_number, outcome)) {
      trace_.push_back("resolve " + std::to_string(number));
      std::erase_if(letters, [&](const StoredLetter& letter) { return letter.number == number; });
    }
  }
  void discard(std::int64_t, Now) override {}
  std::size_t unresolved() const override { return removals; }
  Trouble trouble() const override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }

 private:
  Trace& trace_;
  std::optional<std::vector<StoredLetter>> fetched_;
};

}  // namespace outrider::testing
