// PairLetters is one relay's connection to the shared dead-letter table. As with the real one,
// statements run in their order, and only the slot's holder can store or discard.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "core/ports/dead_letter_store.h"
#include "sim/pair/pair_source.h"
#include "support/cpp/delivered_letters.h"

namespace outrider::sim::pair {

class PairLetters final : public DeadLetterWriter, public DeadLetterReader {
 public:
  PairLetters(Servers& servers, const PairSource& source)
      : servers_(servers), database_(servers.database), source_(source) {}

  void open(const SlotIdentity& /*identity*/, Now /*now*/) override { is_open_ = true; }
  void read_again(Now /*now*/) override { is_ready_ = false; }
  bool ready() const override { return is_ready_; }
  bool names_rows() const override { return true; }
  const std::vector<ParkedKey>& parked_keys() const override { return parked_; }
  Trouble trouble() const override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  void set_storing(bool on) override { is_storing_ = on; }

  void end_tenure(Now /*now*/) override {
    stored_.clear();
    std::erase_if(work_, [](const Work& work) { return work.needs_slot(); });
  }

  Result<> drive(Now /*now*/) override {
    if (!is_open_ || !servers_.happens(0.5)) return {};
    if (!std::exchange(is_ready_, true)) parked_ = testing::parked_keys_in(database_.letters);
    for (; !work_.empty(); work_.pop_front()) {
      const Work& work = work_.front();
      if (work.needs_slot() && database_.slot.holder != source_.pid()) break;
      if (work.kind == Kind::store && !is_storing_) break;
      work.run();
    }
    return {};
  }

  Result<ProduceStatus> store(const DeadLetter& given, std::uint64_t sequence,
                              Now /*now*/) override {
    StoredLetter letter;
    letter.row = given.row;
    letter.commit_time = given.commit_time;
    letter.event_id = given.event.event_id;
    letter.mapped = true;
    letter.topic = given.record->topic;
    letter.key = given.record->key;
    letter.value = given.record->value;
    letter.parked_key = given.parked_key;
    work_.push_back({Kind::store, [this, letter, sequence] { insert(letter, sequence); }});
    return ProduceStatus::accepted;
  }

  bool next_stored(std::uint64_t& sequence) override {
    if (stored_.empty()) return false;
    sequence = stored_.front();
    stored_.pop_front();
    return true;
  }

  void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t /*count*/,
             Now /*now*/) override {
    fetched_.reset();
    std::erase_if(work_, [](const Work& work) { return work.kind == Kind::fetch; });
    work_.push_back({Kind::fetch, [this, filter, after] { fetched_ = select(filter, after); }});
  }

  std::optional<std::vector<StoredLetter>> take_fetched() override {
    return std::exchange(fetched_, std::nullopt);
  }

  void resolve(const RetryOutcome& outcome, Now /*now*/) override {
    if (!outcome.delivered) return;
    work_.push_back({Kind::resolve, [this, outcome] { remove_delivered(outcome); }});
  }

  void discard(std::int64_t number, Now /*now*/) override {
    work_.push_back({Kind::discard, [this, number] { move_to_discards(number); }});
  }

  std::size_t unresolved() const override {
    return static_cast<std::size_t>(std::ranges::count_if(work_, [](const Work& work) {
      return work.kind == Kind::resolve || work.kind == Kind::discard;
    }));
  }

 private:
  enum class Kind : std::uint8_t { store, discard, resolve, fetch };
  struct Work {
    Kind kind = Kind::store;
    std::function<void()> run;

    bool needs_slot() const { return kind == Kind::store || kind == Kind::discard; }
  };

  void insert(StoredLetter letter, std::uint64_t sequence) {
    stored_.push_back(sequence);
    const auto is_same = [&](const auto& each) { return each.second.row == letter.row; };
    if (std::ranges::any_of(database_.letters, is_same)) return;
    letter.number = ++database_.last_letter;
    database_.letters.emplace(database_.last_letter, std::move(letter));
  }

  void remove_delivered(const RetryOutcome& outcome) {
    for (const std::int64_t number : testing::delivered_letters(database_.letters, outcome)) {
      database_.letters.erase(number);
    }
  }

  void move_to_discards(std::int64_t number) {
    if (const auto gone = database_.letters.extract(number)) {
      database_.discards.push_back(gone.mapped());
      database_.events.at(event_at(gone.mapped().row.commit_lsn)).is_discarded = true;
    }
  }

  std::vector<StoredLetter> select(const DeadLetterFilter& filter, std::int64_t after) const {
    std::vector<StoredLetter> found;
    if (filter.with_discarded) found = database_.discards;
    for (const auto& [number, letter] : database_.letters) {
      if (number > after && testing::is_of_keys(filter, letter)) found.push_back(letter);
    }
    if (!filter.rows_from) return found;
    std::erase_if(found, [&](const StoredLetter& letter) {
      return letter.row < filter.rows_from || letter.row.commit_lsn >= filter.rows_before;
    });
    std::ranges::sort(found, {}, &StoredLetter::row);
    return found;
  }

  Servers& servers_;
  Database& database_;
  const PairSource& source_;
  bool is_open_ = false;
  bool is_ready_ = false;
  bool is_storing_ = false;
  std::vector<ParkedKey> parked_;
  std::deque<Work> work_;
  std::deque<std::uint64_t> stored_;
  std::optional<std::vector<StoredLetter>> fetched_;
};

}  // namespace outrider::sim::pair
