#include "postgres/catalog/table_look.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_set>

#include "outrider/base/parse_number.h"
#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

// pg_relation_size() may wait for a migration that the snapshot does not see. A file that was
// dropped or replaced meanwhile is therefore not taken for an empty one.
constexpr char kTableFacts[] = R"(
SELECT n.nspname, c.relname, m.*, ({wal_end}) AS lsn, {rows} AS rows,
  pg_snapshot_xmin(pg_current_snapshot()) AS oldest_xid,
  NOT pg_is_in_recovery() AND current_setting('track_counts')::boolean AS counts,
  has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
    AND NOT row_security_active(c.oid) AS may_read,
  NOT '{{{had}}}'::oid[] <@ {tree} AS has_lost_member,
  (SELECT sum(pg_relation_size(x)) FROM unnest({tree}) x) AS bytes,
  (SELECT json_agg(json_build_array(attname, atttypid) ORDER BY attnum) FROM pg_attribute
   WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
  EXISTS (SELECT FROM pg_locks GROUP BY virtualtransaction
    HAVING bool_or(relation = ANY ({members}) AND mode = 'RowExclusiveLock' AND granted)
       AND bool_or(granted AND age(transactionid) > age('{until}'::xid))) AS has_open_writer
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, LATERAL (
  SELECT count(*) FILTER (WHERE CASE WHEN pg_relation_size(oid) = 0
      THEN coalesce(pg_relation_filenode(oid), 0) <> relfilenode ELSE true END) AS files_with_pages,
    bool_and(relfilenode IN (0, oid) AND
      pg_stat_get_vacuum_count(oid) + pg_stat_get_autovacuum_count(oid) = 0) AS is_untouched,
    bool_or(relfilenode NOT IN (0, oid) AND {in_span}) AS is_rewritten,
    sum(pg_stat_get_tuples_inserted(oid)) AS inserted, sum(pg_stat_get_tuples_updated(oid)) updated,
    sum(pg_stat_get_tuples_deleted(oid)) AS deleted
  FROM pg_class WHERE oid = ANY ({members})) m
WHERE c.oid = {oid})";

// An id that is long or has a line break is left out, and its row then proves nothing.
constexpr char kTableRows[] = R"((
SELECT coalesce(string_agg(concat(xmin, ' ', is_first, ' ', CASE
    WHEN octet_length(id) <= 128 AND strpos(id, chr(10)) = 0 THEN id END), chr(10)), '')
FROM (SELECT xmin, ctid = '(0,1)' AS is_first, concat({id}) AS id FROM {name}
      WHERE tableoid = ANY ({members}) AND {wanted} LIMIT {limit}) r
HAVING {literal}::regclass::oid = {oid}))";

using Evidence = CatalogFinding::Evidence;

/// The rows of a look, by what explains them.
struct RowTally {
  std::int64_t delivered = 0;  ///< Whether they are still there or not.
  /// Their serial ids were delivered with another xid: from a savepoint, before an UPDATE or a
  /// rewrite, or for other rows before the sequence was reset. Only the counter tells which.
  std::int64_t alike = 0;
  std::int64_t copies = 0;  ///< Were delivered from the table that had this name before.
  std::int64_t missing = 0;
  std::int64_t suspect = 0;  ///< Missing, unless the counters come to show an UPDATE.
  std::int64_t unclear = 0;
  std::int64_t first_rows = 0;
  /// Rows were delivered in the span, and they are all still in the table.
  bool keeps_rows = false;
  /// No row was delivered before the span.
  bool is_new = true;

  std::int64_t unexplained() const { return missing + suspect + unclear; }
};

// A table that is created in a savepoint has a later xid than the transaction of its first rows.
bool is_from_predecessor(const TableDoubt& doubt, std::uint32_t xid) {
  return doubt.created_xid != 0 && xid_precedes(xid, doubt.created_xid) &&
         (doubt.may_be_successor || xid_precedes(xid, doubt.span.from_xid));
}

bool has_forgotten(const TableDoubt& doubt, const DeliveredRows& delivered) {
  return delivered.forgotten > 0 &&
         (doubt.finding.older_rows ||
          !xid_precedes(delivered.newest_forgotten, doubt.span.from_xid));
}

RowTally count_delivered(const TableDoubt& doubt, const TableLook& look,
                         const DeliveredRows& delivered) {
  RowTally tally;
  std::unordered_set<std::uint64_t> present;
  if (look.rows) {
    for (const TableLook::Row& row : *look.rows) present.insert(row.digest);
  }
  if (!is_from_predecessor(doubt, delivered.newest_forgotten)) {
    tally.delivered = delivered.forgotten;
  }
  std::int64_t kept = 0;
  std::int64_t gone = 0;
  for (const auto& [digest, xid] : delivered.own) {
    if (is_from_predecessor(doubt, xid)) continue;
    ++tally.delivered;
    if (xid_precedes(xid, doubt.span.from_xid)) {
      tally.is_new = false;
    } else if (present.contains(digest)) {
      ++kept;
    } else if (xid_precedes(xid, look.oldest_xid)) {
      ++gone;
    }
  }
  tally.keeps_rows = kept > 0 && gone == 0;
  return tally;
}

/// Sorts the rows that the stream lacks into missing, suspect and unclear ones.
void weigh_lacking(const TableDoubt& doubt, const TableLook& look, const DeliveredRows& delivered,
                   const std::vector<TableLook::Row>& lacking, RowTally& tally) {
  const CatalogFinding& finding = doubt.finding;
  // A table that has none of its predecessor's recent rows is taken to have none of the older.
  const bool had_predecessor_rows = std::ranges::any_of(
      delivered.own, [&](const auto& row) { return is_from_predecessor(doubt, row.second); });
  const bool may_be_copy = tally.copies > 0 || (doubt.may_hold_copies && !had_predecessor_rows);
  const bool blind = doubt.is_filtered || has_forgotten(doubt, delivered);
  const bool renewed = look.is_rewritten || !look.counters || look.counters->updated > 0;
  const bool sent_all =
      doubt.is_ours_alone && delivered.forgotten == 0 && (tally.is_new || !finding.older_rows);
  const bool proven = finding.evidence == Evidence::window;
  const bool is_listed = doubt.is_listed && finding.members.empty();
  // Of a table that is written all the time, the process before has surely sent rows from the span.
  const bool was_hidden_earlier = is_listed && (doubt.is_recorded || tally.delivered == 0);
  for (const TableLook::Row& row : lacking) {
    const bool is_ours = !xid_precedes(row.xmin, doubt.ours_since_xid);
    if (blind || may_be_copy || row.digest == 0) {
      ++tally.unclear;
    } else if (sent_all || (proven && (is_ours ? is_listed || !renewed : was_hidden_earlier))) {
      ++tally.missing;
    } else if (is_ours && !renewed) {
      ++tally.suspect;
    } else if (finding.evidence != Evidence::faint || row.is_first ||
               row.xmin == doubt.created_xid) {
      ++tally.unclear;
    }
  }
}

RowTally count_rows(const TableDoubt& doubt, const TableLook& look,
                    const DeliveredRows& delivered) {
  RowTally tally = count_delivered(doubt, look, delivered);
  if (!look.rows) return tally;
  std::vector<TableLook::Row> lacking;
  DeliveredRows::Rows unclaimed = delivered.own;
  for (const TableLook::Row& row : *look.rows) {
    const auto first = delivered.own.lower_bound({row.digest, 0});
    const auto end = delivered.own.upper_bound({row.digest, UINT32_MAX});
    const bool is_known = row.digest != 0 && first != end;
    const auto is_own = [&](const auto& each) { return !is_from_predecessor(doubt, each.second); };
    if (is_known && std::none_of(first, end, is_own)) {
      ++(row.is_serial ? tally.unclear : tally.copies);
    } else if (is_known && (unclaimed.erase({row.digest, row.xmin}) > 0 || !row.is_serial)) {
      tally.first_rows += row.is_first ? 1 : 0;
    } else if (is_known) {
      ++tally.alike;
    } else if (delivered.strays.contains({row.digest, row.xmin})) {
      ++tally.delivered;
    } else {
      lacking.push_back(row);
    }
  }
  weigh_lacking(doubt, look, delivered, lacking, tally);
  return tally;
}

std::string why_unknown(const TableDoubt& doubt, const TableLook& look, const RowTally& tally) {
  if (!look.may_read) return "the relay's role may not read the table";
  if (!look.rows || look.rows->size() >= TableLook::kRowsMax) return "it is too large to compare";
  if (tally.unexplained() == 0 && tally.alike > 0) return "its ids may have been given out twice";
  if (tally.unexplained() == 0) return "rows may have been deleted before they could be compared";
  return fmt::format("this process has not sent {} of its rows, but they may be {}",
                     tally.unexplained(),
                     doubt.is_filtered ? "filtered out" : "older, updated or copied");
}

}  // namespace

std::string table_look_sql(const TableDoubt& doubt, const TableLook* facts,
                           const std::optional<std::size_t>& id_column) {
  using fmt::arg;
  const std::vector<std::string>& attached = doubt.finding.members;
  const std::string tree = table_tree_sql(doubt.oid);
  const std::string members =
      attached.empty() ? tree
                       : join(attached, " || ", [](auto& oid) { return table_tree_sql(oid); });
  const std::string in_span =
      fmt::format("age(xmin) BETWEEN 0 AND age('{}'::xid)", doubt.span.from_xid);
  std::string rows = "NULL";
  if (facts != nullptr) {
    const std::string name = quote_table_name(facts->name);
    rows = fmt::format(kTableRows, arg("name", name), arg("literal", quote_literal(name)),
                       arg("id", id_column ? quote_always(facts->columns[*id_column].name) : "''"),
                       arg("members", members), arg("limit", TableLook::kRowsMax),
                       arg("wanted", doubt.finding.older_rows ? "true" : in_span),
                       arg("oid", doubt.oid));
  }
  return fmt::format(kTableFacts, arg("wal_end", kLastRecordEndSql), arg("rows", rows),
                     arg("tree", tree), arg("members", members), arg("in_span", in_span),
                     arg("had", join(doubt.members, ",")), arg("until", doubt.span.until_xid),
                     arg("oid", doubt.oid));
}

std::optional<TableLook> take_table_look(const QueryResult& rows) {
  if (rows.rows.empty()) return std::nullopt;
  const auto flag = [&](std::string_view name) { return rows.text(0, name) == "t"; };
  const auto count = [&](std::string_view name) { return rows.number(0, name).value_or(0); };
  TableLook look;
  look.name = {rows.text(0, "nspname"), rows.text(0, "relname")};
  look.columns = parse_columns(rows.text(0, "columns"));
  look.lsn = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn());
  look.oldest_xid = static_cast<std::uint32_t>(count("oldest_xid"));
  look.has_open_writer = flag("has_open_writer");
  look.has_lost_member = flag("has_lost_member");
  look.may_read = flag("may_read");
  look.bytes = count("bytes");
  look.files_with_pages = count("files_with_pages");
  look.is_untouched = flag("is_untouched");
  look.is_rewritten = flag("is_rewritten");
  if (flag("counts")) look.counters = {count("inserted"), count("updated"), count("deleted")};
  const std::optional<std::string>& lines = rows.value(0, "rows");
  if (!lines) return look;
  look.rows.emplace();
  for (const std::string_view line : split_at(*lines, '\n')) {
    const std::size_t end = line.find(' ');
    if (end == std::string_view::npos || line.size() < end + 3) continue;
    const std::string_view id = line.substr(end + 3);
    look.rows->push_back({row_digest(id),
                          parse_number<std::uint32_t>(line.substr(0, end)).value_or(0),
                          line[end + 1] == 't', parse_number(id).has_value()});
  }
  return look;
}

LookResult judge_table(const TableDoubt& doubt, const TableLook& look,
                       const DeliveredRows& delivered, const std::optional<LookResult>& earlier) {
  const CatalogFinding& finding = doubt.finding;
  const RowTally tally = count_rows(doubt, look, delivered);
  if (const std::int64_t missing = tally.missing + (earlier ? tally.suspect : 0); missing > 0) {
    return {TableVerdict::missing, fmt::format("the stream lacks {} of its rows", missing)};
  }
  if (look.has_lost_member && tally.suspect == 0) {
    return {TableVerdict::unknown, "a partition or child may have left it with such rows"};
  }
  const bool all_explained =
      look.rows && look.rows->size() < TableLook::kRowsMax && tally.unexplained() == 0;
  const bool surplus_is_rollbacks =
      look.counters && look.counters->deleted == 0 && tally.alike == 0;
  // The counters of an attached table cannot be compared with what came from the whole outbox.
  const std::int64_t known = finding.members.empty() ? tally.delivered + tally.copies : 0;
  const bool surplus = look.counters && look.counters->inserted > known;
  // The first row ever written to each file was delivered, so none was written before it joined.
  if (all_explained && tally.alike == 0 && finding.older_rows &&
      (tally.is_new || !finding.members.empty()) && look.is_untouched &&
      tally.first_rows >= look.files_with_pages && (!surplus || surplus_is_rollbacks)) {
    return {TableVerdict::whole};
  }
  const bool presumed_whole = finding.evidence == Evidence::faint && tally.unexplained() == 0;
  if (presumed_whole && look.rows && !(doubt.is_ours_alone && look.counters)) {
    return {TableVerdict::whole};
  }
  const bool counts_may_agree = look.counters && !surplus;
  const bool holds_all = all_explained && (counts_may_agree || surplus_is_rollbacks);
  if (!earlier && (counts_may_agree || holds_all || tally.suspect > 0)) {
    return {std::nullopt, {}, tally.delivered};
  }
  // Counters lag, so they agree by chance unless the table has been quiet since the earlier look.
  const bool counts_agree = counts_may_agree && earlier && earlier->delivered == tally.delivered &&
                            look.counters->inserted == known;
  if (counts_agree || (holds_all && tally.keeps_rows) || (presumed_whole && counts_may_agree)) {
    return {TableVerdict::whole};
  }
  return {TableVerdict::unknown, why_unknown(doubt, look, tally)};
}

}  // namespace outrider
