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

}  // namespace

TableCensus::TableCensus(TableReceipts table, const std::string& stored_point, bool after_gap)
    : table_(std::move(table)),
      point_(VerifiedPoint::decode(stored_point).value_or(VerifiedPoint())),
      after_gap_(after_gap) {}

// The span consists of whole seconds, so that their counts compare with those of the point. The
// running sum is read from the index, and stops at the limit.
std::string TableCensus::sent_rows_sql() const {
  return fmt::format(
      R"(recent AS MATERIALIZED (SELECT greatest({dated},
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
      fmt::arg("dated", kUndated + 1), fmt::arg("trail", kFloorTrail + kFloorStep),
      fmt::arg("own", table_.own_sql("r")), fmt::arg("registered", table_.own_sql("t")),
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
      fmt::arg("tree", table_tree_sql(quote_literal(table_.outbox) + "::pg_catalog.regclass")),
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

std::string TableCensus::statement() const {
  return fmt::format(
      R"({settings}WITH {sent}
SELECT {present} || pg_catalog.jsonb_build_object(
    'receipts_until_us', (SELECT pg_catalog.max(written_us) FROM newest),
    'gone', ARRAY(SELECT pg_catalog.jsonb_build_array(second, pg_catalog.sum(rows),
        pg_catalog.bool_or(NOT was_seen))
      FROM sent WHERE storage IS NULL GROUP BY second ORDER BY second DESC LIMIT {seconds}))
    AS present,
  EXISTS (SELECT FROM sent WHERE storage IS NOT NULL AND was_seen) AS has_survivors,
  {lost} AS lost_storage, {backdated} AS has_backdated, {marker} AS has_marker,
  ({fence}) AS fence)",
      fmt::arg("settings", kJoinSettings), fmt::arg("sent", sent_rows_sql()),
      fmt::arg("present", present_point_sql(quote_literal(table_.outbox) + "::pg_catalog.regclass",
                                            quote_literal(table_.definition.time))),
      fmt::arg("seconds", kGoneSecondsMax), fmt::arg("lost", lost_storage_sql()),
      fmt::arg("backdated", backdated_sql()), fmt::arg("marker", has_marker_sql(table_.slot)),
      fmt::arg("fence", kLastRecordEndSql));
}

void TableCensus::take(const QueryResult& rows) {
  present_ = VerifiedPoint::decode(rows.text(0, "present")).value_or(VerifiedPoint());
  fence_ = Lsn::parse(rows.text(0, "fence")).value_or(Lsn::max());
  has_marker_ = rows.is_true(0, "has_marker");
  has_survivors_ = rows.is_true(0, "has_survivors");
  if (present_.catalog == point_.catalog) {
    lost_storage_ = rows.text(0, "lost_storage");
    has_backdated_ = rows.is_true(0, "has_backdated");
  }
  // Rows that left with their storage say nothing about the application.
  for (auto& [second, gone] : present_.gone) {
    gone.left_at_once =
        known_gone(second).left_at_once || (gone.left_at_once && lost_storage_.empty());
  }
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

bool TableCensus::has_habitual_deletes() const {
  const auto left_at_once = [](const auto& each) { return each.second.left_at_once; };
  return !present_.gone.empty() &&
         (!has_survivors_ || std::ranges::any_of(present_.gone, left_at_once));
}

std::string TableCensus::objection() const {
  if (!has_marker_) return "the receipts were deleted";
  if (!newly_gone_from() || (after_gap_ && !lost_storage_.empty())) return {};
  return fmt::format(
      "somebody deletes rows of {}, or changes their key or time, so the missed ones may be gone "
      "too",
      table_.outbox);
}

std::string TableCensus::doubt() const {
  if (!after_gap_) return {};
  if (!lost_storage_.empty()) return "table " + lost_storage_;
  if (has_backdated_) {
    return table_.outbox +
           " has new or updated rows that are undated or older than its receipts, and are not sent";
  }
  if (!has_habitual_deletes() && !newly_gone_from()) return {};
  return "somebody deletes rows of " + table_.outbox + ", so missed ones may be gone too";
}

std::optional<VerifiedPoint> TableCensus::next_point(const std::string& activity,
                                                     bool is_clean) const {
  VerifiedPoint next = point_;
  next.catalog = present_.catalog;
  next.storage = present_.storage;
  next.activity = activity;
  next.is_new = false;
  if (is_clean || !newly_gone_from()) {
    next.gone = present_.gone;
    next.receipts_until_us = std::max(next.receipts_until_us, present_.receipts_until_us);
  }
  if (next == point_) return std::nullopt;
  next.xid = present_.xid;
  return next;
}

}  // namespace outrider
