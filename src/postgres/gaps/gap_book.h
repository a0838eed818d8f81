// GapBook holds the open gaps of one pipeline: the spans in which rows are, or may be, missing.
//
// The gaps are stored with the checkpoint, so they outlast the process and pass to a standby. A gap
// ends when an operator accepts it, or when receipts prove it filled. Pure. Thread: loop.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "outrider/base/clock.h"

namespace outrider {

struct Gap {
  enum class Kind : std::uint8_t {
    possible,  ///< Something may have hidden rows from the slot.
    missing,   ///< The reconciliation has found rows without a receipt.
  };

  std::int64_t number = 0;  ///< Given by the book. Operators name a gap by it.
  Kind kind = Kind::possible;
  std::string table;  ///< As quote_table_name() gives it; empty: all tables of the pipeline.
  /// The span, inclusive. Of a possible gap it is the time in which the rows were written, and
  /// `from` is the epoch if it is unknown. Of missing rows it is the range of their time column.
  WallTime from{};
  WallTime until{};
  WallTime found_at{};
  std::int64_t rows = 0;        ///< How many rows are missing now.
  std::int64_t rows_found = 0;  ///< The most rows that were missing at once.
  std::string cause;            ///< A short clause for people.
  /// Missed events may be in no outbox table, so only an operator can end the gap.
  bool rows_may_be_gone = false;
  /// An operator has accepted these missing rows. The gap ends once the receipts record that.
  bool is_accepted = false;

  bool operator==(const Gap&) const = default;
};

class GapBook {
 public:
  const std::vector<Gap>& gaps() const { return gaps_; }

  /// Adds a gap, and gives it a number.
  void open(Gap gap) {
    gap.number = ++last_number_;
    gaps_.push_back(std::move(gap));
  }
  /// Replaces the gap with this number, if it is still open.
  void update(const Gap& gap) {
    for (Gap& each : gaps_) {
      if (each.number == gap.number) each = gap;
    }
  }
  void close(std::int64_t number) {
    std::erase_if(gaps_, [number](const Gap& gap) { return gap.number == number; });
  }

  /// True while a reconciliation runs, which records and closes the accepted gaps of missing rows.
  void set_reconciled(bool on) { is_reconciled_ = on; }
  bool is_reconciled() const { return is_reconciled_; }

 private:
  std::vector<Gap> gaps_;
  std::int64_t last_number_ = 0;
  bool is_reconciled_ = false;
};

}  // namespace outrider
