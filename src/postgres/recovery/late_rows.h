// LateRows paces the recoveries of rows that the reconciliation has found missing.
//
// Each costs the stream a pause, so the same rows are tried only once. Rows that are not tried stay
// in their gap. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "outrider/base/clock.h"

namespace outrider {

class LateRows {
 public:
  /// So long the stream waits for its records to be acknowledged, and so long it runs at least
  /// between two recoveries.
  static constexpr std::chrono::seconds kPause{5};
  /// After a record was stuck, or a recovery left the rows missing.
  static constexpr std::chrono::minutes kRest{1};
  /// After signs that somebody deletes rows.
  static constexpr std::chrono::minutes kLongRest{10};

  bool takes(const std::string& table, MonoTime now) const;
  /// `digest` stands for the table's missing rows.
  void found(const std::string& table, std::size_t digest, MonoTime now);
  void round_ended(MonoTime now);

  void drive(MonoTime now);
  std::optional<MonoTime> deadline() const { return asks_until_; }
  bool asks() const { return asks_until_.has_value(); }

  /// `is_granted`: the next tenure is for these rows, and not after another relay's.
  void tenure_ended(bool is_granted);
  /// The tables for which this tenure was begun.
  std::set<std::string> due() const;
  void recovery_ended(bool is_declined, MonoTime now);

 private:
  using Digests = std::map<std::string, std::size_t>;

  Digests found_;  ///< In the present round.
  Digests asked_;
  Digests tried_;
  std::map<std::string, MonoTime> rests_until_;
  std::optional<MonoTime> asks_until_;
  bool is_granted_ = false;
  MonoTime next_ask_{};
};

}  // namespace outrider
