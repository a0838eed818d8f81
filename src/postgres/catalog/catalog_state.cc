#include "postgres/catalog/catalog_state.h"

#include <algorithm>
#include <vector>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "core/checkpoint/nested_json.h"

namespace outrider {
namespace {

/// The year 2255, before which a time fits every clock.
constexpr std::int64_t kCheckTimeMsMax = 9'000'000'000'000;

std::int64_t take_check_time(std::string_view text) {
  const std::int64_t time_ms = parse_number(text).value_or(0);
  return time_ms > 0 && time_ms <= kCheckTimeMsMax ? time_ms : 0;
}

std::optional<CatalogCheckpoint> take_stored_check(const JsonDom& json) {
  const std::optional<Lsn> since = Lsn::parse(json["recorded_since"].text());
  const std::optional<Lsn> seen_at = Lsn::parse(json["lsn"].text());
  const auto xid = parse_number<std::uint32_t>(json["xid"].text());
  CatalogCheckpoint check;
  check.bookmark = json["bookmark"].text();
  if (!since || !seen_at || !xid ||
      check.bookmark.find_first_not_of("0123456789:,/.") != std::string::npos) {
    return std::nullopt;
  }
  for (const JsonDom& trace : json["traces"].elements()) check.traces.insert(trace.text());
  check.traces.erase("");
  check.recorded_since = *since;
  check.lsn = *seen_at;
  check.xid = *xid;
  check.time_ms = take_check_time(json["time_ms"].text());
  check.confirmed_ms = take_check_time(json["confirmed_ms"].text());
  return check;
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
  JsonWriter json;
  json.open_object();
  if (!identity.empty()) json.name("identity").text(identity);
  if (!identity.empty() && checkpoint) {
    const CatalogCheckpoint& at = *checkpoint;
    json.name("check").open_object().name("lsn").text(at.lsn.to_string());
    json.name("xid").number(std::uint64_t{at.xid});
    json.name("time_ms").number(at.time_ms).name("confirmed_ms").number(at.confirmed_ms);
    json.name("recorded_since").text(at.recorded_since.to_string());
    json.name("bookmark").text(at.bookmark).name("traces").open_array();
    for (const std::string& trace : at.traces) json.text(trace);
    json.close_array().close_object();
  }
  write_nested(json, "gaps", gaps);
  write_nested(json, "owner", owner);
  if (!slot_kind.empty()) json.name("slot_kind").text(slot_kind);
  if (!slot_note.empty()) json.name("slot_note").text(slot_note);
  if (slot_xmin != 0) json.name("slot_xmin").number(std::uint64_t{slot_xmin});
  return json.close_object().json() == "{}" ? "" : json.json();
}

CatalogState CatalogState::decode(std::string_view text) {
  const JsonDom json = JsonDom::parse(text).value_or(JsonDom());
  CatalogState state;
  state.identity = json["identity"].text();
  state.checkpoint = take_stored_check(json["check"]);
  state.gaps = read_nested(text, "gaps");
  state.owner = read_nested(text, "owner");
  state.slot_kind = json["slot_kind"].text();
  state.slot_note = json["slot_note"].text();
  state.slot_xmin = static_cast<std::uint32_t>(json["slot_xmin"].as_uint64().value_or(0));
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

}  // namespace outrider
