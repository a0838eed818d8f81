#include "postgres/receipts/verified_point.h"

#include <fmt/format.h>

#include "base/json.h"
#include "base/parse_number.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr std::int64_t kPointFormat = 1;

std::int64_t point_number(const JsonDom& value) { return parse_number(value.text()).value_or(0); }

}  // namespace

std::string VerifiedPoint::encode() const {
  JsonWriter json;
  json.open_object().name("format").number(kPointFormat);
  json.name("catalog").number(catalog).name("xid").number(xid);
  json.name("receipts_until_us").number(receipts_until_us);
  json.name("key_types").text(key_types).name("activity").text(activity);
  json.name("converted_at").number(converted_at);
  json.name("is_new").boolean(is_new).name("storage").open_array();
  for (const RowStorage& each : storage) {
    json.open_array().number(each.oid).number(each.file).text(each.name).close_array();
  }
  json.close_array().name("gone").open_array();
  for (const auto& [second, rows] : gone) {
    json.open_array().number(second).number(rows.count).boolean(rows.left_at_once).close_array();
  }
  json.close_array().name("key_files").open_array();
  for (const std::int64_t file : key_files) json.number(file);
  json.close_array().name("gone_were_old").boolean(gone_were_old);
  json.name("rows_have_stayed").boolean(rows_have_stayed).name("left_at_once").number(left_at_once);
  json.name("reset_us").number(deletes.reset_us).name("deleted").number(deletes.deleted);
  json.name("explained").number(deletes.explained).name("front").number(deletes.front);
  json.name("front_moved_at").number(deletes.front_moved_at);
  json.name("recheck_from").number(recheck.from).name("recheck_until").number(recheck.until);
  return json.close_object().json();
}

std::optional<VerifiedPoint> VerifiedPoint::decode(std::string_view text) {
  const JsonDom json = JsonDom::parse(text).value_or(JsonDom());
  if (point_number(json["format"]) != kPointFormat) return std::nullopt;
  VerifiedPoint point;
  point.catalog = point_number(json["catalog"]);
  point.xid = point_number(json["xid"]);
  point.receipts_until_us = point_number(json["receipts_until_us"]);
  point.key_types = json["key_types"].text();
  point.activity = json["activity"].text();
  point.converted_at = point_number(json["converted_at"]);
  point.is_new = json["is_new"].is_true();
  for (const JsonDom& each : json["storage"].elements()) {
    const std::vector<JsonDom> facts = each.elements();
    if (facts.size() != 3) return std::nullopt;
    point.storage.push_back({point_number(facts[0]), point_number(facts[1]), facts[2].text()});
  }
  for (const JsonDom& each : json["gone"].elements()) {
    const std::vector<JsonDom> facts = each.elements();
    if (facts.size() != 3) return std::nullopt;
    point.gone[point_number(facts[0])] = {point_number(facts[1]), facts[2].is_true()};
  }
  for (const JsonDom& each : json["key_files"].elements()) {
    point.key_files.push_back(point_number(each));
  }
  point.gone_were_old = json["gone_were_old"].is_true();
  point.rows_have_stayed = json["rows_have_stayed"].is_true();
  point.left_at_once = point_number(json["left_at_once"]);
  point.deletes = {point_number(json["reset_us"]), point_number(json["deleted"]),
                   point_number(json["explained"]), point_number(json["front"]),
                   point_number(json["front_moved_at"])};
  point.recheck = {point_number(json["recheck_from"]), point_number(json["recheck_until"])};
  return point;
}

// pg_get_expr() locks the table that it is given, and the bounds of a partition need none.
std::string present_point_sql(std::string_view oid, std::string_view time) {
  return fmt::format(
      R"(pg_catalog.jsonb_build_object('format', {format},
  'catalog', 'outrider.receipt_tables'::pg_catalog.regclass::pg_catalog.oid::bigint,
  'xid', pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot()),
  'reset_us', {reset}, 'deleted', {deleted},
  'key_files', ARRAY(SELECT relfilenode::bigint FROM pg_catalog.pg_class
    WHERE oid = ANY ({keys}) AND relfilenode <> oid ORDER BY 1),
  'storage', (WITH RECURSIVE tree(relid) AS (
      SELECT {oid}::pg_catalog.oid
      UNION SELECT pg_catalog.unnest(ARRAY(
        SELECT inhrelid FROM pg_catalog.pg_inherits WHERE inhparent = relid AND (
          SELECT pg_catalog.date_part('epoch', pg_catalog.now()) - {trail}
              - CASE WHEN atttypid = {zoneless} THEN {zone} ELSE 0 END
            > (SELECT pg_catalog.date_part('epoch', pg_catalog.substring(
                pg_catalog.pg_get_expr(relpartbound, 0), 'TO [(]''([^'']+)')::timestamptz)
               FROM pg_catalog.pg_class WHERE oid = inhrelid)
          FROM pg_catalog.pg_attribute WHERE attrelid = relid AND attname = {time}
            AND attnum = (SELECT partattrs[0] FROM pg_catalog.pg_partitioned_table
                          WHERE partrelid = relid AND partstrat = 'r')) IS NOT TRUE))
      FROM tree)
    SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_array(oid::bigint, relfilenode::bigint,
      oid::pg_catalog.regclass::text) ORDER BY oid)
    FROM pg_catalog.pg_class WHERE relkind = 'r' AND oid = ANY (ARRAY(SELECT relid FROM tree)))))",
      fmt::arg("format", kPointFormat), fmt::arg("oid", oid), fmt::arg("time", time),
      fmt::arg("reset", kCountResetSql), fmt::arg("deleted", deleted_count_sql(oid)),
      fmt::arg("keys", key_indexes_sql(oid)), fmt::arg("trail", kFloorTrail),
      fmt::arg("zone", kZoneBehindMax), fmt::arg("zoneless", static_cast<unsigned>(kTimestampOid)));
}

std::string key_indexes_sql(std::string_view oid) {
  return fmt::format(
      "ARRAY(SELECT indexrelid FROM pg_catalog.pg_index WHERE indisprimary AND indrelid = ANY "
      "({}))",
      table_tree_sql(oid));
}

std::string deleted_count_sql(std::string_view oid) {
  return fmt::format(
      "(SELECT pg_catalog.sum(pg_catalog.pg_stat_get_tuples_deleted(member))::bigint "
      "FROM pg_catalog.unnest({}) member)",
      table_tree_sql(oid));
}

// A recheck that is still pending keeps its beginning.
std::string order_recheck_sql(const std::string& slot, const std::vector<std::string>& tables,
                              WallTime gap_from) {
  return fmt::format(
      R"(UPDATE outrider.receipt_tables
SET definition = definition::jsonb || pg_catalog.jsonb_build_object(
  'recheck_from', coalesce(nullif((definition::jsonb ->> 'recheck_from')::bigint, 0), {from}),
  'recheck_until', {now})
WHERE slot = {slot} AND outbox = ANY ({tables}::text[]))",
      fmt::arg("from", second_of(gap_from)),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("slot", quote_literal(slot + kPointSuffix)),
      fmt::arg("tables", array_literal(tables)));
}

}  // namespace outrider
