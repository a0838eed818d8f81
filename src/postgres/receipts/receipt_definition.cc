#include "postgres/receipts/receipt_definition.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json.h"
#include "base/text.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// The earliest time that PostgreSQL can store.
constexpr Second kFirstDate = -210'866'803'200;

void write_text_list(JsonWriter& json, const char* name, const std::vector<std::string>& texts) {
  json.name(name).open_array();
  for (const std::string& text : texts) json.text(text);
  json.close_array();
}

std::vector<std::string> read_text_list(const JsonDom& array) {
  std::vector<std::string> texts;
  for (const JsonDom& element : array.elements()) texts.push_back(element.text());
  return texts;
}

}  // namespace

std::string ReceiptDefinition::encode() const {
  JsonWriter json;
  json.open_object();
  write_text_list(json, "key", key);
  json.name("time").text(time).name("time_type").text(time_type);
  if (!filter.empty()) {
    write_text_list(json, "include", filter.include);
    write_text_list(json, "exclude", filter.exclude);
    json.name("type_column").text(type_place.column);
    write_text_list(json, "type_members", type_place.members);
  }
  return json.close_object().json();
}

std::optional<ReceiptDefinition> ReceiptDefinition::decode(std::string_view text) {
  const std::optional<JsonDom> parsed = JsonDom::parse(text);
  if (!parsed || (*parsed)["time"].text().empty()) return std::nullopt;
  const JsonDom& json = *parsed;
  return ReceiptDefinition{read_text_list(json["key"]),
                           json["time"].text(),
                           json["time_type"].text(),
                           {read_text_list(json["include"]), read_text_list(json["exclude"])},
                           {json["type_column"].text(), read_text_list(json["type_members"])}};
}

std::string ReceiptDefinition::time_sql() const {
  return (row.empty() ? row : row + '.') + quote_always(time);
}

std::string ReceiptDefinition::second_sql() const { return receipt_second_sql(time_sql()); }

// Unlike a cast, concat() gives the text that the stream has, also for char(n) and boolean.
std::string ReceiptDefinition::hash_sql() const {
  const std::string parts =
      join(key, fmt::format(", pg_catalog.chr({}), ", static_cast<int>(kKeySeparator)),
           [this](const std::string& column) { return row + '.' + quote_always(column); });
  return receipt_hash_sql(key.empty() ? "''" : "pg_catalog.concat(" + parts + ")", time_sql());
}

std::string ReceiptDefinition::selected_sql() const {
  return filter.empty() ? "true" : filter_sql(filter, type_place, row + '.');
}

std::string ReceiptDefinition::between_sql(Second from, Second until) const {
  const std::string end =
      until >= kEndOfTime ? "'infinity'"
                          : fmt::format("pg_catalog.to_timestamp({})", std::max(until, kFirstDate));
  if (from > kUndated) {
    return fmt::format("({0} >= pg_catalog.to_timestamp({1}) AND {0} < {2})", time_sql(),
                       std::max(from, kFirstDate), end);
  }
  if (until >= kEndOfTime) return "true";
  return fmt::format("({0} < {1} OR {0} IS NULL OR {0} = 'infinity')", time_sql(), end);
}

std::string receipt_hash_sql(std::string_view key, std::string_view time) {
  return fmt::format(
      R"(pg_catalog.hashtextextended(
  {key} COLLATE "C",
  CASE
    WHEN pg_catalog.isfinite({time})
      THEN least(pg_catalog.date_part('epoch', {time}) * 1000000, 9e18)::bigint
    ELSE 0
  END))",
      fmt::arg("key", key), fmt::arg("time", time));
}

std::string receipt_second_sql(std::string_view time) {
  return fmt::format(
      R"(CASE
  WHEN pg_catalog.isfinite({time})
    THEN pg_catalog.floor(pg_catalog.date_part('epoch', {time}))::bigint
  ELSE {undated}
END)",
      fmt::arg("time", time), fmt::arg("undated", kUndated));
}

std::string TableReceipts::own_sql(std::string_view alias) const {
  return fmt::format("{0}.slot = {1} AND {0}.outbox = {2}", alias, quote_literal(slot),
                     quote_literal(outbox));
}

std::string TableReceipts::written_at_sql(std::string_view kinds) const {
  return fmt::format(
      R"((SELECT r.written_at
 FROM outrider.receipts r
 WHERE {own} AND r.second = {second} AND r.kind IN {kinds} AND (SELECT {hash}) = ANY (r.hashes)
 ORDER BY r.written_at
 LIMIT 1))",
      fmt::arg("own", own_sql("r")), fmt::arg("second", definition.second_sql()),
      fmt::arg("kinds", kinds), fmt::arg("hash", definition.hash_sql()));
}

std::string TableReceipts::hashes_sql(std::string_view kinds, std::string_view seconds) const {
  return fmt::format(
      R"(SELECT pg_catalog.unnest(r.hashes) AS hash
FROM outrider.receipts r
WHERE {own} AND r.kind IN {kinds} AND {seconds})",
      fmt::arg("own", own_sql("r")), fmt::arg("kinds", kinds), fmt::arg("seconds", seconds));
}

std::string TableReceipts::predates_sql() const {
  if (first_second <= kUndated) return "false";
  return fmt::format("({} < {})", definition.second_sql(), first_second);
}

std::string TableReceipts::unsent_sql() const {
  return fmt::format("({} AND NOT {} AND {} IS NULL)", definition.selected_sql(), predates_sql(),
                     written_at_sql(kAllKinds));
}

// A time in the far future can be rounded up to the next second, so that one's receipts count too.
std::string TableReceipts::unsent_rows_sql(Second from, Second until) const {
  return fmt::format(
      R"(SELECT {second} AS second, u.hash
FROM (
  SELECT {time} AS at, {hash} AS hash
  FROM {table} o
  WHERE {between} AND {selected} AND NOT {predates}
  OFFSET 0) u
WHERE NOT EXISTS (SELECT FROM ({receipted}) h WHERE h.hash = u.hash))",
      fmt::arg("second", receipt_second_sql("u.at")), fmt::arg("time", definition.time_sql()),
      fmt::arg("hash", definition.hash_sql()), fmt::arg("table", outbox),
      fmt::arg("between", definition.between_sql(from, until)),
      fmt::arg("selected", definition.selected_sql()), fmt::arg("predates", predates_sql()),
      fmt::arg("receipted",
               hashes_sql(kAllKinds, fmt::format("r.second BETWEEN {} AND {}", from, until))));
}

// The running sum is read from the index, and stops at the first receipt that reaches the limit.
std::string TableReceipts::slice_end_sql(Second from, Second until) const {
  return fmt::format(
      R"(coalesce(
  (SELECT second + 1
   FROM (
     SELECT r.second,
       pg_catalog.sum(pg_catalog.cardinality(r.hashes))
         OVER (ORDER BY r.second ROWS UNBOUNDED PRECEDING) AS sum
     FROM outrider.receipts r
     WHERE {own} AND r.second >= {from} AND r.second < {until}) s
   WHERE sum >= {hashes}
   LIMIT 1),
  {until}))",
      fmt::arg("own", own_sql("r")), fmt::arg("from", from), fmt::arg("until", until),
      fmt::arg("hashes", kSliceHashes));
}

std::string TableReceipts::insert_sql(char kind, std::string_view rows) const {
  return fmt::format(
      R"(INSERT INTO outrider.receipts (slot, outbox, kind, second, hashes)
SELECT {slot}, {outbox}, '{kind}', n.second, pg_catalog.array_agg(n.hash)
FROM ({rows}) n
GROUP BY n.second)",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("outbox", quote_literal(outbox)),
      fmt::arg("kind", kind), fmt::arg("rows", rows));
}

}  // namespace outrider
