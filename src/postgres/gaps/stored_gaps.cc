#include "postgres/gaps/stored_gaps.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/utf8.h"

namespace outrider {
namespace {

/// Leaves room to count on.
constexpr std::int64_t kGapNumberMax = std::int64_t{1} << 53U;

std::int64_t stored_microseconds(WallTime time) { return time.time_since_epoch().count(); }

std::optional<WallTime> take_gap_time(const JsonDom& value) {
  const std::optional<std::int64_t> count = parse_number(value.text());
  return count ? std::optional(WallTime(std::chrono::microseconds(*count))) : std::nullopt;
}

std::optional<Gap> take_stored_gap(const JsonDom& json) {
  const std::optional<WallTime> from = take_gap_time(json["from"]);
  const std::optional<WallTime> until = take_gap_time(json["until"]);
  const std::optional<WallTime> found_at = take_gap_time(json["found"]);
  if (!from || !until || !found_at) return std::nullopt;
  // The writer emits only UTF-8, so other bytes show that the record is damaged.
  if (!is_utf8(json["table"].text()) || !is_utf8(json["cause"].text())) return std::nullopt;
  return Gap{.number = parse_number(json["number"].text()).value_or(0),
             .kind = json["kind"].text() == "missing" ? Gap::Kind::missing : Gap::Kind::possible,
             .table = json["table"].text(),
             .from = *from,
             .until = *until,
             .found_at = *found_at,
             .rows = parse_number(json["rows"].text()).value_or(0),
             .rows_found = parse_number(json["most"].text()).value_or(0),
             .cause = json["cause"].text(),
             .rows_may_be_gone = json["gone"].is_true(),
             .is_accepted = json["accepted"].is_true(),
             .is_only_reported = !json["heals"].is_true(),
             .decision = gap_decision_of(json["decision"].text())};
}

StoredGaps unreadable_gaps() {
  return {1,
          {{.number = 1,
            .table = "",
            .cause = "the gaps in the checkpoint cannot be read",
            .rows_may_be_gone = true}}};
}

}  // namespace

std::string StoredGaps::encode() const {
  if (last_number == 0) return {};
  JsonWriter json;
  json.open_object().name("last").number(last_number).name("open").open_array();
  for (const Gap& gap : gaps) {
    json.open_object().name("number").number(gap.number).name("kind").text(to_string(gap.kind));
    json.name("table").text(gap.table).name("cause").text(gap.cause);
    json.name("from").number(stored_microseconds(gap.from));
    json.name("until").number(stored_microseconds(gap.until));
    json.name("found").number(stored_microseconds(gap.found_at));
    json.name("rows").number(gap.rows).name("most").number(gap.rows_found);
    json.name("gone").boolean(gap.rows_may_be_gone).name("accepted").boolean(gap.is_accepted);
    if (gap.decision != Gap::Decision::none) json.name("decision").text(to_string(gap.decision));
    json.name("heals").boolean(!gap.is_only_reported).close_object();
  }
  return json.close_array().close_object().json();
}

StoredGaps StoredGaps::decode(std::string_view text) {
  if (text.empty()) return {};
  const JsonDom json = JsonDom::parse(text).value_or(JsonDom());
  StoredGaps stored{parse_number(json["last"].text()).value_or(0), {}};
  if (stored.last_number < 1 || stored.last_number > kGapNumberMax ||
      json["open"].kind() != JsonKind::array) {
    return unreadable_gaps();
  }
  for (const JsonDom& each : json["open"].elements()) {
    const std::optional<Gap> gap = take_stored_gap(each);
    if (!gap || gap->number < 1 || gap->number > stored.last_number) return unreadable_gaps();
    stored.gaps.push_back(*gap);
  }
  std::ranges::sort(stored.gaps, {}, &Gap::number);
  const bool repeats =
      std::ranges::adjacent_find(stored.gaps, {}, &Gap::number) != stored.gaps.end();
  return repeats ? unreadable_gaps() : stored;
}

}  // namespace outrider
