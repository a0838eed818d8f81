#include "postgres/snapshot/table_rows.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "postgres/snapshot/row_identity.h"
#include "postgres/snapshot/snapshot_matches.h"

namespace outrider {
namespace {

/// Layout ids that no decoder gives; each is used once in a process.
constexpr std::uint64_t kTableLayouts = 1ULL << 62;
std::uint64_t next_layout = kTableLayouts;

std::optional<SortCursor> sort_cursor_of(const PagedTable& table, const QueryResult& page,
                                         std::size_t row) {
  if (table.sort.empty()) return std::nullopt;
  return SortCursor{table.sorted_by, page.rows[row].back().value_or(""), !table.sorts_commands};
}

}  // namespace

Lsn TableRows::position(std::uint64_t page) const {
  return Lsn::from_wire(end_.to_wire() - kPagesMax + page);
}

void TableRows::begin(SnapshotProgress from, Lsn end) {
  end_ = end;
  last_page_ = std::max(last_page_, from.page);
  at_ = std::move(from);
  at_.slot = end;
  at_.page = last_page_;
  at_.row = 0;
  rows_ = at_.rows;
  pages_.clear();
  next_page_ = last_page_ + 1;
  hand_.reset();
  begun_ = false;
  streamed_.reset();
  left_out_ = 0;
  if (!reader_->holds()) {
    reader_->take({}, at_);
  }
}

void TableRows::end() {
  reader_->close();
  streamed_.reset();
}

void TableRows::pause(Lsn flushed_lsn) {
  hand_.reset();
  reader_->forget_page();
  next_page_ = last_page_ + 1;  // Nothing is being given.
  flushed(flushed_lsn);
}

void TableRows::rewind() { next_page_ = pages_.empty() ? last_page_ + 1 : pages_.front().number; }

Result<TableRows::Given> TableRows::next(Change& change, Now now) {
  if (!begun_ && reader_->ready()) {
    start_reading();
  }
  while (begun_ && !hand_) {
    pass_empty_tables();
    if (next_page_ > last_page_ && table_ == relations_.size()) {
      return Given::end;
    }
    OUTRIDER_TRY(const bool taken, take_page(now));
    if (!taken) {
      return Given::nothing;
    }
  }
  if (!hand_) {
    return Given::nothing;
  }
  give(change);
  return Given::change;
}

void TableRows::start_reading() {
  planned_ = reader_->progress();
  table_ = planned_.table;
  at_.after = planned_.after;
  at_.sorted = planned_.sorted;
  after_ = planned_.first_cursor();
  at_.id = planned_.id;
  at_.total = planned_.total;
  keep_tables_from(planned_, table_, at_);
  relations_.clear();
  for (const PagedTable& table : reader_->tables()) {
    relations_.push_back(
        Relation{next_layout++, table.name, table.columns, reader_->facts(relations_.size())});
  }
  begun_ = true;
  note_({LogLevel::info,
         "publishing rows from the outbox tables",
         {{"published", std::to_string(at_.rows)},
          {"total", at_.total ? std::to_string(*at_.total) : "not counted"}}});
  if (reader_->missing() > 0) {
    note_({LogLevel::warn,
           "rows of the unfinished snapshot were deleted before they were published: unless they "
           "were in flight, they are not in " +
               sink_name_,
           {{"deleted", std::to_string(reader_->missing())}},
           ErrorCause::other,
           true});
  }
  for (const std::string& table : reader_->replaced()) {
    note_({LogLevel::warn,
           "a table was truncated, replaced or rewritten, or lost a partition, before its snapshot "
           "was finished: rows that were still to come and are not in it any more are not in " +
               sink_name_,
           {{"table", table},
            {"hint", "VACUUM FULL, CLUSTER and ALTER TABLE by themselves remove no row"}}});
  }
}

/// False: wait for the reader.
Result<bool> TableRows::take_page(Now now) {
  std::optional<QueryResult> rows = reader_->take_page();
  if (!rows) {
    if (!reader_->asking()) {
      OUTRIDER_TRY(ask(now));
    }
    return false;
  }
  if (next_page_ > last_page_) {
    if (rows->rows.empty()) {
      ++table_;
      after_.clear();
      return true;
    }
    if (last_page_ + 2 >= kPagesMax) {
      return fail(
          ErrorKind::fatal,
          "the outbox tables have more than " + std::to_string(kPagesMax) + " pages of older rows",
          "delete what nobody needs, or publish a part with \"outrider republish\"");
    }
    const PagedTable& table = reader_->tables()[table_];
    SnapshotKey last = cursor_of(table, *rows, rows->rows.size() - 1);
    const std::optional<SortCursor> sorted = sort_cursor_of(table, *rows, rows->rows.size() - 1);
    OUTRIDER_TRY(const std::uint64_t removed, remove_streamed(table_, *rows));
    left_out_ += removed;
    pages_.push_back(
        Page{++last_page_, table_, {after_, last}, rows->rows.size(), rows_, left_out_, sorted});
    rows_ += rows->rows.size();
    after_ = std::move(last);
  } else if (rows->rows.empty() && planned_.tables[page(next_page_).table].oid != 0) {
    reader_->close();  // The core expects the rows that this page had when it was first given.
    return fail(ErrorKind::transient, "a table was dropped while its rows were on their way",
                "nothing to do: the other tables are read with a new snapshot");
  } else {
    OUTRIDER_TRY(remove_streamed(page(next_page_).table, *rows));
  }
  hand_ = Hand{next_page_++, std::move(*rows), 0, false};
  OUTRIDER_TRY(ask(now));  // The next one comes while this one is given.
  return true;
}

Result<std::uint64_t> TableRows::remove_streamed(std::size_t table, QueryResult& rows) const {
  return streamed_ ? streamed_->remove_from(reader_->tables()[table], rows) : 0;
}

Result<> TableRows::ask(Now now) {
  if (next_page_ <= last_page_) {
    return reader_->ask(page(next_page_).table, page(next_page_).range, now);
  }
  pass_empty_tables();
  if (table_ == relations_.size()) {
    return {};
  }
  return reader_->ask(table_, PageRange{after_, planned_.tables[table_].until}, now);
}

void TableRows::pass_empty_tables() {
  // A match is not read again to find its end, since it may be dropped once it is drained.
  const auto is_over = [this](const SnapshotTable& table) {
    return table.until.empty() ||
           (table.oid != 0 && after_ == table.until && reader_->tables()[table_].sort.empty());
  };
  while (table_ < relations_.size() && is_over(planned_.tables[table_])) {
    ++table_;
    after_.clear();
  }
}

void TableRows::give(Change& change) {
  Hand& hand = *hand_;
  const Lsn commit_lsn = position(hand.number);
  if (!std::exchange(hand.begun, true)) {
    change = Begin{0, commit_lsn, reader_->taken_at()};
    return;
  }
  if (hand.next < hand.rows.rows.size()) {
    const std::size_t table = page(hand.number).table;
    values_of(reader_->tables()[table], hand.rows, hand.next++, values_);
    change = Insert{&relations_[table], nullptr, values_};
    return;
  }
  change = Commit{commit_lsn, position(hand.number + 1)};
  hand_.reset();
}

TableRows::Labels TableRows::labels() const {
  OUTRIDER_CHECK(hand_.has_value(), "a page is being given");
  Labels labels{relations_[page(hand_->number).table].name, {}};
  for (const auto& row : hand_->rows.rows) labels.rows.push_back(row[row.size() - 2].value_or(""));
  return labels;
}

std::string TableRows::beyond_key() const {
  OUTRIDER_CHECK(hand_ && hand_->next > 0, "a row was given");
  const PagedTable& table = reader_->tables()[page(hand_->number).table];
  if (!table.shared_keys) return "0";  // Deduplication ids of earlier releases end so.
  const SnapshotKey cursor = cursor_of(table, hand_->rows, hand_->next - 1);
  return join(std::span(cursor).subspan(table.key.size()), " ");
}

/// Pages that are in Kafka need not be given again. Not the one at hand, nor those to come.
void TableRows::flushed(Lsn lsn) {
  while (!pages_.empty() && position(pages_.front().number + 1) <= lsn &&
         pages_.front().number < next_page_ && (!hand_ || hand_->number != pages_.front().number)) {
    at_ = behind(pages_.front());
    reader_->forget_before(relations_[pages_.front().table].name, at_.after);
    pages_.pop_front();
  }
}

SnapshotProgress TableRows::behind(const Page& page) const {
  SnapshotProgress progress = at_;
  progress.page = page.number;
  progress.row = page.rows;
  keep_tables_from(planned_, page.table, progress);
  progress.after = page.range.until;
  progress.sorted = page.sorted;
  progress.rows = page.before + page.rows;
  if (planned_.total) progress.total = *planned_.total - std::min(*planned_.total, page.left_out);
  return progress;
}

SnapshotProgress TableRows::progress_at(const ResumePoint& point) const {
  const std::uint64_t number = point.lsn.to_wire() - position(0).to_wire();
  if (point.partial_rows > 0 && hand_ && hand_->number == number && hand_->next > 0) {
    const Page& open = page(number);
    SnapshotProgress progress = behind(open);
    progress.row = point.partial_rows;
    progress.after = cursor_of(reader_->tables()[open.table], hand_->rows, hand_->next - 1);
    progress.sorted = sort_cursor_of(reader_->tables()[open.table], hand_->rows, hand_->next - 1);
    progress.rows = open.before + hand_->next;
    return progress;
  }
  // Before page `number`.
  if (pages_.empty() || number <= pages_.front().number) {
    return at_;
  }
  return behind(page(std::min(number - 1, pages_.back().number)));
}

std::optional<ResumePoint> TableRows::point_of(const SnapshotProgress& progress) const {
  if (progress.id != at_.id || progress.page < next_page_) {
    return std::nullopt;
  }
  return ResumePoint{position(progress.page), position(progress.page), progress.row, 0};
}

}  // namespace outrider
