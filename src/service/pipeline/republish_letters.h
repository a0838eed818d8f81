// RepublishLetters takes the rows that a republish does not send.
//
// A refused row stays in its table, without a receipt. A missed row of a parked key must not
// overtake that key's letters, so the slot's holder stores it behind them. Only the holder may, so
// if it does not stream in this process, that row stays in its table too. Thread: loop.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "core/ports/dead_letter_store.h"
#include "core/ports/foreign_lanes.h"
#include "postgres/dead_letters/parked_key_reader.h"
#include "service/pipeline/letter_marks.h"

namespace outrider {

class ReceiptLedger;
class Relay;

class RepublishLetters final : public DeadLetterWriter, public ForeignLanes {
 public:
  /// `live` may be null. All arguments outlive this.
  RepublishLetters(EventLoop& loop, const PipelineConfig& config, Relay* live, bool rows_are_missed,
                   bool has_letter_table);

  void set_receipts(ReceiptLedger& receipts) { receipts_ = &receipts; }

  bool holds_back(std::string_view key, std::string_view topic) const override;
  bool lets_pass(const OutboxEvent& event, const Record& record) override {
    return !marks_ || marks_->lets_pass(event, record);
  }

  void open(const SlotIdentity&, Now) override {}
  bool ready() const override { return true; }
  const std::vector<ParkedKey>& parked_keys() const override { return none_; }
  Result<> drive(Now now) override;
  Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence, Now now) override;
  bool next_stored(std::uint64_t& sequence) override;
  Trouble trouble() const override;
  std::optional<MonoTime> deadline() const override;

  /// The rows of parked keys that the holder has taken, and those that stay in their table.
  std::uint64_t parked() const { return parked_; }
  std::uint64_t held() const { return held_; }

 private:
  /// Who tells the parked keys. It is chosen when the first rows are due.
  enum class Witness : std::uint8_t { nobody, undecided, holder, table };

  struct Handed {
    std::uint64_t sequence = 0;
    std::uint64_t ticket = 0;
  };

  bool knows_keys() const;
  Result<> follow_holder();
  std::optional<MonoTime> own_deadline() const;

  EventLoop& loop_;
  const PipelineConfig& config_;
  Relay* const live_;
  Witness witness_;
  ReceiptLedger* receipts_ = nullptr;
  std::optional<ParkedKeyReader> table_;
  std::optional<LetterMarks> marks_;
  std::vector<ParkedKey> none_;
  std::deque<Handed> handed_;
  std::uint64_t tenure_ = 0;  ///< The holder's, when it took the rows in `handed_`.
  std::deque<std::uint64_t> settled_;
  bool is_holder_busy_ = false;
  MonoTime driven_at_{};
  std::uint64_t parked_ = 0;
  std::uint64_t held_ = 0;
};

}  // namespace outrider
