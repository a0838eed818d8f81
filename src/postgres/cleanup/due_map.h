// DueMap tracks when the oldest row in each page range of a table expires, so that the clean-up
// reads only the pages that it needs.
//
// A full table scan (a survey) fills the map. Later scans read only ranges with expired rows, and
// those where new rows land: the end of the table, and ranges with free space. If the server's
// write count shows that rows were missed, another full scan follows. The DELETE checks each row
// itself, so a wrong map can delay a removal but never cause one. The map does no I/O. It takes 32
// bytes per range, and has at most twice `ranges_max` ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace outrider {

class DueMap {
 public:
  /// One DELETE covers at most half a megabyte, which takes the server a few milliseconds.
  static constexpr std::int64_t kRemovePagesMax = 64;
  /// The exception is a backfill, in which many rows have the same second. Each DELETE reads all
  /// receipts of that second, so a backfill takes only so many, of about this many rows at most.
  static constexpr std::int64_t kBackfillSteps = 8;
  static constexpr std::int64_t kBackfillStepRowsMax = 250'000;
  /// A table of at most this many pages is scanned in full whenever it may have changed.
  static constexpr std::int64_t kSmallPages = 16;
  /// Even if the statistics show no writes, a table is scanned in full at this interval, or once
  /// per retention period if that is longer.
  static constexpr std::int64_t kSurveyAnywayMs = 86'400'000;

  /// What is known about the table at the start of a clean-up round.
  struct Round {
    std::int64_t now_ms = 0;  ///< The current time by the server's clock.
    std::int64_t retention_ms = 0;
    std::int64_t pages = 0;
    std::int64_t writes = 0;  ///< The server's count of inserted and updated rows.
    std::int64_t ranges_max = 1;
    /// If true, search for new rows even if the server's statistics, which lag, show no writes.
    bool spot_check = false;
    /// The xid before which the slot has delivered every transaction; empty in polling mode.
    std::string horizon;
    std::int64_t deletes = 0;  ///< The server's count of deleted rows.
    /// True if a row that is not known to be published can become so, by getting its receipt.
    bool has_receipts = false;
    std::int64_t rows_per_second = kBackfillStepRowsMax;
  };

  struct Step {
    enum class Kind : std::uint8_t { survey, look, remove };
    Kind kind = Kind::survey;
    /// The scan or DELETE covers the pages [first, end). A full table scan ignores these bounds.
    std::int64_t first = 0;
    std::int64_t end = 0;
    std::int64_t range_pages = 1;
    bool follows_removal = false;  ///< True if the scan is to tell why a DELETE has left rows.
    bool in_backfill = false;
  };

  /// The row counts that a scan found in one non-empty page range.
  struct Found {
    std::int64_t range = 0;
    std::int64_t rows = 0;       ///< The number of rows that may be deleted once they expire.
    std::int64_t oldest_ms = 0;  ///< The timestamp of the oldest removable row.
    std::int64_t unknown = 0;    ///< The number of rows that are not known to be published.
    /// The number of rows that never expire, because their time column holds no usable value.
    std::int64_t undated = 0;
    std::int64_t unselected = 0;  ///< The number of rows that no known filter selects.
  };

  /// Summarises the rows that are known to remain in the table.
  struct Leftovers {
    std::int64_t unknown = 0;
    std::int64_t undated = 0;
    std::int64_t unselected = 0;
    bool overdue = false;  ///< True if expired rows are still waiting to be deleted.
    bool ahead = false;    ///< True if some otherwise removable rows are dated in the future.
  };

  /// Starts a clean-up round and abandons the previous round's unfinished scans and DELETEs. Page
  /// ranges that still hold expired rows are visited again.
  void begin_round(Round round);
  /// Returns the next scan or DELETE, or nullopt when the round is over. Report its result with
  /// found() or removed().
  std::optional<Step> next();
  /// Records the row counts from a full (`survey`) or partial (`look`) table scan.
  void found(const Step& step, const std::vector<Found>& ranges);
  /// Records how many rows a DELETE removed. `rows` is nullopt if a lock blocked it.
  void removed(const Step& step, std::optional<std::int64_t> rows);
  Leftovers leftovers() const;

 private:
  enum class Phase : std::uint8_t { survey, tail, room, sweep, removal, remainder };

  struct Range {
    std::int64_t oldest_ms = 0;
    std::uint32_t rows = 0;
    bool has_room = true;
    /// True if the range's expired rows cannot be deleted until the slot advances past them.
    bool held = false;
    std::uint32_t unknown = 0;
    std::uint32_t undated = 0;
    std::uint32_t unselected = 0;
  };

  static Range range_from(const Found& found);
  void merge_pairs();
  bool survey_is_due() const;
  bool recount_is_due() const;
  bool is_due(const Range& range) const;
  std::optional<Step> look_at_tail();
  std::optional<Step> look_for_room();
  void begin_sweep();
  void begin_run();
  std::optional<Step> sweep();
  bool in_backfill() const { return run_step_pages_ > kRemovePagesMax; }
  Step step_over(Step::Kind kind, std::size_t first, std::size_t end) const;
  std::size_t ranges_in(std::int64_t pages) const;
  std::size_t range_of(std::int64_t page) const;
  void take_look(std::size_t first, std::size_t end, const std::vector<Found>& ranges);

  std::vector<Range> ranges_;
  std::int64_t range_pages_ = 1;
  Round round_;

  std::optional<std::int64_t> surveyed_ms_;
  std::int64_t rounds_since_survey_ = 0;
  /// The number of rows that the statistics show as written since the last full scan, but that no
  /// partial scan has found. It is negative while the statistics lag behind the scans.
  std::int64_t unexplained_ = 0;
  /// True while the statistics miss many rows that scans have found, as during a procedure that
  /// commits in a loop. Only a full scan then finds the rows in reused pages.
  bool uncounted_ = false;
  bool was_reset_ = false;    ///< The statistics were reset since the last full scan.
  std::int64_t removed_ = 0;  ///< The number of rows that the clean-up itself has deleted.
  /// The number of rows deleted by other sessions, now and at the last full scan.
  std::int64_t deleted_by_others_ = 0;
  std::int64_t deleted_at_survey_ = 0;
  std::int64_t seen_pages_ = 0;  ///< Pages from this number on have not been scanned yet.
  /// The page range at which the search for rows in reused pages resumes.
  std::size_t room_at_ = 0;
  /// The remaining budget, in pages, for searching reused pages for new rows. Each row written to
  /// the table adds one page.
  std::int64_t room_credit_ = 0;
  /// How many more reused pages this round may search without finding a new row.
  std::int64_t room_allowed_ = 0;

  Phase phase_ = Phase::survey;
  std::size_t at_ = 0;       ///< The index of the next page range to scan or delete from.
  std::size_t run_end_ = 0;  ///< Rows are being deleted from the page ranges [at_, run_end_).
  std::int64_t run_page_ = 0;
  std::int64_t run_removed_ = 0;
  bool run_locked_ = false;
  std::int64_t run_step_pages_ = kRemovePagesMax;

  /// By the second of each backfill that is due in this round, the pages for one DELETE.
  std::map<std::int64_t, std::int64_t> backfills_;
  /// A large DELETE can time out or meet a locked row every time. So each round in which one has
  /// failed halves them, until no backfill is left.
  int backfill_halvings_ = 0;
  bool backfill_failed_ = false;
};

}  // namespace outrider
