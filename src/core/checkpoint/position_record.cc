#include "core/checkpoint/position_record.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/timestamp_text.h"
#include "core/checkpoint/nested_json.h"
#include "core/checkpoint/position_record_1.h"
#include "core/checkpoint/recovery_progress.h"

namespace outrider {
namespace {

/// Of keys and session markers. A record under a second key would survive `forget-position`.
constexpr std::uint64_t kKeyVersion = 1;
constexpr std::uint64_t kPositionVersion = 2;

/// In the order of HistoryMark::Kind.
constexpr std::array<std::string_view, 5> kMarkKinds = {"", "start", "commit", "before",
                                                        "split_before"};

tl::unexpected<Error> unreadable(const SlotIdentity& whose, const std::string& why) {
  return fail(ErrorKind::configuration,
              "the stored position of slot \"" + whose.slot + "\" in database \"" + whose.database +
                  "\" cannot be read: " + why,
              "use the version of Outrider that wrote it, or set delivery.position_topic to a new "
              "topic");
}

tl::unexpected<Error> wrong_version(const SlotIdentity& whose, std::uint64_t version,
                                    std::uint64_t own) {
  return unreadable(whose, std::string("a ") + (version > own ? "newer" : "different") +
                               " Outrider wrote it (format " + std::to_string(version) +
                               ", this one reads format " + std::to_string(own) + ")");
}

/// Reads members that may be absent, and remembers the first that is of a wrong type.
class RecordMembers {
 public:
  explicit RecordMembers(JsonDom root) : root_(std::move(root)) {}

  std::string text(std::string_view name) {
    require(name, root_[name].kind() == JsonKind::string);
    return root_[name].text();
  }
  std::uint64_t number(std::string_view name, std::uint64_t max = UINT64_MAX) {
    const std::optional<std::uint64_t> value = root_[name].as_uint64();
    require(name, value && *value <= max);
    return value.value_or(0);
  }
  Lsn lsn(std::string_view name, Lsn absent = {}) {
    const std::optional<Lsn> value = Lsn::parse(root_[name].text());
    require(name, value.has_value());
    return value.value_or(absent);
  }
  void require(std::string_view name, bool is_good) {
    if (!is_good && root_.has(name) && malformed_.empty()) malformed_ = name;
  }

  const std::string& malformed() const { return malformed_; }

 private:
  JsonDom root_;
  std::string malformed_;
};

void write_recovery(JsonWriter& json, const RecoveryProgress& progress) {
  json.name("recovery").open_object().name("gap_from").text(progress.gap_from.to_string());
  json.name("delivered_until_us").number(progress.delivered_until.time_since_epoch().count());
  json.name("table").text(progress.table).name("receipts").open_array();
  for (const std::string_view receipt : split_at(progress.receipts, ',')) {
    if (!receipt.empty()) json.text(receipt);
  }
  json.close_array().close_object();
}

/// Returns the text for ResumePoint::snapshot; empty if the member is malformed.
std::string read_recovery(const JsonDom& json) {
  const std::optional<Lsn> from = Lsn::parse(json["gap_from"].text());
  const std::optional<std::int64_t> time = parse_number(json["delivered_until_us"].text());
  if (!from || !time) return {};
  RecoveryProgress progress{*from, WallTime(std::chrono::microseconds(*time))};
  progress.table = json["table"].text();
  for (const JsonDom& each : json["receipts"].elements()) progress.receipts += each.text() + ',';
  return RecoveryProgress::decode(progress.encode()) == progress ? progress.encode() : "";
}

/// Writes ascending numbers as pairs of the first and the last of each run.
void write_runs(JsonWriter& json, const std::vector<std::int64_t>& numbers) {
  json.open_array();
  for (std::size_t first = 0, last = 0; first < numbers.size(); first = ++last) {
    while (last + 1 < numbers.size() && numbers[last + 1] - 1 == numbers[last]) ++last;
    json.open_array().number(numbers[first]).number(numbers[last]).close_array();
  }
  json.close_array();
}

/// Returns no number if the member is malformed.
std::vector<std::int64_t> read_runs(const JsonDom& json) {
  std::vector<std::int64_t> numbers;
  for (const JsonDom& run : json.elements()) {
    const std::vector<JsonDom> ends = run.elements();
    if (ends.size() != 2) return {};
    const std::int64_t first = parse_number(ends[0].text()).value_or(0);
    const std::int64_t last = parse_number(ends[1].text()).value_or(0);
    const bool ascends = first > (numbers.empty() ? 0 : numbers.back()) && last >= first;
    if (!ascends || last - first >= kRetriedLettersMax - std::ssize(numbers)) return {};
    for (std::int64_t step = 0; step <= last - first; ++step) numbers.push_back(first + step);
  }
  return numbers;
}

void write_point(JsonWriter& json, const ResumePoint& point) {
  json.name("lsn").text(point.lsn.to_string());
  if (point.partial_rows > 0) {
    json.name("partial_commit_lsn").text(point.partial_commit_lsn.to_string());
    json.name("partial_rows").number(point.partial_rows);
    if (point.partial_digest != 0) json.name("partial_digest").number(point.partial_digest);
  }
  if (point.retried_letter > 0) {
    json.name("retried_letter").number(point.retried_letter);
    json.name("retried_commit_lsn").text(point.retried_row.commit_lsn.to_string());
    json.name("retried_index").number(point.retried_row.index);
    if (!point.retried_numbers.empty()) {
      write_runs(json.name("retried_numbers"), point.retried_numbers);
    }
  }
  if (const HistoryMark& mark = point.history; mark.kind != HistoryMark::Kind::none) {
    json.name("history").open_object();
    json.name("kind").text(kMarkKinds.at(static_cast<std::size_t>(mark.kind)));
    json.name("lsn").text(mark.lsn.to_string()).name("xid").number(std::uint64_t{mark.xid});
    json.name("time_us").number(mark.time.time_since_epoch().count()).close_object();
  }
  if (const std::optional<RecoveryProgress> progress = RecoveryProgress::decode(point.snapshot)) {
    write_recovery(json, *progress);
  } else {
    write_nested(json, "snapshot", point.snapshot);
  }
}

ResumePoint read_point(std::string_view record, const JsonDom& root, RecordMembers& members) {
  ResumePoint point{members.lsn("lsn"),
                    members.lsn("partial_commit_lsn"),
                    members.number("partial_rows"),
                    static_cast<std::int64_t>(members.number("retried_letter", INT64_MAX)),
                    read_nested(record, "snapshot"),
                    {members.lsn("retried_commit_lsn"), members.number("retried_index")},
                    members.number("partial_digest")};
  if (point.retried_letter > 0) point.retried_numbers = read_runs(root["retried_numbers"]);
  members.require("retried_numbers", !point.retried_numbers.empty());
  if (root.has("recovery")) point.snapshot = read_recovery(root["recovery"]);
  members.require("recovery", !point.snapshot.empty());
  const JsonDom history = root["history"];
  const std::optional<HistoryMark> mark =
      history_mark_of(history["kind"].text(), history["lsn"].text(), history["xid"].text(),
                      history["time_us"].text());
  members.require("history", mark.has_value());
  point.history = mark.value_or(HistoryMark());
  return point;
}

}  // namespace

std::optional<HistoryMark> history_mark_of(std::string_view kind, std::string_view lsn,
                                           std::string_view xid, std::string_view microseconds) {
  const auto* const named = std::find(kMarkKinds.begin() + 1, kMarkKinds.end(), kind);
  const std::optional<Lsn> at = Lsn::parse(lsn);
  const auto number = parse_number<std::uint32_t>(xid);
  const auto time = parse_number(microseconds);
  if (named == kMarkKinds.end() || !at || *at == Lsn::max() || !number || !time) return {};
  return HistoryMark{static_cast<HistoryMark::Kind>(named - kMarkKinds.begin()), *at, *number,
                     WallTime(std::chrono::microseconds(*time))};
}

std::string encode_position_key(const SlotIdentity& identity, std::string_view source_name) {
  const std::string slot =
      source_name.empty() ? identity.slot : std::string(source_name) + "/" + identity.slot;
  JsonWriter json;
  json.open_object().name("v").number(kKeyVersion);
  json.name("database").text(identity.database).name("slot").text(slot).close_object();
  return json.json();
}

SlotIdentity marker_identity(const SlotIdentity& identity) {
  return {identity.system_id, identity.database, identity.slot + "#" + identity.system_id, 0};
}

std::string encode_session_marker(std::string_view writer) {
  JsonWriter json;
  json.open_object().name("v").number(kKeyVersion).name("kind").text("session");
  return json.name("writer").text(writer).close_object().json();
}

SlotIdentity copy_identity(const SlotIdentity& identity, std::uint64_t tenure) {
  return {identity.system_id, identity.database,
          identity.slot + "#tenure-" + std::to_string(tenure), 0};
}

std::string encode_position(const StoredPosition& position, WallTime written_at) {
  JsonWriter json;
  json.open_object().name("v").number(kPositionVersion);
  json.name("kind").text(position.exactly_once ? "position" : "witness");
  json.name("system_id").text(position.identity.system_id);
  json.name("timeline").number(std::uint64_t{position.identity.timeline});
  json.name("hosts").open_array();
  for (const std::string& host : position.identity.hosts) json.text(host);
  json.close_array();
  write_point(json, position.point);
  if (position.flushed != position.point.lsn) {
    json.name("flushed_lsn").text(position.flushed.to_string());
  }
  if (position.receipts_from != Lsn::max()) {
    json.name("receipts_from").text(position.receipts_from.to_string());
  }
  write_nested(json, "catalog", position.catalog);
  json.name("writer").text(position.writer).name("tenure").number(position.tenure);
  const auto second = std::chrono::floor<std::chrono::seconds>(written_at).time_since_epoch();
  json.name("written_at").text(rfc3339_text(second.count() * 1'000).value_or(""));
  return json.close_object().json();
}

Result<PositionKeyIs> judge_position_key(std::string_view key, const SlotIdentity& identity,
                                         std::string* source_name) {
  if (key == encode_position_key(identity)) return PositionKeyIs::ours;
  const JsonDom root = JsonDom::parse(key).value_or(JsonDom());
  const std::optional<std::uint64_t> version = root["v"].as_uint64();
  if (!version) return PositionKeyIs::foreign;
  const bool has_slot = root["slot"].kind() == JsonKind::string;
  const bool has_database = root["database"].kind() == JsonKind::string;
  // Compared as encoded, since a name that is not UTF-8 does not come back as it was.
  const auto encoded = [](const std::string& database) {
    return encode_position_key({"", database, "", 0});
  };
  if (const std::string slot = root["slot"].text(); has_slot && slot != identity.slot) {
    if (!slot.ends_with("/" + identity.slot)) return PositionKeyIs::anothers;
    if (source_name != nullptr) {
      *source_name = slot.substr(0, slot.size() - identity.slot.size() - 1);
    }
  }
  if (has_database && encoded(root["database"].text()) != encoded(identity.database)) {
    return PositionKeyIs::anothers;
  }
  if (*version != kKeyVersion) return wrong_version(identity, *version, kKeyVersion);
  const bool is_whole = has_database && has_slot && root.members().size() == 3;
  return is_whole ? PositionKeyIs::ours : PositionKeyIs::foreign;
}

Result<StoredPosition> decode_position(std::string_view value, const SlotIdentity& whose,
                                       std::uint64_t tenure) {
  const JsonDom root = JsonDom::parse(value).value_or(JsonDom());
  if (root.kind() != JsonKind::object) return unreadable(whose, "it is not a JSON object");
  const std::optional<std::uint64_t> version = root["v"].as_uint64();
  if (!version) return unreadable(whose, "it has no version");
  if (*version != 1 && *version != kPositionVersion) {
    return wrong_version(whose, *version, kPositionVersion);
  }
  const std::string kind = root["kind"].text();
  if (kind != "witness" && kind != "position") return unreadable(whose, "its kind is not known");
  if (!root.has("system_id") || !root.has("timeline") || !root.has("lsn") ||
      (*version == 1 && !root.has("flushed_lsn"))) {
    return unreadable(whose, "it names no system, timeline or position");
  }
  if (root.has("partial_rows") != root.has("partial_commit_lsn")) {
    return unreadable(whose, "it names half of a split transaction's position");
  }
  RecordMembers members(root);
  StoredPosition position;
  position.identity = {members.text("system_id"), whose.database, whose.slot,
                       static_cast<std::uint32_t>(members.number("timeline", UINT32_MAX))};
  for (const JsonDom& host : root["hosts"].elements()) {
    position.identity.hosts.push_back(host.text());
  }
  position.point = read_point(value, root, members);
  position.flushed = members.lsn("flushed_lsn", position.point.lsn);
  position.exactly_once = kind == "position";
  position.receipts_from = members.lsn("receipts_from", Lsn::max());
  position.catalog = read_nested(value, "catalog");
  position.writer = members.text("writer");
  position.tenure = members.number("tenure");
  position.written_at =
      parse_timestamp(replace_all(replace_all(members.text("written_at"), "T", " "), "Z", ""));
  if (!members.malformed().empty()) {
    return unreadable(whose, "its member \"" + members.malformed() + "\" is malformed");
  }
  if (*version == kPositionVersion) return position;
  std::optional<StoredPosition> converted = convert_record_1(std::move(position), tenure);
  if (!converted) return unreadable(whose, "the transaction behind its writer's name is malformed");
  return std::move(*converted);
}

}  // namespace outrider
