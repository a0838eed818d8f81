// LateRows paces the recoveries of rows that the reconciliation has found missing.
//
// Each costs the stream a pause, so the same rows are tried only once. Rows that are not tried stay
// in their gap. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {

class LateRows {
 public:
  /// So long the stream waits for its records to be acknowledged, and then for the first late row.
  /// It runs at least as long between two recoveries.
  static constexpr std::chrono::seconds kPause{5};
  /// After a record was stuck, or a recovery left the rows missing.
  static constexpr std::chrono::minutes kRest{1};
  /// After the next recovery was declined too, as for deleted rows or a slow search.
  static constexpr std::chrono::minutes kLongRest{10};

  /// The missing rows of one table.
  struct Rows {
    std::size_t digest = 0;
    Second first = kUndated;
  };
  using Tables = std::map<std::string, Rows>;

  bool takes(const std::string& table, MonoTime now) const;
  void found(const std::string& table, Rows rows, MonoTime now);
  void round_ended(MonoTime now);

  void drive(MonoTime now);
  std::optional<MonoTime> deadline() const { return asks_until_; }
  bool asks() const { return asks_until_.has_value(); }

  /// `is_granted`: the next tenure is for these rows, and not after another relay's.
  void tenure_ended(bool is_granted);
  /// The tables for which this tenure was begun.
  Tables due() const { return is_granted_ ? asked_ : Tables(); }
  void recovery_ended(bool is_declined, MonoTime now);

 private:
  Tables found_;  ///< In the present round.
  Tables asked_;
  Tables tried_;
  std::map<std::string, MonoTime> rests_until_;
  std::optional<MonoTime> asks_until_;
  bool is_granted_ = false;
  MonoTime next_ask_{};
};

}  // namespace outrider
