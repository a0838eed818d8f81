#include "postgres/snapshot_progress.h"

#include <charconv>
#include <utility>

#include "outrider/base/hex.h"
#include "outrider/base/json_reader.h"
#include "outrider/base/json_writer.h"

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

/// The rest of an array, up to its bracket.
bool read_values(JsonReader& reader, bool& first, SnapshotKey& key) {
  JsonValue value;
  while (reader.next_element(first)) {
    const bool coded = reader.at_bracket('[');
    bool inner = true;
    if (coded && (!reader.open('[') || !reader.next_element(inner))) return false;
    if (!reader.value(value) || value.kind != JsonValue::Kind::string) return false;
    key.push_back(coded ? from_hex(value.text) : std::string(value.text));
    if (coded && reader.next_element(inner)) return false;
  }
  return reader.ok();
}

bool read_tables(JsonReader& reader, std::vector<SnapshotTable>& tables) {
  bool first = true;
  if (!reader.open('[')) return false;
  while (reader.next_element(first)) {
    SnapshotKey texts;
    bool inner = true;
    if (!reader.open('[') || !read_values(reader, inner, texts) || texts.empty()) return false;
    SnapshotTable& table = tables.emplace_back();
    table.name = std::move(texts.front());
    table.until.assign(std::make_move_iterator(texts.begin() + 1),
                       std::make_move_iterator(texts.end()));
  }
  return reader.ok();
}

/// One for each table, as they stand in `tables`.
bool read_marks(JsonReader& reader, std::vector<SnapshotTable>& tables) {
  bool first = true;
  if (!reader.open('[')) return false;
  for (std::size_t i = 0; reader.next_element(first); ++i) {
    SnapshotKey texts;
    bool inner = true;
    if (i >= tables.size() || !reader.open('[') || !read_values(reader, inner, texts)) return false;
    if (texts.size() != 3) return false;
    tables[i].mark = {std::move(texts[0]), std::move(texts[1]), std::move(texts[2])};
  }
  return reader.ok();
}

bool read_number(const JsonValue& value, std::uint64_t& number) {
  const char* end = value.text.data() + value.text.size();
  const auto [parsed, failed] = std::from_chars(value.text.data(), end, number);
  return value.kind == JsonValue::Kind::number && failed == std::errc{} && parsed == end;
}

bool read_member(std::string_view name, JsonReader& reader, SnapshotProgress& progress) {
  if (name == "tables") return read_tables(reader, progress.tables);
  if (name == "marks") return read_marks(reader, progress.tables);
  if (name == "after") {
    bool first = true;
    return reader.open('[') && read_values(reader, first, progress.after);
  }
  JsonValue value;
  if (!reader.value(value)) return false;
  if (name == "slot" || name == "id") {
    if (value.kind != JsonValue::Kind::string) return false;
    if (name == "id") {
      progress.id = value.text;
      return true;
    }
    const std::optional<Lsn> slot = Lsn::parse(value.text);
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
  json.close_array().close_object();
  return json.json();
}

Result<SnapshotProgress> decode_snapshot(std::string_view text) {
  SnapshotProgress progress;
  std::vector<char> bytes(text.begin(), text.end());
  JsonReader reader(bytes);
  bool good = reader.open('{');
  bool first = true;
  std::string_view name;
  while (good && reader.next_member(first, name)) {
    good = read_member(std::string(name), reader, progress);
  }
  if (!good || !reader.ok() || !reader.finish() || progress.table > progress.tables.size()) {
    return fail(ErrorKind::configuration,
                "the stored progress of the snapshot cannot be read: " + std::string(text),
                "use the version of Outrider that began the snapshot, or give the rest of it up "
                "with source.snapshot: never");
  }
  return progress;
}

}  // namespace outrider
