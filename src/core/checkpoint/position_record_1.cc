#include "core/checkpoint/position_record_1.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "core/checkpoint/nested_json.h"
#include "core/checkpoint/position_record.h"

namespace outrider {
namespace {

/// Empty fields at the end of a list were left out.
std::vector<std::string_view> packed_fields(std::string_view text, char separator,
                                            std::size_t count) {
  std::vector<std::string_view> fields = split_at(text, separator);
  fields.resize(count);
  return fields;
}

/// identity;traces;recorded_since;bookmark;lsn;xid;-;gaps;time_ms;confirmed_ms;kind,note@-
std::string unpacked_catalog(std::string_view text) {
  const std::vector<std::string_view> field =
      packed_fields(text.substr(0, text.find('@')), ';', 11);
  JsonWriter json;
  json.open_object();
  if (!field[0].empty()) json.name("identity").text(field[0]);
  if (const auto xid = parse_number(field[5])) {
    json.name("check").open_object().name("lsn").text(field[4]).name("xid").number(*xid);
    json.name("time_ms").number(parse_number(field[8]).value_or(0));
    json.name("confirmed_ms").number(parse_number(field[9]).value_or(0));
    json.name("recorded_since").text(field[2]).name("bookmark").text(field[3]);
    json.name("traces").open_array();
    for (const std::string_view trace : split_at(field[1], ',')) json.text(trace);
    json.close_array().close_object();
  }
  write_nested(json, "gaps", field[7]);
  const std::vector<std::string_view> slot = packed_fields(field[10], ',', 2);
  if (!slot[0].empty()) json.name("slot_kind").text(slot[0]);
  if (!slot[1].empty()) json.name("slot_note").text(slot[1]);
  return json.close_object().json() == "{}" ? "" : json.json();
}

}  // namespace

// The writer is name[.tenure][@receipts_from][;kind;lsn;xid;microseconds].
std::optional<StoredPosition> convert_record_1(StoredPosition packed, std::uint64_t tenure) {
  const std::string writer = std::move(packed.writer);
  const std::vector<std::string_view> field = packed_fields(writer, ';', 5);
  const std::vector<std::string_view> holder = packed_fields(field[0], '@', 2);
  const std::vector<std::string_view> name = packed_fields(holder[0], '.', 2);
  packed.writer = name[0];
  packed.tenure = parse_number<std::uint64_t>(name[1]).value_or(tenure);
  packed.receipts_from = Lsn::parse(holder[1]).value_or(Lsn::max());
  packed.catalog = unpacked_catalog(packed.catalog);
  if (writer.size() <= field[0].size() + 1) return packed;
  const std::optional<HistoryMark> mark = history_mark_of(field[1], field[2], field[3], field[4]);
  if (!mark) return std::nullopt;
  packed.point.history = *mark;
  return packed;
}

}  // namespace outrider
