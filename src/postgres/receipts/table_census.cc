#include "postgres/receipts/table_census.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

/// A purge by age that has reached the gap has taken the newest sent rows, so those suffice.
constexpr int kCensusHashes = 100'000;
/// This bounds the size of a point. Only rows that are dated in the future can reach it.
constexpr std::size_t kGoneSecondsMax = 2'000;
/// So many of the oldest receipts are searched for purged rows, beyond the deletes to be explained.
constexpr int kOldestHashes = 10'000;
/// Rows that leave at this age were purged. An application that deletes its own does so sooner.
constexpr Second kPurgeAgeMin = 3'600;

std::string counted_deletes_clause(const std::string& table) {
  return "the server has counted deletes in " + table + " that no purge of sent rows explains";
}

}  // namespace

TableCensus::TableCensus(TableReceipts table, const std::string& stored_point, bool after_gap,
                         WallTime gap_from)
    : table_(std::move(table)),
      point_(VerifiedPoint::decode(stored_point).value_or(VerifiedPoint())),
      after_gap_(after_gap),
      gap_from_(gap_from) {}

std::string TableCensus::oid_sql() const {
  return quote_literal(table_.outbox) + "::pg_catalog.regclass";
}

Second TableCensus::old_age() const {
  return kPurgeAgeMin + (table_.definition.lacks_zone() ? kZoneBehindMax : 0);
}

// A purge can take even the newest rows of a quiet table. If they had stayed for longer than the
// gap has lasted, the rows of the gap are too young for it.
std::string TableCensus::purged_until_sql() const {
  if (!after_gap_ || gap_from_ == WallTime()) return "NULL";
  return fmt::format(
      R"((SELECT {start} - {now}
   WHERE NOT EXISTS (
     SELECT FROM {table} o WHERE {time} < pg_catalog.to_timestamp({start} - {now}))))",
      fmt::arg("start", 2 * second_of(gap_from_) - old_age()),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")), fmt::arg("table", table_.outbox),
      fmt::arg("time", table_.definition.time_sql()));
}

// The span consists of whole seconds, so that their counts compare with those of the point. The
// running sum is read from the index, and stops at the limit.
std::string TableCensus::sent_rows_sql() const {
  return fmt::format(
      R"(recent AS MATERIALIZED (SELECT greatest({dated}, {purged},
  (SELECT pg_catalog.max(r.second) - {trail} FROM outrider.receipts r
   WHERE {own} AND r.second <= {now}),
  (SELECT t.cleaned_second + 1 FROM outrider.receipt_tables t WHERE {registered})) AS second),
newest AS MATERIALIZED (
  SELECT r.second, r.hashes,
    (pg_catalog.date_part('epoch', r.written_at) * 1000000)::bigint AS written_us
  FROM outrider.receipts r WHERE {own} AND r.kind = 's' AND r.second >= coalesce(
    (SELECT second FROM (
       SELECT r.second, pg_catalog.sum(pg_catalog.cardinality(r.hashes))
         OVER (ORDER BY r.second DESC ROWS UNBOUNDED PRECEDING) AS sum
       FROM outrider.receipts r
       WHERE {own} AND r.kind = 's' AND r.second >= (SELECT second FROM recent)) s
     WHERE sum >= {hashes} LIMIT 1),
    (SELECT second FROM recent))),
sent AS MATERIALIZED (
  SELECT second, written_us <= {seen_until} AS was_seen, storage, pg_catalog.count(*) AS rows
  FROM (SELECT second, written_us, pg_catalog.unnest(hashes) AS hash FROM newest) n
  LEFT JOIN (SELECT o.tableoid AS storage, {hash} AS hash FROM {table} o
    WHERE {time} >= (SELECT pg_catalog.to_timestamp(pg_catalog.min(second) - 1) FROM newest)
      AND {time} < (SELECT pg_catalog.to_timestamp(pg_catalog.max(second) + 1) FROM newest)
    OFFSET 0) p USING (hash)
  GROUP BY 1, 2, 3))",
      fmt::arg("dated", kUndated + 1), fmt::arg("purged", purged_until_sql()),
      fmt::arg("trail", kFloorTrail + kFloorStep), fmt::arg("own", table_.own_sql("r")),
      fmt::arg("registered", table_.own_sql("t")),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")), fmt::arg("hashes", kCensusHashes),
      fmt::arg("seen_until", point_.receipts_until_us), fmt::arg("table", table_.outbox),
      fmt::arg("hash", table_.definition.hash_sql()),
      fmt::arg("time", table_.definition.time_sql()));
}

// A new file with a row that the point has seen comes from a rewrite, and not from TRUNCATE.
std::string TableCensus::lost_storage_sql() const {
  if (point_.storage.empty()) return "NULL";
  const auto values = [](const RowStorage& each) {
    return fmt::format("({}::pg_catalog.oid, {}, {})", each.oid, each.file,
                       quote_literal(each.name));
  };
  return fmt::format(
      R"((SELECT pg_catalog.string_agg(name || CASE WHEN file_now IS NULL THEN ' was dropped'
    WHEN is_member THEN ' was truncated or rewritten'
    ELSE ' has left the outbox, and its rows are in ' || id::pg_catalog.regclass END, ', and ')
  FROM (SELECT *, id = ANY ({tree}) AS is_member,
      (SELECT relfilenode::bigint FROM pg_catalog.pg_class WHERE oid = id) AS file_now
    FROM (VALUES {known}) known (id, file, name)) s
  WHERE NOT is_member
    OR file_now <> file AND NOT EXISTS (SELECT FROM sent WHERE storage = id AND was_seen)))",
      fmt::arg("tree", table_tree_sql(oid_sql())),
      fmt::arg("known", join(point_.storage, ", ", values)));
}

// Such a row counts as an earlier one by its time, and only its transaction tells otherwise.
std::string TableCensus::backdated_sql() const {
  if (!after_gap_ || point_.xid == 0 || table_.first_second <= kUndated) return "false";
  return fmt::format(
      R"(EXISTS (
  SELECT FROM {table} o
  WHERE {is_earlier}
    AND pg_catalog.age(o.xmin) BETWEEN 0 AND (
      SELECT ({next_xid} - {point_xid})::bigint FROM pg_catalog.pg_current_snapshot() s)
    AND {selected}
    AND {written_at} IS NULL))",
      fmt::arg("table", table_.outbox),
      fmt::arg("is_earlier", table_.definition.between_sql(kUndated, table_.first_second)),
      fmt::arg("next_xid", kNextXidSql), fmt::arg("point_xid", point_.xid),
      fmt::arg("selected", table_.definition.selected_sql()),
      fmt::arg("written_at", table_.written_at_sql(kAllKinds)));
}

// A purge goes by age, so the rows that it has taken are those of the oldest receipts.
std::string TableCensus::explained_sql() const {
  const DeleteCount& known = point_.deletes;
  const bool is_judged = (after_gap_ || point_.recheck.is_pending()) && known.front_moved_at == 0;
  const std::string new_deletes = fmt::format(
      "CASE WHEN {reset} = {known_reset} THEN greatest({deleted} - {known}, 0) "
      "WHEN {reset} >= {seen} THEN {deleted} ELSE 0 END",
      fmt::arg("reset", kCountResetSql), fmt::arg("known_reset", known.reset_us),
      fmt::arg("deleted", deleted_count_sql(oid_sql())), fmt::arg("known", known.deleted),
      fmt::arg("seen", point_.receipts_until_us));
  return fmt::format(
      R"(CASE WHEN {deleted} > 0 THEN (
  WITH oldest AS MATERIALIZED (
    SELECT r.second, r.hashes FROM outrider.receipts r
    WHERE {own} AND r.second > {undated} AND r.second <= coalesce(
      (SELECT second FROM (
         SELECT r.second, pg_catalog.sum(pg_catalog.cardinality(r.hashes))
           OVER (ORDER BY r.second ROWS UNBOUNDED PRECEDING) AS sum
         FROM outrider.receipts r WHERE {own} AND r.second > {undated}) s
       WHERE sum >= (SELECT {hashes} + {new_deletes}) LIMIT 1),
      {end_of_time}))
  SELECT pg_catalog.count(*) FROM (
    SELECT pg_catalog.unnest(hashes) FROM oldest
    EXCEPT
    SELECT {hash} FROM {table} o
    WHERE {time} >= (SELECT pg_catalog.to_timestamp(pg_catalog.min(second) - 1) FROM oldest)
      AND {time} < (SELECT pg_catalog.to_timestamp(pg_catalog.max(second) + 1) FROM oldest)) h)
END)",
      fmt::arg("deleted", deleted_count_sql(oid_sql())), fmt::arg("own", table_.own_sql("r")),
      fmt::arg("undated", kUndated), fmt::arg("hashes", kOldestHashes),
      fmt::arg("new_deletes", is_judged ? new_deletes : "0"), fmt::arg("end_of_time", kEndOfTime),
      fmt::arg("hash", table_.definition.hash_sql()), fmt::arg("table", table_.outbox),
      fmt::arg("time", table_.definition.time_sql()));
}

// Receipts explain a purge until they are pruned. Rows that never had any do not.
std::string TableCensus::front_sql() const {
  const ReceiptDefinition& rows = table_.definition;
  if (rows.filter.empty() && table_.first_second <= kUndated) {
    return fmt::format(
        "(SELECT pg_catalog.min(r.second) FROM outrider.receipts r WHERE {} AND r.second > {})",
        table_.own_sql("r"), kUndated);
  }
  return fmt::format(
      R"(greatest((SELECT second FROM cleaned),
  (SELECT {second} FROM {table} o WHERE {time} > '-infinity' ORDER BY {time} LIMIT 1)))",
      fmt::arg("second", rows.second_sql()), fmt::arg("table", table_.outbox),
      fmt::arg("time", rows.time_sql()));
}

// An index has only its metapage until its first entry, and does not shrink unless it is rebuilt.
std::string TableCensus::unused_sql() const {
  if (!after_gap_ || point_.rows_have_stayed) return "false";
  return fmt::format(
      R"((SELECT pg_catalog.bool_and(
    pg_catalog.pg_relation_size(oid) <= pg_catalog.current_setting('block_size')::bigint
    AND (relfilenode = oid OR relfilenode::bigint = ANY ('{{{files}}}'::bigint[]))) IS NOT FALSE
  FROM pg_catalog.pg_class WHERE relkind = 'i' AND oid = ANY ({keys})))",
      fmt::arg("files",
               join(point_.key_files, ",", [](std::int64_t file) { return std::to_string(file); })),
      fmt::arg("keys", key_indexes_sql(oid_sql())));
}

// A transaction keeps the statistics that it has read first. So they count no delete that the
// second statement cannot see.
std::string TableCensus::statement() const {
  return fmt::format(
      R"({settings}SELECT {deleted};
WITH {sent},
cleaned AS (SELECT t.cleaned_second AS second FROM outrider.receipt_tables t WHERE {registered})
SELECT {present} || pg_catalog.jsonb_build_object(
    'receipts_until_us', (SELECT pg_catalog.max(written_us) FROM newest),
    'gone', ARRAY(SELECT pg_catalog.jsonb_build_array(second, pg_catalog.sum(rows),
        pg_catalog.bool_or(NOT was_seen))
      FROM sent WHERE storage IS NULL GROUP BY second ORDER BY second DESC LIMIT {seconds}),
    'rows_have_stayed', {has_stayed} OR (SELECT second FROM cleaned) IS NOT NULL
      OR EXISTS (SELECT FROM {table}),
    'explained', {explained}, 'front', {front}) AS present,
  EXISTS (SELECT FROM sent WHERE storage IS NOT NULL AND was_seen) AS has_survivors,
  (SELECT pg_catalog.min(second) FROM newest) AS counted_from,
  greatest((SELECT second FROM cleaned),
    (SELECT pg_catalog.max(second) FROM sent WHERE storage IS NOT NULL)) AS stayed_until,
  {lost} AS lost_storage, {backdated} AS has_backdated, {unused} AS is_unused,
  {marker} AS has_marker, {now} AS now, ({fence}) AS fence)",
      fmt::arg("settings", kJoinSettings), fmt::arg("deleted", deleted_count_sql(oid_sql())),
      fmt::arg("sent", sent_rows_sql()), fmt::arg("registered", table_.own_sql("t")),
      fmt::arg("present", present_point_sql(oid_sql(), quote_literal(table_.definition.time))),
      fmt::arg("seconds", kGoneSecondsMax), fmt::arg("has_stayed", point_.rows_have_stayed),
      fmt::arg("table", table_.outbox), fmt::arg("explained", explained_sql()),
      fmt::arg("front", front_sql()), fmt::arg("lost", lost_storage_sql()),
      fmt::arg("backdated", backdated_sql()), fmt::arg("unused", unused_sql()),
      fmt::arg("marker", has_marker_sql(table_.slot)),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("fence", kLastRecordEndSql));
}

void TableCensus::take(const QueryResult& rows) {
  present_ = VerifiedPoint::decode(rows.text(0, "present")).value_or(VerifiedPoint());
  now_ = rows.number(0, "now").value_or(0);
  fence_ = Lsn::parse(rows.text(0, "fence")).value_or(Lsn::max());
  has_marker_ = rows.is_true(0, "has_marker");
  has_survivors_ = rows.is_true(0, "has_survivors");
  is_unused_ = rows.is_true(0, "is_unused") && present_.deletes.deleted == 0;
  if (present_.catalog == point_.catalog) {
    lost_storage_ = rows.text(0, "lost_storage");
    has_backdated_ = rows.is_true(0, "has_backdated");
  }
  remember_departures(rows);
}

void TableCensus::remember_departures(const QueryResult& rows) {
  present_.gone_were_old = point_.gone_were_old;
  for (auto& [second, gone] : present_.gone) {
    const GoneRows known = known_gone(second);
    // Rows that left with their storage say nothing about the application.
    gone.left_at_once = known.left_at_once || (gone.left_at_once && lost_storage_.empty());
    if (gone.count > known.count) present_.gone_were_old = second < now_ - old_age();
  }
  // A row that only awaited a synchronous standby is back while its second is still counted.
  const Second counted_from = rows.number(0, "counted_from").value_or(kEndOfTime);
  Second& left = present_.left_at_once = point_.left_at_once;
  for (const auto& [second, gone] : point_.gone) {
    if (gone.left_at_once && second < counted_from) left = std::max(left, second);
  }
  if (rows.number(0, "stayed_until").value_or(kUndated) - kDayInSeconds >= left) left = 0;
}

GoneRows TableCensus::known_gone(Second second) const {
  const auto known = point_.gone.find(second);
  return known != point_.gone.end() ? known->second : GoneRows();
}

std::optional<Second> TableCensus::newly_gone_from() const {
  if (present_.gone.size() >= kGoneSecondsMax) return kUndated;
  for (const auto& [second, gone] : present_.gone) {
    if (gone.count > known_gone(second).count) return second;
  }
  return std::nullopt;
}

bool TableCensus::rows_leave_at_once() const {
  const auto left_at_once = [](const auto& each) { return each.second.left_at_once; };
  return present_.left_at_once != 0 || std::ranges::any_of(present_.gone, left_at_once);
}

bool TableCensus::has_habitual_deletes() const {
  return rows_leave_at_once() ||
         (!present_.gone.empty() && !has_survivors_ && !present_.gone_were_old);
}

bool TableCensus::has_front_moved() const {
  const Second before = point_.deletes.front;
  const Second front = present_.deletes.front;
  return before != 0 && (front == 0 || front > before);
}

// Another server's statistics, or those after a crash, tell of the gap only if they began after the
// point. A former primary's may be older.
bool TableCensus::has_unexplained_deletes() const {
  const DeleteCount& before = point_.deletes;
  const DeleteCount& count = present_.deletes;
  if (before.front_moved_at != 0 || has_front_moved()) return false;
  if (count.reset_us == before.reset_us) {
    return count.deleted > before.deleted && count.unexplained() > before.unexplained();
  }
  return count.reset_us >= point_.receipts_until_us && count.unexplained() > 0;
}

std::string TableCensus::objection() const {
  if (!has_marker_) return "the receipts were deleted";
  if (!newly_gone_from() || (after_gap_ && !lost_storage_.empty())) return {};
  return fmt::format(
      "somebody deletes rows of {}, or changes their key or time, so the missed ones may be gone "
      "too",
      table_.outbox);
}

std::string TableCensus::obstacle(bool insists) const {
  if (std::string found = objection(); !found.empty()) return found;
  if (insists || !rows_leave_at_once()) return {};
  return "somebody deletes rows of " + table_.outbox + " at once, so missed ones may be gone";
}

std::string TableCensus::doubt() const {
  if (!after_gap_) return {};
  if (!lost_storage_.empty()) return "table " + lost_storage_;
  if (has_backdated_) {
    return table_.outbox +
           " has new or updated rows that are undated or older than its receipts, and are not sent";
  }
  if (has_habitual_deletes() || newly_gone_from()) {
    return "somebody deletes rows of " + table_.outbox + ", so missed ones may be gone too";
  }
  if (has_unexplained_deletes()) return counted_deletes_clause(table_.outbox);
  if (present_.rows_have_stayed || is_unused_) return {};
  return table_.outbox + " was written to, and nothing shows that its rows stay";
}

std::optional<Gap> TableCensus::belated_gap() const {
  if (!point_.recheck.is_pending() || !has_unexplained_deletes()) return std::nullopt;
  const auto instant = [](Second second) { return WallTime(std::chrono::seconds(second)); };
  return Gap{.table = table_.outbox,
             .from = instant(point_.recheck.from),
             .until = instant(point_.recheck.until + 1),
             .found_at = instant(now_),
             .cause = "the slot has missed rows, and " + counted_deletes_clause(table_.outbox),
             .rows_may_be_gone = true};
}

// A count that is late makes too few deletes look unexplained, so the highest number holds.
DeleteCount TableCensus::next_count() const {
  const DeleteCount& before = point_.deletes;
  DeleteCount next = present_.deletes;
  if (has_front_moved()) {
    next.front_moved_at = now_;
  } else if (now_ <= before.front_moved_at + Recheck::kCountLag) {
    next.front_moved_at = before.front_moved_at;
  }
  if (next.reset_us == before.reset_us && next.deleted >= before.deleted) {
    next.explained = next.deleted - std::max(next.unexplained(), before.unexplained());
  }
  return next;
}

Recheck TableCensus::next_recheck() const {
  const Recheck& pending = point_.recheck;
  if (belated_gap() || !doubt().empty()) return {};
  if (after_gap_) return {pending.is_pending() ? pending.from : second_of(gap_from_), now_};
  return pending.is_due(now_) ? Recheck() : pending;
}

std::optional<VerifiedPoint> TableCensus::next_point(const std::string& activity,
                                                     bool is_clean) const {
  VerifiedPoint next = point_;
  next.catalog = present_.catalog;
  next.storage = present_.storage;
  next.activity = activity;
  next.is_new = false;
  next.key_files = present_.key_files;
  next.rows_have_stayed = present_.rows_have_stayed;
  next.recheck = next_recheck();
  if (!next.recheck.is_pending()) next.deletes = next_count();
  if (is_clean || !newly_gone_from()) {
    next.gone = present_.gone;
    next.gone_were_old = present_.gone_were_old;
    next.left_at_once = present_.left_at_once;
    next.receipts_until_us = std::max(next.receipts_until_us, present_.receipts_until_us);
  }
  if (next == point_) return std::nullopt;
  next.xid = present_.xid;
  return next;
}

}  // namespace outrider
