// PolledBatch: the rows that one polling transaction has locked, until they are marked.
//
// Gives each row as a transaction of its own. Positions are made up and keep growing from batch to
// batch; a row is marked only once the core has settled it. No I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "outrider/model/change.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {

class PolledBatch {
 public:
  /// The delay before a row is tried again, after so many refusals.
  using RetryDelay = std::function<std::chrono::milliseconds(std::int64_t refusals)>;
  /// Whether the row at this position is settled, although it may be behind one that is not.
  using IsSettled = std::function<bool(Lsn)>;

  /// `page`: the answer to PollingSql::take(). Returns the queues with a row that another session
  /// has locked; with `in_order`, their later rows are left out. A row's time is brought between
  /// `earliest` and now.
  std::vector<std::string> load(QueryResult page, bool in_order, WallTime earliest, Now now);
  void clear();

  bool has_next() const { return next_ < rows_.size(); }
  /// Only when has_next(). Its views are valid until the next call.
  Change next(const Relation& relation, const PagedTable& table);
  /// ChangeSource::table_row(), after next() gave an Insert.
  std::string table_row() const;
  /// Gives the rows that are not flushed once more.
  void rewind();
  /// Keeps the rows that are flushed or settled, to be marked, and drops the others.
  void abandon_unsettled(const IsSettled& is_settled);

  void flush(Lsn position) { flushed_ = std::max(flushed_, position); }
  void refuse(Lsn position, std::string why, bool follows);
  /// Which attempt at the row this is; 1 for a row that is not in the batch.
  std::int64_t attempt_at(Lsn position) const;
  /// What is to be written about the flushed rows.
  PolledOutcomes outcomes(const RetryDelay& retry_delay_after) const;
  /// The OID of the outbox table. Only while held().
  std::string root() const { return page_.text(0, kPolledRootOid); }

  /// From a load() that found rows until clear().
  bool held() const { return held_; }
  MonoTime loaded_at() const { return loaded_at_; }
  std::size_t size() const { return rows_.size(); }
  bool all_flushed() const { return rows_.empty() || flushed_ > rows_.back().position; }
  Lsn flushed() const { return flushed_; }
  Lsn next_position() const { return position_; }
  std::uint64_t times_cleared() const { return times_cleared_; }

 private:
  struct Row {
    std::size_t at = 0;  ///< In `page_`.
    Lsn position;
    WallTime since{};
    bool refused = false;
    bool follows = false;
    std::string why = {};
  };
  enum class Part : std::uint8_t { begin, insert, commit };

  /// Where positions begin; any would do.
  static constexpr Lsn kFirstPosition = Lsn::from_wire(std::uint64_t{1} << 40U);
  static Lsn behind(Lsn position) { return Lsn::from_wire(position.to_wire() + 1); }

  std::int64_t attempt_of(const Row& row) const;

  QueryResult page_;
  std::deque<Row> rows_;
  std::size_t next_ = 0;  ///< Of `rows_`, to be given.
  Part part_ = Part::begin;
  std::vector<ColumnValue> values_;
  Lsn position_ = kFirstPosition;  ///< Of the next row that is loaded.
  Lsn flushed_ = kFirstPosition;
  bool held_ = false;
  MonoTime loaded_at_{};
  std::uint64_t times_cleared_ = 0;
};

}  // namespace outrider
