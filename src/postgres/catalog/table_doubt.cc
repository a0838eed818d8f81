#include "postgres/catalog/table_doubt.h"

#include <algorithm>
#include <iterator>
#include <numeric>

#include "core/route/outbox_layout.h"

namespace outrider {

bool is_ruled_out(const CatalogFinding& finding, const CatalogTable& table) {
  if (finding.evidence == CatalogFinding::Evidence::certain ||
      finding.evidence == CatalogFinding::Evidence::elsewhere || table.oid.empty()) {
    return false;
  }
  if (finding.evidence == CatalogFinding::Evidence::faint && table.joined_before_inserts)
    return true;
  if (!table.written_members) return false;
  const std::vector<std::string>& written = *table.written_members;
  return finding.members.empty()
             ? written.empty()
             : std::ranges::find_first_of(written, finding.members) == written.end();
}

std::vector<Gap> possible_gaps(const std::vector<TableDoubt>& doubts) {
  std::vector<Gap> gaps;
  for (const TableDoubt& doubt : doubts) {
    const Gap gap{.table = doubt.table.table.empty() ? "" : quote_table_name(doubt.table),
                  .from = doubt.span.from_time,
                  .until = doubt.span.until_time,
                  .found_at = doubt.span.until_time,
                  .cause = doubt.finding.what,
                  .rows_may_be_gone = doubt.rows_may_be_gone};
    if (const auto same = std::ranges::find(gaps, gap.table, &Gap::table); same != gaps.end()) {
      *same = merged_gap(*same, gap);
    } else {
      gaps.push_back(gap);
    }
  }
  if (gaps.size() <= GapBook::kGapsMax) return gaps;
  return {std::accumulate(std::next(gaps.begin()), gaps.end(), gaps.front(), merged_gap)};
}

}  // namespace outrider
