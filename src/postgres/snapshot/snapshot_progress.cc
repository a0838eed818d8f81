#include "postgres/snapshot/snapshot_progress.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/json.h"
#include "base/utf8.h"

namespace outrider {
namespace {

// JSON holds UTF-8 only, and a key must come back to the byte: others go as ["hex"].
void write_values(JsonWriter& json, const SnapshotKey& key) {
  for (const std::string& value : key) {
    if (is_utf8(value)) {
      json.text(value);
    } else {
      json.open_array().text(to_hex(value)).close_array();
    }
  }
}

bool read_values(const JsonDom& array, SnapshotKey& key) {
  for (const JsonDom& element : array.elements()) {
    const std::vector<JsonDom> coded = element.elements();
    const JsonDom& value = coded.size() == 1 ? coded.front() : element;
    if (value.kind() != JsonKind::string) return false;
    key.push_back(coded.empty() ? value.text() : from_hex(value.text()));
  }
  return array.kind() == JsonKind::array;
}

bool read_tables(const JsonDom& array, std::vector<SnapshotTable>& tables) {
  for (const JsonDom& element : array.elements()) {
    SnapshotKey texts;
    if (!read_values(element, texts) || texts.empty()) return false;
    SnapshotTable& table = tables.emplace_back();
    table.name = std::move(texts.front());
    table.until.assign(std::make_move_iterator(texts.begin() + 1),
                       std::make_move_iterator(texts.end()));
  }
  return array.kind() == JsonKind::array;
}

/// One for each table, as they stand in `tables`.
bool read_marks(const JsonDom& array, std::vector<SnapshotTable>& tables) {
  std::size_t i = 0;
  for (const JsonDom& element : array.elements()) {
    SnapshotKey texts;
    if (i >= tables.size() || !read_values(element, texts) || texts.size() != 3) return false;
    tables[i++].mark = {std::move(texts[0]), std::move(texts[1]), std::move(texts[2])};
  }
  return array.kind() == JsonKind::array;
}

bool read_number(const JsonDom& value, std::uint64_t& number) {
  number = value.as_uint64().value_or(0);
  return value.as_uint64().has_value();
}

/// The three numbers of `later`, then the OIDs of the matches with which `tables` ends.
bool read_matches(const JsonDom& array, SnapshotProgress& progress) {
  constexpr std::size_t kFirstOid = 3;
  const std::vector<JsonDom> numbers = array.elements();
  if (numbers.size() < kFirstOid || numbers.size() - kFirstOid > progress.tables.size())
    return false;
  std::size_t table = progress.tables.size() - (numbers.size() - kFirstOid);
  for (std::size_t i = kFirstOid; i < numbers.size(); ++i, ++table) {
    std::uint64_t& oid = progress.tables[table].oid;
    if (!read_number(numbers[i], oid) || oid == 0) return false;
  }
  LaterMatches& later = progress.later;
  return read_number(numbers[0], later.after) && read_number(numbers[1], later.until) &&
         read_number(numbers[2], later.count);
}

bool read_sort_cursor(const JsonDom& array, SortCursor& cursor) {
  SnapshotKey texts;
  if (!read_values(array, texts) || texts.size() != 3) return false;
  cursor = {texts[0], texts[1], texts[2] == "key"};
  return cursor.ties_by_key || texts[2] == "commands";
}

bool read_member(std::string_view name, const JsonDom& value, SnapshotProgress& progress) {
  if (name == "tables") return read_tables(value, progress.tables);
  if (name == "marks") return read_marks(value, progress.tables);
  if (name == "matches") return read_matches(value, progress);
  if (name == "after") return read_values(value, progress.after);
  if (name == "sorted") return read_sort_cursor(value, progress.sorted.emplace());
  if (name == "slot" || name == "id") {
    if (value.kind() != JsonKind::string) return false;
    if (name == "id") {
      progress.id = value.text();
      return true;
    }
    const std::optional<Lsn> slot = Lsn::parse(value.text());
    progress.slot = slot.value_or(Lsn{});
    return slot.has_value();
  }
  if (name == "page") return read_number(value, progress.page);
  if (name == "row") return read_number(value, progress.row);
  if (name == "rows") return read_number(value, progress.rows);
  if (name == "total") return read_number(value, progress.total.emplace());
  std::uint64_t table = 0;
  if (name != "table" || !read_number(value, table)) return false;
  progress.table = table;
  return true;
}

}  // namespace

std::size_t SnapshotProgress::listed() const {
  const auto match = std::ranges::find_if(tables, [](const auto& each) { return each.oid != 0; });
  return static_cast<std::size_t>(match - tables.begin());
}

std::string encode_snapshot(const SnapshotProgress& progress) {
  JsonWriter json;
  json.open_object().name("slot").text(progress.slot.to_string());
  json.name("id").text(progress.id).name("page").number(progress.page);
  json.name("row").number(progress.row).name("rows").number(progress.rows);
  if (progress.total) {
    json.name("total").number(*progress.total);
  }
  json.name("table").number(std::uint64_t{progress.table}).name("after").open_array();
  write_values(json, progress.after);
  if (const std::optional<SortCursor>& sorted = progress.sorted) {
    json.close_array().name("sorted").open_array();
    write_values(json, {sorted->by, sorted->value, sorted->ties_by_key ? "key" : "commands"});
  }
  json.close_array().name("tables").open_array();
  for (const SnapshotTable& table : progress.tables) {
    json.open_array().text(table.name);
    write_values(json, table.until);
    json.close_array();
  }
  json.close_array().name("marks").open_array();
  for (const SnapshotTable& table : progress.tables) {
    json.open_array();
    write_values(json, {table.mark.newest, table.mark.files, table.mark.key});
    json.close_array();
  }
  if (const LaterMatches& later = progress.later; later.until != 0) {
    json.close_array().name("matches").open_array();
    json.number(later.after).number(later.until).number(later.count);
    for (const SnapshotTable& table : progress.tables) {
      if (table.oid != 0) json.number(table.oid);
    }
  }
  json.close_array().close_object();
  return json.json();
}

Result<SnapshotProgress> decode_snapshot(std::string_view text) {
  SnapshotProgress progress;
  const JsonDom root = JsonDom::parse(text).value_or(JsonDom());
  bool good = root.kind() == JsonKind::object;
  for (const auto& [name, value] : root.members()) {
    good = good && read_member(name, value, progress);
  }
  if (!good || progress.table > progress.tables.size()) {
    return fail(
        never_retried({ErrorKind::configuration,
                       "the stored progress of the snapshot cannot be read: " + std::string(text),
                       "use the version of Outrider that began the snapshot, or abandon the rest "
                       "of it with source.snapshot: never",
                       ""}));
  }
  return progress;
}

}  // namespace outrider
