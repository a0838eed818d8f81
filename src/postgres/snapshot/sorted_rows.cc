#include "postgres/snapshot/sorted_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider {
namespace {

/// A list ends early rather than split the rows of one time, unless they are more than this.
constexpr std::int64_t kTiedRowsMax = 10'000;

const char* address_sql(const PagedTable& table) {
  return table.partitioned || table.shared_keys ? "pg_catalog.concat(tableoid, ctid)"
                                                : "pg_catalog.concat(ctid)";
}

std::string list_by_key_sql(const PagedTable& table, const PageRange& range) {
  return fmt::format(
      R"(SELECT pg_catalog.string_agg({address}, '') FILTER (WHERE number <= {numbers}),
  pg_catalog.count(*) AS count,
  NULL AS highest
FROM (
  SELECT tableoid, ctid,
    pg_catalog.row_number() OVER (ORDER BY {sort}, {key} ROWS CURRENT ROW) AS number{rows}
) listed)",
      fmt::arg("address", address_sql(table)), fmt::arg("numbers", SortedRows::kListRowsMax),
      fmt::arg("sort", table.sort), fmt::arg("key", join(order_columns(table), ", ")),
      fmt::arg("rows", rows_sql(table, range)));
}

// Another session's UPDATE or DELETE overwrites the cmin of a row that this snapshot still sees. So
// time and key alone decide which rows a list has, and cmin is read once, to arrange them. The rows
// of one time and one writer only change places among themselves, because keys may well ascend
// across transactions, savepoints and updates, each of which is another writer.
std::string list_by_command_sql(const PagedTable& table, const PageRange& range) {
  const std::vector<std::string> key = order_columns(table);
  const auto literal = [](const std::string& value) {
    return "pg_catalog.quote_literal(" + value + ")";
  };
  return fmt::format(
      R"(WITH ranked AS MATERIALIZED (
  SELECT tableoid, ctid,
    xmin::text::bigint AS writer,
    cmin::text::bigint AS command,
    pg_catalog.rank() OVER (ORDER BY {sort} ROWS CURRENT ROW) AS rank,
    pg_catalog.row_number() OVER (ORDER BY {sort}, {key} ROWS CURRENT ROW) AS number{rows}),
listed AS NOT MATERIALIZED (SELECT * FROM ranked WHERE rank <= {ranks} AND number <= {numbers}),
last AS (SELECT * FROM listed ORDER BY number DESC LIMIT 1)
SELECT pg_catalog.string_agg(address, '' ORDER BY place),
  (SELECT pg_catalog.count(*) FROM ranked) AS count,
  (SELECT pg_catalog.concat_ws(', ', {values})
   FROM {table}
   WHERE tableoid = (SELECT tableoid FROM last) AND ctid = (SELECT ctid FROM last)) AS highest
FROM (
  SELECT pg_catalog.unnest(ARRAY(
      SELECT {address} FROM listed ORDER BY rank, writer, command, ctid)) AS address,
    pg_catalog.unnest(ARRAY(
      SELECT number FROM listed ORDER BY rank, writer, number)) AS place) arranged)",
      fmt::arg("sort", table.sort), fmt::arg("key", join(key, ", ")),
      fmt::arg("rows", rows_sql(table, range)), fmt::arg("numbers", SortedRows::kListRowsMax),
      fmt::arg("ranks", SortedRows::kListRowsMax - kTiedRowsMax),
      fmt::arg("address", address_sql(table)), fmt::arg("table", quote_table_name(table.name)),
      fmt::arg("values", literal(table.sort) + ", " + join(key, ", ", literal)));
}

PageRange range_of_addresses(std::string_view listed) {
  std::map<std::string_view, std::string> by_member;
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

/// An expression for the position of a row among these addresses.
std::string list_position_sql(const PagedTable& table, std::string_view listed) {
  std::vector<std::string> members;
  for (const std::string_view address : split_at(listed, ')')) {
    if (!address.empty()) members.push_back(fmt::format("\"{})\":{}", address, members.size()));
  }
  return fmt::format("('{{{}}}'::jsonb -> {})::integer", join(members, ","), address_sql(table));
}

}  // namespace

std::string sorted_behind_sql(const PagedTable& table, const SortCursor& sorted,
                              const SnapshotKey& after) {
  const std::string value = quote_literal(sorted.value);
  if (!sorted.ties_by_key) return fmt::format("{} >= {}", table.sort, value);
  std::vector<std::string> compared = order_columns(table);
  compared.resize(after.size());
  return fmt::format("({}, {}) > ({}, {})", table.sort, join(compared, ", "), value,
                     join(after, ", ", quote_literal));
}

std::string SortedRows::list_sql(const PagedTable& table, PageRange range) {
  const SnapshotKey after = std::exchange(range.after, {});
  const Bookmark& first = bookmark({table.name, after});
  OUTRIDER_CHECK(first.list || after.empty(), "a later page has the bookmark of the one before");
  if (table.sorts_commands && first.list) {
    range.conditions.push_back(fmt::format("({}, {}) > ({})", table.sort,
                                           join(order_columns(table), ", "), first.list->highest));
  } else if (first.sort_value) {
    range.conditions.push_back(sorted_behind_sql(table, {{}, *first.sort_value}, after));
  }
  return table.sorts_commands ? list_by_command_sql(table, range) : list_by_key_sql(table, range);
}

void SortedRows::take_list(const Start& start, QueryResult rows) {
  auto list = std::make_shared<List>();
  list->addresses = std::move(rows.rows.front().front()).value_or("");
  list->is_complete = rows.number(0, "count") == std::ranges::count(list->addresses, ')');
  list->highest = rows.text(0, "highest");
  Bookmark& first = bookmark(start);
  first.list = std::move(list);
  first.offset = 0;
}

bool SortedRows::has_rows() const {
  return std::ranges::any_of(
      bookmarks_, [](const Bookmark& each) { return each.list && !each.list->addresses.empty(); });
}

// An empty list proves nothing, since only a page shows whether the table was replaced.
bool SortedRows::is_end(const Start& start) const {
  const auto found = std::ranges::find(bookmarks_, start, &Bookmark::start);
  return found != bookmarks_.end() && found->list && found->list->is_complete &&
         found->offset > 0 && found->offset == found->list->addresses.size();
}

// A page looks at one more row than it gives, to find twins. A list of commands has no twins, and
// is read to its end, since no cursor within it could begin the next list.
std::optional<std::string> SortedRows::read_sql(const PagedTable& table, const Start& start) {
  const Bookmark& first = bookmark(start);
  if (!first.list) return std::nullopt;
  const std::string_view addresses = first.list->addresses;
  const std::size_t end = first.list->offset_behind(first.offset, kPageRowsMax + 1);
  const bool is_used_up = (table.sorts_commands ? first.offset : end) == addresses.size();
  if (is_used_up && !first.list->is_complete) return std::nullopt;
  const std::string_view listed = addresses.substr(first.offset, end - first.offset);
  PagedTable sorted = table;
  if (table.sorts_commands) sorted.arrangement = list_position_sql(table, listed);
  return page_sql(sorted, range_of_addresses(listed));
}

void SortedRows::take_page(const PagedTable& table, const Start& start, const QueryResult& page) {
  Bookmark& first = bookmark(start);
  if (page.rows.empty() || !first.list || std::exchange(first.is_read, true)) return;
  Bookmark next{{table.name, cursor_of(table, page, page.rows.size() - 1)},
                page.rows.back().back(),
                first.list,
                first.list->offset_behind(first.offset, page.rows.size())};
  std::erase_if(bookmarks_, [&next](const Bookmark& each) { return each.start == next.start; });
  bookmarks_.push_back(std::move(next));
}

void SortedRows::forget_before(const Start& start) {
  const auto found = std::ranges::find(bookmarks_, start, &Bookmark::start);
  if (found != bookmarks_.end()) bookmarks_.erase(bookmarks_.begin(), found);
}

SortedRows::Bookmark& SortedRows::bookmark(const Start& start) {
  const auto found = std::ranges::find(bookmarks_, start, &Bookmark::start);
  return found != bookmarks_.end() ? *found : bookmarks_.emplace_back(Bookmark{start});
}

std::size_t SortedRows::List::offset_behind(std::size_t offset, std::size_t rows) const {
  for (; rows > 0 && offset < addresses.size(); --rows) offset = addresses.find(')', offset) + 1;
  return offset;
}

}  // namespace outrider
