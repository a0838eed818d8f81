// PolledBatch holds the rows that one polling transaction has locked, until they are marked as
// processed.
//
// It presents each row to the relay core as a separate transaction, with a synthetic LSN that grows
// across batches. A row is updated in the table only after the core has finished with it. No I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "core/model/change.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {

class PolledBatch {
 public:
  /// Returns the retry delay for a row that has been rejected `refusals` times.
  using RetryDelay = std::function<std::chrono::milliseconds(std::int64_t refusals)>;
  /// Returns whether the relay has finished with the row at this position, even if an earlier row
  /// is still in flight.
  using IsSettled = std::function<bool(Lsn)>;

  /// Adds polled rows, clamping their creation times between `earliest` and `now`. With `in_order`,
  /// rows behind one of their key that another session has locked are skipped.
  void load(QueryResult part, bool in_order, WallTime earliest, Now now);
  /// Returns the keys of the rows that another session has locked.
  const std::set<std::string>& blocked() const { return blocked_; }
  /// Returns all that the server gave for this batch.
  const QueryResult& page() const { return page_; }
  /// Returns the rows, so that the caller can choose when to spend the time that freeing them
  /// takes.
  QueryResult clear();

  bool has_next() const { return next_ < rows_.size(); }
  /// Returns the batch's next Begin, Insert or Commit, valid until the next call. Requires
  /// has_next().
  Change next(const Relation& relation, const PagedTable& table);
  /// Identifies the row of the Insert that next() just returned, by its table, ctid and version.
  std::string table_row() const;
  /// Whether that row has failed before, or was written to be sent later.
  bool row_is_late() const;
  /// Makes next() deliver the batch again, from the position last passed to flush().
  void rewind();
  /// Drops unfinished rows from the batch, so that only finished ones are updated in the table.
  void abandon_unsettled(const IsSettled& is_settled);

  void flush(Lsn position) { flushed_ = std::max(flushed_, position); }
  void refuse(Lsn position, std::string why, bool follows);
  /// Makes this attempt count as at least the given one.
  void raise_attempt(Lsn position, std::int64_t attempt);
  /// Returns which delivery attempt this is for the row, or 1 if the row is not in the batch.
  std::int64_t attempt_at(Lsn position) const;
  /// Splits the finished rows into published and rejected ones, to be recorded in the table. Each
  /// row is given once.
  PolledOutcomes take_outcomes(const RetryDelay& retry_delay_after);
  /// Returns the OID of the outbox table. A batch must be loaded.
  std::string root() const { return page_.text(0, kPolledRootOid); }

  /// Returns whether a batch is in progress, from a load() that found rows until clear().
  bool held() const { return held_; }
  MonoTime loaded_at() const { return loaded_at_; }
  std::size_t size() const { return rows_.size(); }
  std::int64_t bytes() const { return bytes_; }
  bool all_flushed() const { return rows_.empty() || flushed_ > rows_.back().position; }
  /// Returns whether at least so many rows have finished since take_outcomes().
  bool has_outcomes(std::size_t rows) const {
    return recorded_ + rows <= rows_.size() && flushed_ > rows_[recorded_ + rows - 1].position;
  }
  Lsn flushed() const { return flushed_; }
  Lsn next_position() const { return position_; }
  std::uint64_t times_cleared() const { return times_cleared_; }

 private:
  struct Row {
    std::size_t at = 0;  ///< The row's index in the query result, `page_`.
    Lsn position;
    WallTime since{};
    bool refused = false;
    bool follows = false;
    std::string why = {};
    std::int64_t attempt_min = 0;
  };
  enum class Part : std::uint8_t { begin, insert, commit };

  /// The synthetic LSN of the first polled row. The value is arbitrary.
  static constexpr Lsn kFirstPosition = Lsn::from_wire(std::uint64_t{1} << 40U);
  static Lsn behind(Lsn position) { return Lsn::from_wire(position.to_wire() + 1); }

  std::int64_t attempt_of(const Row& row) const;

  QueryResult page_;
  std::int64_t bytes_ = 0;  ///< Of the values in `page_`.
  std::deque<Row> rows_;
  std::set<std::string> blocked_;
  std::size_t next_ = 0;      ///< The index in `rows_` of the row that next() reads.
  std::size_t recorded_ = 0;  ///< So many of the first rows have passed take_outcomes().
  Part part_ = Part::begin;
  std::vector<ColumnValue> values_;
  Lsn position_ = kFirstPosition;  ///< The synthetic LSN for the next row that is loaded.
  Lsn flushed_ = kFirstPosition;
  bool held_ = false;
  MonoTime loaded_at_{};
  std::uint64_t times_cleared_ = 0;
};

}  // namespace outrider
