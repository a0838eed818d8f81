#include "postgres/receipts/pending_points.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {

void PendingPoints::put(const std::string& table, Change change) {
  changes_[table] = std::move(change);
  find_first_fence();
}

void PendingPoints::drop_if(const std::function<bool(const std::string&)>& is_dropped) {
  std::erase_if(changes_, [&is_dropped](const auto& each) { return is_dropped(each.first); });
  find_first_fence();
}

void PendingPoints::find_first_fence() {
  first_fence_ = Lsn::max();
  for (const auto& [table, change] : changes_) first_fence_ = std::min(first_fence_, change.fence);
}

std::string PendingPoints::take_passed_sql(Lsn position, const std::string& slot,
                                           const std::string& condition) {
  std::vector<std::string> tables;
  std::vector<std::string> lasts;
  std::vector<std::string> nexts;
  for (const auto& [table, change] : changes_) {
    if (change.fence > position) continue;
    tables.push_back(table);
    lasts.push_back(change.from);
    nexts.push_back(change.to);
  }
  std::erase_if(changes_, [position](const auto& each) { return each.second.fence <= position; });
  find_first_fence();
  return fmt::format(
      R"(UPDATE outrider.receipt_tables t
SET definition = c.next
FROM (
  SELECT pg_catalog.unnest({tables}::text[]) AS outbox,
    pg_catalog.unnest({lasts}::text[]) AS last,
    pg_catalog.unnest({nexts}::text[]) AS next) c
WHERE t.slot = {slot} AND t.outbox = c.outbox AND t.definition = c.last AND {condition})",
      fmt::arg("tables", array_literal(tables)), fmt::arg("lasts", array_literal(lasts)),
      fmt::arg("nexts", array_literal(nexts)), fmt::arg("slot", quote_literal(slot + kPointSuffix)),
      fmt::arg("condition", condition));
}

}  // namespace outrider
