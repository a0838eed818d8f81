#include "postgres/snapshot/sorted_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider {

std::string SortedRows::list_sql(const PagedTable& table, PageRange range) {
  const std::vector<std::string> order = order_columns(table);
  const SnapshotKey after = std::exchange(range.after, {});
  if (const std::optional<std::string> value = bookmark({table.name, after}).sort_value) {
    std::vector<std::string> compared = order;
    compared.resize(after.size());
    range.conditions.push_back(fmt::format("({}, {}) > ({}, {})", table.sort, join(compared, ", "),
                                           quote_literal(*value),
                                           join(after, ", ", quote_literal)));
  }
  return fmt::format(
      "SELECT pg_catalog.string_agg(pg_catalog.concat({}ctid), '') FILTER (WHERE number <= {}), "
      "pg_catalog.count(*) AS count FROM (SELECT tableoid, ctid, pg_catalog.row_number() OVER "
      "(ORDER BY {}, {} ROWS CURRENT ROW) AS number{}) listed",
      table.partitioned || table.shared_keys ? "tableoid, " : "", kListRowsMax, table.sort,
      join(order, ", "), rows_sql(table, range));
}

void SortedRows::take_list(const Start& start, QueryResult rows) {
  is_complete_ = rows.number(0, "count").value_or(0) <= kListRowsMax;
  addresses_ = std::move(rows.rows.front().front()).value_or("");
  Bookmark& first = bookmark(start);
  first.list = ++list_;
  first.offset = 0;
}

void SortedRows::forget_list() {
  addresses_ = std::string();
  addresses_.shrink_to_fit();
  ++list_;
}

// A page looks at one more row than it gives, and must be the same when it is asked for again.
std::optional<PageRange> SortedRows::page_range(const Start& start) {
  const Bookmark& first = bookmark(start);
  if (first.list != list_) return std::nullopt;
  const std::size_t end = offset_behind(first.offset, kPageRowsMax + 1);
  if (end == addresses_.size() && !is_complete_) return std::nullopt;
  std::map<std::string_view, std::string> by_member;
  const std::string_view listed = std::string_view(addresses_).substr(0, end).substr(first.offset);
  for (const std::string_view address : split_at(listed, ')')) {
    if (address.empty()) continue;
    const std::size_t bracket = address.find('(');
    std::string& places = by_member[address.substr(0, bracket)];
    places.append(places.empty() ? "\"" : ",\"").append(address.substr(bracket)).append(")\"");
  }
  const auto condition = [](const auto& member) {
    return fmt::format("ctid = ANY ('{{{}}}'){}{}", member.second,
                       member.first.empty() ? "" : " AND tableoid = ", member.first);
  };
  return PageRange{{}, {}, {by_member.empty() ? "false" : join(by_member, " OR ", condition)}};
}

void SortedRows::take_page(const PagedTable& table, const Start& start, const QueryResult& page) {
  if (page.rows.empty()) return;
  const std::size_t offset = offset_behind(bookmark(start).offset, page.rows.size());
  const Start next{table.name, cursor_of(table, page, page.rows.size() - 1)};
  std::erase_if(bookmarks_, [&next](const Bookmark& each) { return each.start == next; });
  bookmarks_.push_back({next, page.rows.back().back(), list_, offset});
}

// A page that was read again has moved to the back, so only lower offsets of the same list go.
void SortedRows::forget_before(const Start& start) {
  const auto found = std::ranges::find(bookmarks_, start, &Bookmark::start);
  if (found == bookmarks_.end()) return;
  std::erase_if(bookmarks_, [list = found->list, offset = found->offset](const Bookmark& each) {
    return each.list == list && each.offset < offset;
  });
}

SortedRows::Bookmark& SortedRows::bookmark(const Start& start) {
  auto found = std::ranges::find(bookmarks_, start, &Bookmark::start);
  if (found != bookmarks_.end()) return *found;
  if (start.after.empty()) return bookmarks_.emplace_back(Bookmark{start});
  // In a new snapshot the table may have another name, or the cursor another ctid at its end.
  found = std::ranges::find_if(bookmarks_, [&start](const Bookmark& each) {
    if (each.start.after == start.after) return true;
    return start.after.back() == "(0,0)" && each.start.after.size() == start.after.size() &&
           std::equal(start.after.begin(), start.after.end() - 1, each.start.after.begin());
  });
  return bookmarks_.emplace_back(
      Bookmark{start, found != bookmarks_.end() ? found->sort_value : std::nullopt});
}

std::size_t SortedRows::offset_behind(std::size_t offset, std::size_t rows) const {
  for (; rows > 0 && offset < addresses_.size(); --rows) offset = addresses_.find(')', offset) + 1;
  return offset;
}

}  // namespace outrider
