#include "postgres/catalog/catalog_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {
namespace {

/// Releases up to 0.3.0 ignore the fields from this one on.
constexpr std::size_t kGapsField = 7;
constexpr std::size_t kSlotField = 10;
/// The year 2255, before which a time fits every clock.
constexpr std::int64_t kCheckTimeMsMax = 9'000'000'000'000;

std::int64_t take_check_time(std::string_view text) {
  const std::int64_t time_ms = parse_number(text).value_or(0);
  return time_ms > 0 && time_ms <= kCheckTimeMsMax ? time_ms : 0;
}

}  // namespace

Traces parse_traces(std::string_view text) {
  const std::vector<std::string_view> items = split_at(text, ',');
  Traces traces(items.begin(), items.end());
  traces.erase("");
  return traces;
}

bool has_trace(const Traces& traces, TraceKind kind, const Traces& other) {
  return std::ranges::any_of(traces, [&](const std::string& trace) {
    return trace.front() == static_cast<char>(kind) && !other.contains(trace);
  });
}

std::string CatalogState::encode() const {
  const std::string only_gaps = gaps.empty() ? "" : std::string(kGapsField, ';') + gaps;
  if (identity.empty()) return with_slot(only_gaps, slot);
  if (!checkpoint) return with_slot(identity + only_gaps, slot) + '@' + coverage.encode();
  const CatalogCheckpoint& at = *checkpoint;
  std::string text = fmt::format("{};{};{};{};{};{};{};{}", identity, join(at.traces, ","),
                                 at.recorded_since.to_string(), at.bookmark, at.lsn.to_string(),
                                 at.xid, coverage.encode_premises(), gaps);
  if (at.time_ms != 0 || at.confirmed_ms != 0) {
    text += fmt::format(";{};{}", at.time_ms, at.confirmed_ms);
  }
  return with_slot(text, slot) + '@' + coverage.encode();
}

std::string CatalogState::with_slot(std::string_view text, std::string_view value) {
  const std::string_view head = text.substr(0, text.find('@'));
  std::vector<std::string_view> fields = split_at(head, ';');
  fields.resize(std::max(fields.size(), kSlotField + 1));
  fields[kSlotField] = value;
  std::string joined;
  for (const std::string_view field : fields) joined.append(field).append(";");
  return joined.erase(joined.find_last_not_of(';') + 1).append(text.substr(head.size()));
}

CatalogState CatalogState::decode(std::string_view text) {
  const std::string_view head = text.substr(0, text.find('@'));
  const std::vector<std::string_view> fields = split_at(head, ';');
  const std::string_view coverage = text.substr(std::min(head.size() + 1, text.size()));
  CatalogState state{std::string(head.substr(0, head.find(';'))), std::nullopt,
                     Coverage::decode(coverage, "")};
  if (fields.size() > kGapsField) state.gaps = fields[kGapsField];
  if (fields.size() > kSlotField) state.slot = fields[kSlotField];
  if (fields.size() < 6 || fields[3].find_first_not_of("0123456789:,/.") != std::string::npos) {
    return state;
  }
  const std::optional<Lsn> since = Lsn::parse(fields[2]);
  const std::optional<Lsn> seen_at = Lsn::parse(fields[4]);
  if (const auto xid = parse_number<std::uint32_t>(fields[5]); since && seen_at && xid) {
    state.checkpoint = {parse_traces(fields[1]), *since, std::string(fields[3]), *seen_at, *xid};
    if (fields.size() > 6) state.coverage = Coverage::decode(coverage, fields[6]);
    if (fields.size() > kGapsField + 2) {
      state.checkpoint->time_ms = take_check_time(fields[kGapsField + 1]);
      state.checkpoint->confirmed_ms = take_check_time(fields[kGapsField + 2]);
    }
  }
  return state;
}

bool CatalogState::renews(CatalogState before) const {
  if (checkpoint && before.checkpoint) {
    before.checkpoint->lsn = checkpoint->lsn;
    before.checkpoint->xid = checkpoint->xid;
    before.checkpoint->time_ms = checkpoint->time_ms;
    before.checkpoint->confirmed_ms = checkpoint->confirmed_ms;
  }
  return before == *this;
}

bool CatalogState::relays(const std::string& oid) const {
  return checkpoint && checkpoint->traces.contains(trace_of(TraceKind::table, oid)) &&
         !checkpoint->traces.contains(trace_of(TraceKind::unrelayed, oid));
}

std::int64_t CatalogState::examined_since() const {
  if (!checkpoint) return 0;
  const std::string kind = trace_of(TraceKind::examined, "");
  const auto trace = checkpoint->traces.lower_bound(kind);
  if (trace == checkpoint->traces.end() || !trace->starts_with(kind)) return 0;
  return parse_number(trace->substr(1)).value_or(0);
}

}  // namespace outrider
