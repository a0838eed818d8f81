#include "core/checkpoint/position_record.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/timestamp_text.h"

namespace outrider {
namespace {

/// The members of one flat object; each may come once.
struct Members {
  std::optional<std::uint64_t> version;
  std::optional<std::string> database;
  std::optional<std::string> slot;
  std::optional<std::string> kind;
  std::optional<std::string> system_id;
  std::optional<std::uint64_t> timeline;
  std::optional<Lsn> lsn;
  std::optional<Lsn> partial_commit_lsn;
  std::optional<std::uint64_t> partial_rows;
  std::optional<std::uint64_t> partial_digest;
  std::optional<std::uint64_t> retried_letter;
  std::optional<Lsn> retried_commit_lsn;
  std::optional<std::uint64_t> retried_index;
  std::optional<Lsn> flushed_lsn;
  std::optional<std::string> written_at;
  std::optional<std::string> writer;
  std::optional<std::string> snapshot;
  std::optional<std::string> catalog;
};

bool take(const JsonDom& value, std::optional<std::string>& place) {
  if (value.kind() != JsonKind::string || place) return false;
  place = value.text();
  return true;
}

bool take(const JsonDom& value, std::optional<std::uint64_t>& place) {
  if (place) return false;
  place = value.as_uint64();
  return place.has_value();
}

bool take(const JsonDom& value, std::optional<Lsn>& place) {
  if (value.kind() != JsonKind::string || place) return false;
  place = Lsn::parse(value.text());
  return place.has_value();
}

bool take_member(std::string_view name, const JsonDom& value, Members& members) {
  if (name == "v") return take(value, members.version);
  if (name == "database") return take(value, members.database);
  if (name == "slot") return take(value, members.slot);
  if (name == "kind") return take(value, members.kind);
  if (name == "system_id") return take(value, members.system_id);
  if (name == "timeline") return take(value, members.timeline);
  if (name == "lsn") return take(value, members.lsn);
  if (name == "partial_commit_lsn") return take(value, members.partial_commit_lsn);
  if (name == "partial_rows") return take(value, members.partial_rows);
  if (name == "partial_digest") return take(value, members.partial_digest);
  if (name == "retried_letter") return take(value, members.retried_letter);
  if (name == "retried_commit_lsn") return take(value, members.retried_commit_lsn);
  if (name == "retried_index") return take(value, members.retried_index);
  if (name == "flushed_lsn") return take(value, members.flushed_lsn);
  if (name == "written_at") return take(value, members.written_at);
  if (name == "writer") return take(value, members.writer);
  if (name == "snapshot") return take(value, members.snapshot);
  if (name == "catalog") return take(value, members.catalog);
  return false;
}

/// False: not one JSON object. `strange` is the first member that is unknown, twice or of a wrong
/// type.
bool read_members(std::string_view text, Members& members, std::string& strange) {
  const std::optional<JsonDom> root = JsonDom::parse(text);
  if (!root || root->kind() != JsonKind::object) return false;
  for (const auto& [name, value] : root->members()) {
    if (!take_member(name, value, members) && strange.empty()) strange = name;
  }
  return true;
}

tl::unexpected<Error> unreadable(const SlotIdentity& whose, const std::string& why) {
  return fail(ErrorKind::configuration,
              "the stored position of slot \"" + whose.slot + "\" in database \"" + whose.database +
                  "\" cannot be read: " + why,
              "use the version of Outrider that wrote it, or set delivery.position_topic to a new "
              "topic");
}

tl::unexpected<Error> wrong_version(const SlotIdentity& whose, std::uint64_t version) {
  return unreadable(whose, std::string("a ") +
                               (version > kPositionVersion ? "newer" : "different") +
                               " Outrider wrote it (format " + std::to_string(version) +
                               ", this one reads format " + std::to_string(kPositionVersion) + ")");
}

std::string utc_text(WallTime time) {
  const std::time_t seconds =
      std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
  std::tm parts{};
  char text[32] = {};
  if (gmtime_r(&seconds, &parts) == nullptr ||
      std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &parts) == 0) {
    return "";
  }
  return text;
}

std::optional<WallTime> parse_utc(std::string text) {
  if (text.size() != sizeof("2023-11-14T22:13:20Z") - 1 || text.back() != 'Z') return std::nullopt;
  text.pop_back();
  std::replace(text.begin(), text.end(), 'T', ' ');
  return parse_timestamp(text);
}

/// In the order of HistoryMark::Kind.
constexpr std::array<std::string_view, 5> kMarkKinds = {"", "start", "commit", "before",
                                                        "split_before"};

/// The mark follows the writer's name, since released readers refuse a member they do not know.
std::string signature(const StoredPosition& position) {
  const HistoryMark& mark = position.point.history;
  std::string holder = position.writer;
  if (position.tenure > 0) holder += "." + std::to_string(position.tenure);
  if (position.receipts_from != Lsn::max()) holder += "@" + position.receipts_from.to_string();
  if (mark.kind == HistoryMark::Kind::none) return holder;
  return holder + ";" + std::string(kMarkKinds.at(static_cast<std::size_t>(mark.kind))) + ";" +
         mark.lsn.to_string() + ";" + std::to_string(mark.xid) + ";" +
         std::to_string(mark.time.time_since_epoch().count());
}

void read_holder(std::string_view text, StoredPosition& position) {
  if (const std::size_t at = text.find('@'); at != text.npos) {
    position.receipts_from = Lsn::parse(text.substr(at + 1)).value_or(Lsn::max());
    text = text.substr(0, at);
  }
  const std::size_t dot = text.rfind('.');
  const std::int64_t tenure = dot == text.npos ? 0 : parse_number(text.substr(dot + 1)).value_or(0);
  position.writer = tenure > 0 ? text.substr(0, dot) : text;
  position.tenure = static_cast<std::uint64_t>(std::max<std::int64_t>(tenure, 0));
}

/// Further fields are left to later versions.
bool read_signature(std::string_view text, StoredPosition& position) {
  const auto field = [&text] {
    const std::string_view first = text.substr(0, text.find(';'));
    text.remove_prefix(std::min(text.size(), first.size() + 1));
    return first;
  };
  read_holder(field(), position);
  if (text.empty()) return true;
  const auto* kind = std::find(kMarkKinds.begin() + 1, kMarkKinds.end(), field());
  const std::optional<Lsn> lsn = Lsn::parse(field());
  const auto xid = parse_number<std::uint32_t>(field());
  const auto time = parse_number(field());
  if (kind == kMarkKinds.end() || !lsn || *lsn == Lsn::max() || !xid || !time) return false;
  position.point.history = {static_cast<HistoryMark::Kind>(kind - kMarkKinds.begin()), *lsn, *xid,
                            WallTime(std::chrono::microseconds(*time))};
  return true;
}

}  // namespace

std::string encode_position_key(const SlotIdentity& identity, std::string_view source_name) {
  const std::string slot =
      source_name.empty() ? identity.slot : std::string(source_name) + "/" + identity.slot;
  JsonWriter json;
  json.open_object().name("v").number(std::int64_t{kPositionVersion});
  json.name("database").text(identity.database).name("slot").text(slot).close_object();
  return json.json();
}

SlotIdentity marker_identity(const SlotIdentity& identity) {
  return {identity.system_id, identity.database, identity.slot + "#" + identity.system_id, 0};
}

std::string encode_session_marker(std::string_view writer) {
  JsonWriter json;
  json.open_object().name("v").number(std::int64_t{kPositionVersion}).name("kind").text("session");
  return json.name("writer").text(writer).close_object().json();
}

SlotIdentity copy_identity(const SlotIdentity& identity, std::uint64_t tenure) {
  return {identity.system_id, identity.database,
          identity.slot + "#tenure-" + std::to_string(tenure), 0};
}

std::string encode_position(const StoredPosition& position, WallTime written_at) {
  JsonWriter json;
  json.open_object().name("v").number(std::int64_t{kPositionVersion});
  json.name("kind").text(position.exactly_once ? "position" : "witness");
  json.name("system_id").text(position.identity.system_id);
  json.name("timeline").number(std::uint64_t{position.identity.timeline});
  json.name("lsn").text(position.point.lsn.to_string());
  if (position.point.partial_rows > 0) {
    json.name("partial_commit_lsn").text(position.point.partial_commit_lsn.to_string());
    json.name("partial_rows").number(position.point.partial_rows);
    if (position.point.partial_digest != 0) {
      json.name("partial_digest").number(position.point.partial_digest);
    }
  }
  if (position.point.retried_letter > 0) {
    json.name("retried_letter").number(position.point.retried_letter);
    json.name("retried_commit_lsn").text(position.point.retried_row.commit_lsn.to_string());
    json.name("retried_index").number(position.point.retried_row.index);
  }
  if (!position.point.snapshot.empty()) {
    json.name("snapshot").text(position.point.snapshot);
  }
  if (!position.catalog.empty()) {
    json.name("catalog").text(position.catalog);
  }
  json.name("flushed_lsn").text(position.flushed.to_string());
  json.name("writer").text(signature(position));
  json.name("written_at").text(utc_text(written_at)).close_object();
  return json.json();
}

Result<PositionKeyIs> judge_position_key(std::string_view key, const SlotIdentity& identity,
                                         std::string* source_name) {
  if (key == encode_position_key(identity)) return PositionKeyIs::ours;
  Members members;
  std::string strange;
  if (!read_members(key, members, strange) || !members.version) return PositionKeyIs::foreign;
  // Compared as encoded, since a name that is not UTF-8 does not come back as it was.
  const auto encoded = [](const std::string& database) {
    return encode_position_key({"", database, "", 0});
  };
  if (members.slot && *members.slot != identity.slot) {
    if (!members.slot->ends_with("/" + identity.slot)) return PositionKeyIs::anothers;
    if (source_name != nullptr) {
      *source_name = members.slot->substr(0, members.slot->size() - identity.slot.size() - 1);
    }
  }
  if (members.database && encoded(*members.database) != encoded(identity.database)) {
    return PositionKeyIs::anothers;
  }
  if (*members.version != kPositionVersion) return wrong_version(identity, *members.version);
  if (!members.database || !members.slot || !strange.empty()) return PositionKeyIs::foreign;
  return PositionKeyIs::ours;
}

Result<StoredPosition> decode_position(std::string_view value, const SlotIdentity& whose) {
  Members members;
  std::string strange;
  if (!read_members(value, members, strange)) return unreadable(whose, "it is not a JSON object");
  if (!members.version) return unreadable(whose, "it has no version");
  if (*members.version != kPositionVersion) return wrong_version(whose, *members.version);
  if (!strange.empty()) return unreadable(whose, "its member \"" + strange + "\" is not known");
  if (!members.kind || (*members.kind != "witness" && *members.kind != "position")) {
    return unreadable(whose, "its kind is not known");
  }
  if (!members.system_id || !members.timeline || *members.timeline > UINT32_MAX || !members.lsn ||
      !members.flushed_lsn || members.retried_letter.value_or(0) > INT64_MAX) {
    return unreadable(whose, "it names no system, timeline or position");
  }
  if (members.partial_rows.has_value() != members.partial_commit_lsn.has_value()) {
    return unreadable(whose, "it names half of a split transaction's position");
  }
  StoredPosition position;
  position.written_at = parse_utc(members.written_at.value_or(""));
  position.catalog = members.catalog.value_or("");
  position.identity = {*members.system_id, whose.database, whose.slot,
                       static_cast<std::uint32_t>(*members.timeline)};
  position.point = {*members.lsn,
                    members.partial_commit_lsn.value_or(Lsn{}),
                    members.partial_rows.value_or(0),
                    static_cast<std::int64_t>(members.retried_letter.value_or(0)),
                    members.snapshot.value_or(""),
                    {members.retried_commit_lsn.value_or(Lsn{}), members.retried_index.value_or(0)},
                    members.partial_digest.value_or(0)};
  if (!read_signature(members.writer.value_or(""), position)) {
    return unreadable(whose, "the transaction behind its writer's name is malformed");
  }
  position.flushed = *members.flushed_lsn;
  position.exactly_once = *members.kind == "position";
  return position;
}

}  // namespace outrider
