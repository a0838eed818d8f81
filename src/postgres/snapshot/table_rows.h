// TableRows: the rows of the outbox tables as changes, read in pages from one snapshot.
//
// Each page is a transaction to the core. Its positions lie below `end`, where whatever follows
// begins, and mean nothing in the WAL; pages keep them when they are given again. What was given
// and is not flushed can be given again exactly as it was, as long as the reader holds its
// snapshot. Owns the reader. Thread: loop. Errors: the reader's; it is closed then. Limits: two
// pages in memory, and a small entry for each page in flight; kPagesMax pages in all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/config.h"
#include "core/model/change.h"
#include "core/ports/position.h"
#include "postgres/client/notes.h"
#include "postgres/snapshot/row_reader.h"
#include "postgres/snapshot/streamed_rows.h"

namespace outrider {

class TableRows {
 public:
  /// Positions that pages may take: so many they may be, of 1,000 rows or 1 MiB each.
  static constexpr std::uint64_t kPagesMax = 1024 * 1024;

  enum class Given : std::uint8_t {
    change,
    nothing,  ///< Not now: the reader is asked.
    end,      ///< All were given.
  };

  TableRows(std::unique_ptr<RowReader> reader, NoteSink note, SinkKind sink)
      : note_(std::move(note)), reader_(std::move(reader)), sink_name_(words_of(sink).name) {}

  const std::string& sink_name() const { return sink_name_; }
  RowReader& reader() { return *reader_; }
  const RowReader& reader() const { return *reader_; }

  /// Begin behind `from`, in the snapshot that the reader holds, or in a new one.
  void begin(SnapshotProgress from, Lsn end);
  /// These rows of that snapshot are not given. Before the first next().
  void leave_out(StreamedRows rows) { streamed_ = std::move(rows); }
  /// The snapshot is needed no more.
  void end();
  /// Nobody takes rows for a while; `flushed` are not wanted again.
  void pause(Lsn flushed);
  /// Go on with the first page that is not flushed.
  void rewind();
  Result<Given> next(Change& change, Now now);
  /// Everything before this position is in Kafka.
  void flushed(Lsn lsn);

  /// Of the next page.
  Lsn next_position() const { return position(next_page_); }
  bool all_flushed() const { return pages_.empty(); }
  bool has_buffered() const { return hand_ || reader_->has_page(); }

  /// What tells the row that was given last from others with its key.
  std::string beyond_key() const;

  struct Labels {
    QualifiedName table;
    std::vector<std::string> rows;
  };
  /// The values of PagedTable::label in the page that is being given.
  Labels labels() const;

  /// How far what is flushed goes.
  const SnapshotProgress& progress() const { return at_; }
  /// How far a point within what was given goes.
  SnapshotProgress progress_at(const ResumePoint& point) const;
  /// The point that such a progress stands for; nothing if it is of another snapshot.
  std::optional<ResumePoint> point_of(const SnapshotProgress& progress) const;

 private:
  /// One that was given and is not flushed.
  struct Page {
    std::uint64_t number = 0;
    std::size_t table = 0;
    PageRange range;  ///< Both ends are known, so that it can be read again as it was.
    std::uint64_t rows = 0;
    std::uint64_t before = 0;    ///< Rows published before it.
    std::uint64_t left_out = 0;  ///< Rows of this snapshot that the stream brings, up to its end.
    std::optional<SortCursor> sorted = {};  ///< Of its last row.
  };
  /// The one being given.
  struct Hand {
    std::uint64_t number = 0;
    QueryResult rows;
    std::size_t next = 0;
    bool begun = false;
  };

  /// Where the commit record of a page would stand, were it a transaction.
  Lsn position(std::uint64_t page) const;
  void start_reading();
  Result<bool> take_page(Now now);
  Result<std::uint64_t> remove_streamed(std::size_t table, QueryResult& rows) const;
  Result<> ask(Now now);
  void pass_empty_tables();
  void give(Change& change);
  Page& page(std::uint64_t number) { return pages_[number - pages_.front().number]; }
  const Page& page(std::uint64_t number) const { return pages_[number - pages_.front().number]; }
  SnapshotProgress behind(const Page& page) const;

  const NoteSink note_;
  const std::unique_ptr<RowReader> reader_;
  const std::string sink_name_;
  Lsn end_;
  bool begun_ = false;        ///< The reader was ready; relations_ are its tables.
  SnapshotProgress at_;       ///< What is flushed, as it is stored.
  SnapshotProgress planned_;  ///< The reader's, with all tables.
  std::deque<Page> pages_;
  std::uint64_t last_page_ = 0;  ///< The newest that was made, here or before.
  std::uint64_t next_page_ = 1;  ///< To be given: up to last_page_ again, behind it anew.
  std::optional<Hand> hand_;
  std::size_t table_ = 0;  ///< Where a new page begins.
  SnapshotKey after_;
  std::uint64_t rows_ = 0;
  std::optional<StreamedRows> streamed_;
  std::uint64_t left_out_ = 0;

  std::vector<Relation> relations_;
  std::vector<ColumnValue> values_;
};

}  // namespace outrider
