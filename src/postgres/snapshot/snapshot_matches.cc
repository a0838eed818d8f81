#include "postgres/snapshot/snapshot_matches.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {

std::string table_matches_sql(const TableRule& rule) {
  return fmt::format(
      R"(SELECT o.schema_name, o.table_name, c.oid AS match_oid
FROM ({tables}) o, {class} c
WHERE NOT o.listed
ORDER BY c.oid)",
      fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql));
}

std::vector<TableMatch> take_table_matches(const QueryResult& rows) {
  std::vector<TableMatch> matches;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    matches.push_back({{rows.text(row, "schema_name"), rows.text(row, "table_name")},
                       static_cast<std::uint64_t>(rows.number(row, "match_oid").value_or(0))});
  }
  return matches;
}

VanishedMatches plan_matches(SnapshotProgress& progress, std::vector<TableMatch>& found,
                             bool resumed) {
  LaterMatches& later = progress.later;
  if (!resumed) later = {0, found.empty() ? 0 : found.back().oid, found.size()};
  const std::size_t listed = progress.listed();
  const std::vector<SnapshotTable> stored = progress.tables;
  progress.tables.resize(listed);
  VanishedMatches vanished;
  std::vector<TableMatch> planned;
  for (std::size_t i = std::max(listed, progress.table); i < stored.size(); ++i) {
    const auto match = std::ranges::find(found, stored[i].oid, &TableMatch::oid);
    const bool is_current = i == progress.table;
    if (match != found.end()) {
      planned.push_back(*match);
      progress.tables.emplace_back(stored[i]).name = quote_table_name(match->name);
      continue;
    }
    if (!is_current || progress.first_cursor() != stored[i].until) {
      vanished.names.push_back(stored[i].name);
    }
    if (!is_current) continue;
    progress.after.clear();
    progress.sorted.reset();
  }
  progress.table = std::min(progress.table, listed);
  vanished.unnamed = later.count;
  for (TableMatch& match : found) {
    if (match.oid <= later.after || match.oid > later.until) continue;
    progress.tables.push_back({quote_table_name(match.name), {}, {}, match.oid});
    planned.push_back(std::move(match));
    vanished.unnamed -= std::min<std::uint64_t>(vanished.unnamed, 1);
  }
  later = {later.until, later.until, 0};
  found = std::move(planned);
  return vanished;
}

void keep_tables_from(const SnapshotProgress& planned, std::size_t current,
                      SnapshotProgress& stored) {
  const std::size_t listed = planned.listed();
  const auto first_match = planned.tables.begin() + static_cast<std::ptrdiff_t>(listed);
  stored.tables.assign(planned.tables.begin(), first_match);
  stored.table = std::min(current, listed);
  stored.later = planned.later;
  std::size_t next = std::max(current, listed);
  for (; next < planned.tables.size() && stored.tables.size() < listed + kStoredMatchesMax;
       ++next) {
    if (!planned.tables[next].until.empty()) stored.tables.push_back(planned.tables[next]);
  }
  if (next < planned.tables.size()) {
    stored.later = {stored.tables.back().oid, planned.later.until, planned.tables.size() - next};
  }
}

}  // namespace outrider
