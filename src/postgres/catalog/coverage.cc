#include "postgres/catalog/coverage.h"

#include <fmt/format.h>

#include <cstddef>
#include <optional>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "postgres/catalog/noted_time.h"

namespace outrider {

void Coverage::restart(Lsn lsn, bool after_gap) { *this = {lsn, {}, after_gap}; }

bool Coverage::leave_out(const std::string& oid, const std::string& time_column) {
  NotedTime noted = take_noted_time(rows_after, time_columns);
  if (older == OlderRows::none) {
    noted = {time_column, "-infinity"};
    noted.stamps.emplace();
  }
  if (noted.time.empty()) return false;
  noted.own_times[oid].clear();
  if (noted.stamps) noted.stamps->erase(oid);
  older = OlderRows::unknown;
  rows_after = noted.encode();
  time_columns = noted.encode_stamps();
  return true;
}

void Coverage::adopt(const Coverage& stored) {
  if (stored.since > since) *this = stored;
  if (stored.since != since) return;
  if (stored.other_slots != other_slots) other_slots.clear();
  const NotedTime ours = take_noted_time(rows_after);
  const NotedTime theirs = take_noted_time(stored.rows_after);
  for (const auto& [oid, times] : theirs.own_times) {
    const auto own = ours.own_times.find(oid);
    if (own == ours.own_times.end() || own->second != times) (void)leave_out(oid, theirs.column);
  }
}

std::string Coverage::encode() const { return since.to_string() + (gap ? "@" : "=@") + rows_after; }

std::string Coverage::encode_premises() const {
  if (*this == Coverage{since, rows_after, gap}) return {};
  return fmt::format("{}/{}/{}/{}/{}{}{}", static_cast<int>(older), origin.next_xid, origin.time_ms,
                     row_filters, time_columns, other_slots.empty() ? "" : "/", other_slots);
}

Coverage Coverage::decode(std::string_view text, std::string_view premises) {
  const std::size_t end = text.find('@');
  std::string_view position = text.substr(0, end);
  const bool after_gap = !position.ends_with('=');
  position.remove_suffix(after_gap ? 0 : 1);
  const std::optional<Lsn> lsn = Lsn::parse(position);
  if (!lsn || end == std::string_view::npos) return {};
  Coverage coverage{*lsn, std::string(text.substr(end + 1)), after_gap};
  if (premises.empty()) return coverage;
  const std::vector<std::string_view> fields = split_at(premises, '/');
  if (fields.size() < 5) return {};
  const std::optional<std::int64_t> xid = parse_number(fields[1]);
  const std::optional<std::int64_t> time_ms = parse_number(fields[2]);
  const auto filters = parse_number<std::uint32_t>(fields[3]);
  if (!xid || !time_ms || !filters) return {};
  if (fields[0] == "1") coverage.older = OlderRows::none;
  if (fields[0] == "2") coverage.older = OlderRows::snapshot;
  coverage.origin = {*xid, *time_ms};
  coverage.row_filters = *filters;
  coverage.time_columns = fields[4];
  if (fields.size() > 5) coverage.other_slots = fields[5];
  return coverage;
}

}  // namespace outrider
