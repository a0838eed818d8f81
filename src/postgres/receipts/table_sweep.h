// TableSweep compares one table with its receipts, in slices of time, and finds the missing rows.
//
// A row without a receipt may only be in flight. So a slice first yields suspects and the end of
// the WAL, and a suspect is missing if it still has no receipt once the stored position has passed
// that fence. The sweep also raises the floor, and deletes the older receipts whose rows are
// gone. Its owner waits for fence(), runs statement() and passes the rows to take(), until
// is_done(). Pure. Limits: kSuspectsMax hashes. Rules: docs/internals/design/receipts.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/lsn.h"
#include "postgres/client/query_result.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/receipts/second_spans.h"

namespace outrider {

struct MissingRows {
  std::int64_t count = 0;
  SecondSpan span;
  SecondSpans parts;  ///< Those of the span that have such rows.
  /// Separated by commas; nothing if there are too many to list.
  std::optional<std::string> hashes = std::string();
  std::int64_t found_at_us = 0;  ///< By the server's clock.
};

class TableSweep {
 public:
  static constexpr std::int64_t kSuspectsMax = 10'000;

  struct Order {
    TableReceipts table;
    /// The condition that the table, its registration and the server are still the same.
    std::string unchanged_sql;
    bool has_time_index = false;
    Second floor = kUndated;
    /// Where the last sweep's recent rows began. That is above the floor if times have no zone.
    Second recent = kUndated;
    /// Sent rows have left from this second on, so equal counts do not put a comparison off.
    Second gone_from = kEndOfTime;
    bool is_small = false;       ///< The recent rows are known to fit into one slice.
    bool is_audit = false;       ///< Compare every row since the receipts began.
    SecondSpan gap;              ///< Of the rows that are known to be missing.
    SecondSpans gap_parts = {};  ///< Where in the gap those rows are; empty: anywhere.
    bool accepts_gap = false;
    /// The hashes of the gap's rows. Without them an acceptance covers the gap's whole span.
    std::optional<std::string> reported = {};
    bool keeps_receipts = false;   ///< A proof still needs the receipts whose rows are gone.
    bool awaits_recovery = false;  ///< The floor does not pass missing rows, which are to be sent.
    bool holds_missing = false;    ///< The floor rises above missing rows, which may be no events.
  };

  explicit TableSweep(Order order) : order_(std::move(order)) {}

  bool is_done() const { return step_ == Step::done; }
  /// The position that must be stored before the next statement; invalid if there is none.
  Lsn fence() const { return step_ == Step::confirm ? suspects_.fence : Lsn(); }
  std::string statement() const;
  void take(const QueryResult& rows);

  const Order& order() const { return order_; }
  /// False if the table changed meanwhile, so that missing() means nothing.
  bool is_valid() const { return is_valid_; }
  const MissingRows& missing() const { return missing_; }
  /// Whether some of them are above the floor.
  bool has_recent_missing() const;
  /// For the next sweep's order.
  Second recent() const { return new_recent_; }
  bool was_small() const { return slices_ == 1; }
  /// At least so many rows were compared by now, as their receipts tell.
  std::int64_t compared() const { return compared_; }

 private:
  enum class Step : std::uint8_t { survey, plan, count, search, confirm, prune, close, done };
  struct Slice {
    Second from = kUndated;
    Second until = kEndOfTime;
    std::int64_t receipted = 0;  ///< The number of hashes in it.
  };
  struct Suspects {
    std::string hashes;
    SecondSpan span;
    bool are_all = true;
    Lsn fence;
  };

  std::string survey_sql() const;
  std::string plan_sql() const;
  std::string search_sql() const;
  std::string confirm_sql() const;
  std::string prune_sql(const std::string& condition) const;
  std::string close_sql() const;
  Step on_survey(const QueryResult& rows);
  Step on_plan(const QueryResult& rows);
  Step on_search(const QueryResult& rows);
  Step on_confirm(const QueryResult& rows);
  Step end_slice();
  Step next_slice();
  Step begin_slice();

  Order order_;
  Step step_ = Step::survey;
  Second began_ = 0;  ///< The server's clock.
  Second oldest_receipt_ = kEndOfTime;
  Second new_floor_ = kUndated;
  Second new_recent_ = kUndated;
  Second prune_until_ = kUndated;
  int slices_ = 0;
  std::int64_t compared_ = 0;
  Slice slice_;
  Suspects suspects_;
  MissingRows missing_;
  bool is_valid_ = true;
};

}  // namespace outrider
