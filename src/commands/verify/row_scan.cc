#include "commands/verify/row_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "commands/verify/external_sort.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/xid_sql.h"
#include "postgres/snapshot/row_identity.h"
#include "postgres/snapshot/table_parts.h"

namespace outrider::verify {
namespace {

constexpr std::int64_t kSurveyRangesMax = 16'384;
/// A query that lists the keys of recent or changed rows returns at most this many.
constexpr std::size_t kListedKeysMax = 50'000;
constexpr std::size_t kKeysAtOnce = 500;
/// Each row key in the external sort ends in a tag byte. This tag means that the row was already
/// read, and sorts before the tags of rows that must still be fetched.
constexpr char kSeenMark = '0';
/// Tags the key of a row that the heap scan skips because it is new or about to be updated. Keys
/// need not be unique, so the row must be fetched even if a row with that key was already read.
constexpr char kUnsettledMark = '1';
constexpr char kChangedMark = '2';

/// Returns SQL that lists the separately scanned parts of a table, such as its partitions, each
/// with the OIDs of its physical tables as `members`.
std::string scanned_parts_sql(const PagedTable& table) {
  // Disabling sequential scans avoids one catalog scan per partition.
  return fmt::format(
      R"(SET LOCAL enable_seqscan = off;
SELECT ({part})::text AS part, pg_catalog.string_agg(l.oid::text, ',') AS members
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_class l
  ON l.relkind = 'r' AND l.oid = ANY ({tree}) AND l.oid <> ALL ('{{{listed_children}}}')
WHERE c.oid = {table}::pg_catalog.regclass
GROUP BY 1
ORDER BY 1)",
      fmt::arg("part", part_oid_sql()), fmt::arg("tree", table_tree_sql("c.oid")),
      fmt::arg("listed_children", table.listed_children),
      fmt::arg("table", quote_literal(quote_table_name(table.name))));
}

/// Fetches rows in batches, and passes each batch to the visitor while the next query runs.
class PageFetcher {
 public:
  PageFetcher(Database& database, const PageVisitor& visit) : database_(database), visit_(visit) {}

  /// Fetches the next batch of rows in `range`. The result is valid until the next call.
  Result<const QueryResult*> fetch(const PagedTable& table, const PageRange& range) {
    OUTRIDER_TRY(database_.send(fmt::format("{} LIMIT {}", page_sql(table, range), limit_)));
    OUTRIDER_TRY(flush());
    OUTRIDER_TRY(page_, database_.receive());
    adapt_limit();
    return &page_;
  }

  Result<> flush() { return visit_(std::exchange(page_, {})); }
  std::int64_t limit() const { return static_cast<std::int64_t>(limit_); }

 private:
  // Adapts the batch's row limit, which starts small, to the size of the rows just read. The query
  // limits only the stored size, and compressed values can be a hundred times larger in memory.
  void adapt_limit() {
    const std::size_t rows = page_.rows.size();
    if (rows == 0) return;
    std::size_t bytes = 1;
    for (const auto& row : page_.rows) {
      for (const std::optional<std::string>& value : row) bytes += value ? value->size() : 0;
    }
    limit_ = std::min<std::size_t>(
        {std::max(limit_, 8 * rows), 1 + rows * kPageBytesMax / bytes, kPageRowsMax});
  }

  Database& database_;
  const PageVisitor& visit_;
  QueryResult page_;
  std::size_t limit_ = 1;
};

class PartScan {
 public:
  PartScan(const RowScanRequest& request, Database& database, Activity& activity,
           PageFetcher& fetcher, std::string members)
      : request_(request),
        database_(database),
        fetcher_(fetcher),
        members_(std::move(members)),
        by_place_(request.table),
        keys_(request.spill_directory, [&activity] { return activity.advance(0); }) {
    // Page through the table in (ctid, tableoid) order, but put tableoid before ctid in the select
    // list: identity_of() expects it directly after the table's columns.
    by_place_.key = {by_place_.columns.size() + 1, by_place_.columns.size()};
    by_place_.columns.push_back({"tableoid"});
    by_place_.columns.push_back({"ctid"});
    by_place_.shared_keys = false;
    for (const std::size_t column : request.table.key) {
      key_names_.push_back(quote_always(request.table.columns[column].name));
    }
    for (const std::string& condition : request.conditions) {
      wanted_ += fmt::format(" AND ({}\n)", condition);
    }
  }

  Result<> run(const std::string& part) {
    OUTRIDER_TRY(const bool has_pages, describe(part));
    if (!has_pages) return {};
    OUTRIDER_TRY(survey());
    OUTRIDER_TRY(read_ranges());
    if (!complete_) OUTRIDER_TRY(list_changed_rows());
    return any_wanted_ ? read_wanted() : Result<>();
  }

 private:
  struct Counted {
    std::int64_t range = 0;
    std::int64_t rows = 0;
  };

  Result<bool> describe(const std::string& part) {
    const std::string each =
        fmt::format("pg_catalog.unnest('{{{}}}'::pg_catalog.oid[]) m", members_);
    const std::string files = fmt::format(
        "(SELECT pg_catalog.array_agg(pg_catalog.pg_relation_filenode(m))::text FROM {})", each);
    OUTRIDER_TRY(const QueryResult rows,
                 database_.query(fmt::format(
                     R"({select_bounds},
  pg_catalog.xid(pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())) AS horizon,
  {files} AS files,
  (SELECT pg_catalog.max({pages}) FROM {members}) AS pages)",
                     fmt::arg("select_bounds", part_bounds_sql(part)), fmt::arg("files", files),
                     fmt::arg("pages", page_count_sql("m")), fmt::arg("members", each))));
    in_part_ = fmt::format("tableoid IN ({}) AND ({})", members_, rows.text(0, "bounds"));
    recent_ =
        written_since_sql("xmin", quote_literal(rows.text(0, "horizon")) + "::pg_catalog.xid");
    rewritten_ = fmt::format("{} <> {}", files, quote_literal(rows.text(0, "files")));
    const std::int64_t pages = rows.number(0, "pages").value_or(0);
    range_pages_ = range_pages_for(pages, kSurveyRangesMax);
    return pages > 0;
  }

  std::string from_part() const {
    return fmt::format("FROM {} WHERE {}{}", quote_table_name(request_.table.name), in_part_,
                       wanted_);
  }

  /// Counts the rows in each range of heap pages. New rows, and rows that a polling relay has yet
  /// to mark as processed (which changes their ctid), are queued to be fetched by key instead.
  /// Reaching kListedKeysMax suggests that no relay is running, so the query is rerun to queue only
  /// new rows.
  Result<> survey() {
    QueryResult rows;
    if (!request_.about_to_change.empty()) {
      unsettled_ = fmt::format("({} OR {})", recent_, request_.about_to_change);
      OUTRIDER_TRY(rows, database_.query(survey_sql()));
    }
    if (request_.about_to_change.empty() || rows.rows.size() == kListedKeysMax) {
      unsettled_ = fmt::format("({})", recent_);
      rows = {};
      OUTRIDER_TRY(rows, database_.query(survey_sql()));
    }
    complete_ = rows.rows.size() < kListedKeysMax;
    for (std::size_t row = 0; row < rows.rows.size(); ++row) {
      if (const std::optional<std::int64_t> range = rows.number(row, "range")) {
        ranges_.push_back({*range, rows.number(row, "rows").value_or(0)});
      } else {
        OUTRIDER_TRY(want(rows, row, kUnsettledMark));
      }
    }
    return {};
  }

  /// Returns SQL that yields the row count of each page range, in order, and then the table OID and
  /// key of each row that is recent or about to change.
  std::string survey_sql() const {
    std::string columns = fmt::format("CASE WHEN {} THEN tableoid END", unsettled_);
    std::string groups = "1, 2";
    for (std::size_t i = 0; i < key_names_.size(); ++i) {
      columns += fmt::format(", CASE WHEN {} THEN {} END AS k{}", unsettled_, key_names_[i], i);
      groups += fmt::format(", {}", i + 3);
    }
    return fmt::format(
        R"({settings}SELECT {columns},
  CASE WHEN NOT {unsettled} THEN {range} END AS range,
  pg_catalog.count(*) AS rows
{from_part}
GROUP BY {groups}
ORDER BY {order}
LIMIT {limit})",
        fmt::arg("settings", kSurveySettings), fmt::arg("columns", columns),
        fmt::arg("unsettled", unsettled_), fmt::arg("range", page_range_sql(range_pages_)),
        fmt::arg("from_part", from_part()), fmt::arg("groups", groups),
        fmt::arg("order", key_names_.size() + 2), fmt::arg("limit", kListedKeysMax));
  }

  Result<> note(const std::string& table_oid, const SnapshotKey& key, char mark) {
    return keys_.add(
        fmt::format("{} {}{}{}", table_oid, join(key, ",", quote_literal), '\0', mark));
  }

  /// Queues a row to be fetched by key. The result row begins with the table's OID and the key.
  Result<> want(const QueryResult& rows, std::size_t row, char mark) {
    SnapshotKey key;
    for (std::size_t i = 1; i <= key_names_.size(); ++i)
      key.push_back(rows.rows[row][i].value_or(""));
    any_wanted_ = true;
    return note(rows.rows[row][0].value_or(""), key, mark);
  }

  Result<> read_ranges() {
    for (std::size_t i = 0; i < ranges_.size();) {
      const std::int64_t first = ranges_[i].range;
      std::int64_t end = first;
      std::int64_t rows = 0;
      do {
        rows += ranges_[i++].rows;
        ++end;
      } while (i < ranges_.size() && ranges_[i].range == end &&
               rows + ranges_[i].rows <= fetcher_.limit() &&
               (end - first) * range_pages_ < kPageRowsMax);
      OUTRIDER_TRY(read_pages(first * range_pages_, end * range_pages_, rows));
    }
    return {};
  }

  /// Reads the heap pages from `page` up to `end`. Stops once the expected number of `rows` has
  /// arrived, which saves reading the last page again.
  Result<> read_pages(std::int64_t page, std::int64_t end, std::int64_t rows) {
    // IS TRUE keeps the planner from using an index on the filter columns, which would read the
    // whole table's matching rows for every page range.
    const std::string settled = fmt::format("(NOT {}{}) IS TRUE", unsettled_, wanted_);
    PageRange range;
    while (rows > 0 && page < end) {
      const std::int64_t step = std::max<std::int64_t>((end - page) * fetcher_.limit() / rows, 2);
      const std::int64_t stop = std::min(page + step, end);
      range.conditions = {in_part_, in_pages_sql(page, stop), settled, "NOT " + rewritten_};
      OUTRIDER_TRY(const QueryResult* found, fetcher_.fetch(by_place_, range));
      page = stop;
      for (std::size_t row = 0; row < found->rows.size(); ++row, --rows) {
        range.after = key_of(by_place_, *found, row);
        OUTRIDER_TRY(note(range.after[1], key_of(request_.table, *found, row), kSeenMark));
      }
      if (!found->rows.empty()) {
        const std::string_view tid = range.after[0];  // A ctid has the form "(page,item)".
        page = parse_number<std::int64_t>(tid.substr(1, tid.find(',') - 1)).value_or(page);
      }
    }
    complete_ = complete_ && rows == 0;
    return {};
  }

  /// Queues the rows that changed during the scan to be fetched by key. It lists them in batches,
  /// ordered by an unindexed text form of the key. The listing ends at the highest key that the
  /// first query saw, because it might otherwise never catch up with concurrent writers.
  Result<> list_changed_rows() {
    std::string columns = "tableoid AS member";
    for (std::size_t i = 0; i < key_names_.size(); ++i) {
      columns += fmt::format(", {} AS k{}", key_names_[i], i);
    }
    const std::string changed =
        fmt::format("SELECT {}, ROW(tableoid, {})::text COLLATE \"C\" AS place {} AND ({} OR {})",
                    columns, join(key_names_, ", "), from_part(), unsettled_, rewritten_);
    for (std::string rest = "true";;) {
      OUTRIDER_TRY(const QueryResult rows, database_.query(fmt::format(
                                               R"(SELECT *, pg_catalog.max(place) OVER () AS last
FROM ({changed}) c
WHERE {rest}
ORDER BY place
LIMIT {limit})",
                                               fmt::arg("changed", changed), fmt::arg("rest", rest),
                                               fmt::arg("limit", kListedKeysMax))));
      for (std::size_t row = 0; row < rows.rows.size(); ++row) {
        OUTRIDER_TRY(want(rows, row, kChangedMark));
      }
      if (rows.rows.size() < kListedKeysMax) return {};
      rest = fmt::format("place > {} AND place <= {}",
                         quote_literal(rows.text(kListedKeysMax - 1, "place")),
                         quote_literal(rows.text(0, "last")));
    }
  }

  /// Keys of one physical table that are fetched together.
  struct Batch {
    std::string condition;
    std::string table_oid = {};
    std::vector<std::string> keys = {};
  };

  Result<> read_wanted() {
    std::string previous;
    // True if the previous key in sort order belongs to a row already read.
    bool seen = false;
    Batch unseen{"true"};
    Batch twins{unsettled_};
    const auto collect = [&](std::string_view entry) -> Result<> {
      const std::string_view row = entry.substr(0, entry.size() - 2);
      const bool again = row == previous;
      const bool after_seen = std::exchange(seen, entry.back() == kSeenMark);
      previous = row;
      if (seen) return {};
      if (!again) return add(unseen, row);
      return after_seen && entry.back() == kUnsettledMark ? add(twins, row) : Result<>();
    };
    OUTRIDER_TRY(keys_.drain(collect));
    OUTRIDER_TRY(read_keys(unseen));
    return read_keys(twins);
  }

  Result<> add(Batch& batch, std::string_view row) {
    const std::string_view oid = row.substr(0, row.find(' '));
    if (oid != batch.table_oid || batch.keys.size() == kKeysAtOnce) {
      OUTRIDER_TRY(read_keys(batch));
      batch.table_oid = oid;
    }
    batch.keys.push_back(fmt::format("({})", row.substr(oid.size() + 1)));
    return {};
  }

  Result<> read_keys(Batch& batch) {
    const PagedTable& table = request_.table;
    const std::vector<std::string> keys = std::exchange(batch.keys, {});
    if (keys.empty()) return {};
    PageRange range;
    range.conditions = {in_part_, "tableoid = " + batch.table_oid, batch.condition,
                        fmt::format("({}) IN ({})", join(key_names_, ", "), join(keys, ", "))};
    for (std::size_t rows = 0; table.shared_keys || rows < keys.size();) {
      OUTRIDER_TRY(const QueryResult* found, fetcher_.fetch(table, range));
      // No result means that the rows still to be fetched have been deleted.
      if (found->rows.empty()) break;
      rows += found->rows.size();
      range.after = cursor_of(table, *found, found->rows.size() - 1);
    }
    return {};
  }

  const RowScanRequest& request_;
  Database& database_;
  PageFetcher& fetcher_;
  const std::string members_;
  /// A copy of the table's description with (ctid, tableoid) as its key, for paging in heap order.
  PagedTable by_place_;
  std::vector<std::string> key_names_;
  // The next five strings are SQL conditions on a row. `wanted_` holds the caller's filters, each
  // prefixed with AND so that it can be appended to a WHERE clause.
  std::string wanted_;
  std::string in_part_;
  std::string recent_;
  std::string unsettled_;
  std::string rewritten_;

  std::int64_t range_pages_ = 1;
  std::vector<Counted> ranges_;
  ExternalSort keys_;  ///< The keys of the rows already seen or still to fetch.
  bool any_wanted_ = false;
  /// False if the heap scan may have missed rows; a second scan then looks for changed rows.
  bool complete_ = true;
};

}  // namespace

Result<> scan_rows(const RowScanRequest& request, Database& database, Activity& activity,
                   const PageVisitor& visit) {
  OUTRIDER_TRY(const QueryResult parts, database.query(scanned_parts_sql(request.table)));
  PageFetcher fetcher(database, visit);
  for (std::size_t row = 0; row < parts.rows.size(); ++row) {
    PartScan scan(request, database, activity, fetcher, parts.text(row, "members"));
    OUTRIDER_TRY(scan.run(parts.text(row, "part")));
  }
  return fetcher.flush();
}

}  // namespace outrider::verify
