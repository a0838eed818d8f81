#include "postgres/receipts/table_sweep.h"

#include <fmt/format.h>

#include <algorithm>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// Above the floor, a slice with so many hashes is compared row by row only if the counts differ.
constexpr std::int64_t kCountedHashesMin = 10'000;

}  // namespace

std::string TableSweep::statement() const {
  const TableReceipts& table = order_.table;
  const auto rows_until = [&](Second until) {
    return fmt::format("FROM {} o WHERE {}", table.outbox,
                       table.definition.between_sql(slice_.from, until));
  };
  switch (step_) {
    case Step::survey:
      return survey_sql();
    case Step::plan:
      return plan_sql();
    case Step::count:
      return fmt::format("SELECT pg_catalog.count(*) AS rows {} AND {}", rows_until(slice_.until),
                         table.definition.selected_sql());
    case Step::search:
      return search_sql();
    case Step::confirm:
      return confirm_sql();
    case Step::prune:
      return prune_sql(fmt::format(
          R"(r.second >= {from}
  AND r.second < {until}
  AND NOT EXISTS (
    SELECT FROM (SELECT DISTINCT {second} AS second {from_rows}) s
    WHERE s.second = r.second))",
          fmt::arg("from", slice_.from), fmt::arg("until", slice_.until),
          fmt::arg("second", table.definition.second_sql()),
          fmt::arg("from_rows", rows_until(std::min(slice_.until, prune_until_)))));
    case Step::close:
    case Step::done:
      break;
  }
  return close_sql();
}

void TableSweep::take(const QueryResult& rows) {
  if (step_ == Step::survey) {
    step_ = on_survey(rows);
  } else if (step_ == Step::plan) {
    step_ = on_plan(rows);
  } else if (step_ == Step::count) {
    const std::int64_t count = rows.number(0, "rows").value_or(0);
    step_ = count == 0 || count == slice_.receipted ? end_slice() : Step::search;
  } else if (step_ == Step::search) {
    step_ = on_search(rows);
  } else if (step_ == Step::confirm) {
    step_ = on_confirm(rows);
  } else {
    step_ = step_ == Step::prune ? next_slice() : Step::done;
  }
}

bool TableSweep::has_recent_missing() const {
  const Second floor = order_.floor > kUndated ? order_.floor : new_floor_;
  return missing_.span.last > kUndated && missing_.span.last >= floor;
}

// The floor follows the second newest receipt, so that one row with an odd time does not move it.
// Rows that a filter withholds get no receipt, and stand in for one.
std::string TableSweep::survey_sql() const {
  const TableReceipts& table = order_.table;
  const ReceiptDefinition& rows = table.definition;
  const std::string now = receipt_second_sql("pg_catalog.now()");
  const std::string latest = fmt::format("{} + {}", now, rows.lacks_zone() ? kZoneAheadMax : 0);
  const std::string newest_row =
      rows.filter.empty() || !order_.has_time_index
          ? "NULL"
          : fmt::format(
                R"((SELECT {second}
 FROM {table} o
 WHERE {time} < pg_catalog.to_timestamp({latest} + 1)
 ORDER BY {time} DESC
 OFFSET 1 LIMIT 1))",
                fmt::arg("second", rows.second_sql()), fmt::arg("table", table.outbox),
                fmt::arg("time", rows.time_sql()), fmt::arg("latest", latest));
  return fmt::format(
      R"(SELECT {now} AS now,
  (SELECT pg_catalog.min(r.second) FROM outrider.receipts r WHERE {own}) AS oldest,
  pg_catalog.max(second) AS newest,
  pg_catalog.min(second) AS runner_up,
  {written} AS written,
  {row} AS newest_row
FROM (
  SELECT r.second, r.written_at
  FROM outrider.receipts r
  WHERE {own} AND r.second <= {latest}
  ORDER BY r.second DESC
  LIMIT 2) newest)",
      fmt::arg("now", now), fmt::arg("own", table.own_sql("r")), fmt::arg("latest", latest),
      fmt::arg("written", receipt_second_sql("pg_catalog.max(written_at)")),
      fmt::arg("row", newest_row));
}

TableSweep::Step TableSweep::on_survey(const QueryResult& rows) {
  const auto second = [&rows](const char* name) { return rows.number(0, name).value_or(kUndated); };
  const auto followed = [](Second from, Second lead) {
    return lead - kFloorTrail >= from + kFloorStep ? lead - kFloorTrail : from;
  };
  began_ = second("now");
  oldest_receipt_ = rows.number(0, "oldest").value_or(kEndOfTime);
  prune_until_ = second("newest") - kFloorTrail;
  const Second receipted = second(order_.floor > kUndated ? "runner_up" : "newest");
  const Second lead = std::max(receipted, second("newest_row"));
  // The next row may come from any zone, so the floor stays behind the server's clock by that much.
  const Second clock = lead > receipted ? began_ : second("written");
  const Second zone = order_.table.definition.lacks_zone() ? kZoneBehindMax : 0;
  new_floor_ = followed(order_.floor, std::min(lead, clock - zone));
  order_.recent = std::max(order_.recent, order_.floor);
  new_recent_ = std::max(followed(order_.recent, lead), new_floor_);

  const Second first = order_.table.first_second;
  slice_.from = order_.is_audit ? std::min(first, oldest_receipt_)
                                : std::max(first, std::min(order_.recent, order_.gap.first));
  // Without an index each slice would read the whole table.
  const bool is_sliced = order_.has_time_index && oldest_receipt_ != kEndOfTime &&
                         (order_.is_audit || !order_.is_small);
  return is_sliced ? begin_slice() : Step::search;
}

// Unless all rows are audited, those below the recent ones are read only where some were missing.
TableSweep::Step TableSweep::begin_slice() {
  slice_.until = kEndOfTime;
  if (order_.is_audit || slice_.from >= order_.recent) return Step::plan;
  const SecondSpans parts = order_.gap_parts.empty() ? SecondSpans{order_.gap} : order_.gap_parts;
  const auto part = std::ranges::lower_bound(parts, slice_.from, {}, &SecondSpan::last);
  if (part == parts.end() || part->first >= order_.recent) {
    slice_.from = order_.recent;
  } else {
    slice_.from = std::max(slice_.from, part->first - 1);
    slice_.until = std::min(part->last + 1, kEndOfTime);
  }
  return Step::plan;
}

// An audit compares row by row whatever the number of hashes is.
std::string TableSweep::plan_sql() const {
  return fmt::format(
      R"({settings}SELECT until,
  (SELECT pg_catalog.sum(pg_catalog.cardinality(r.hashes))
   FROM outrider.receipts r
   WHERE {counts} AND {own} AND r.second >= {from} AND r.second < until) AS receipted
FROM (SELECT {until} AS until OFFSET 0) slice)",
      fmt::arg("settings", kSliceSettings), fmt::arg("counts", !order_.is_audit),
      fmt::arg("own", order_.table.own_sql("r")), fmt::arg("from", slice_.from),
      fmt::arg("until", order_.table.slice_end_sql(slice_.from, slice_.until)));
}

// Equal counts prove nothing, since a deleted row can balance a missed one. They only put the
// comparison off until the floor passes the slice.
TableSweep::Step TableSweep::on_plan(const QueryResult& rows) {
  slice_.until = rows.number(0, "until").value_or(kEndOfTime);
  slice_.receipted = rows.number(0, "receipted").value_or(0);
  const bool meets_floor = slice_.from < new_recent_ && slice_.until > order_.recent;
  const bool meets_gap = slice_.from <= order_.gap.last && slice_.until > order_.gap.first;
  const bool may_wait = !order_.is_audit && !meets_floor && !meets_gap &&
                        slice_.until < order_.gone_from && slice_.receipted >= kCountedHashesMin;
  return may_wait ? Step::count : Step::search;
}

// The end of the WAL is read after the snapshot was taken, so every suspect was committed before
// it.
std::string TableSweep::search_sql() const {
  return fmt::format(
      R"(SELECT pg_catalog.count(*) AS rows,
  pg_catalog.min(second) AS first,
  pg_catalog.max(second) AS last,
  pg_catalog.string_agg(hash::text, ',') AS hashes,
  ({fence}) AS fence,
  {unchanged} AS unchanged
FROM ({unsent} ORDER BY second LIMIT {limit}) s)",
      fmt::arg("fence", kLastRecordEndSql), fmt::arg("unchanged", order_.unchanged_sql),
      fmt::arg("unsent", order_.table.unsent_rows_sql(slice_.from, slice_.until)),
      fmt::arg("limit", kSuspectsMax));
}

TableSweep::Step TableSweep::on_search(const QueryResult& rows) {
  is_valid_ = rows.is_true(0, "unchanged");
  if (!is_valid_) return Step::done;
  const std::int64_t count = rows.number(0, "rows").value_or(0);
  if (count == 0) return end_slice();
  suspects_ = {rows.text(0, "hashes"),
               {rows.number(0, "first").value_or(0), rows.number(0, "last").value_or(0)},
               count < kSuspectsMax,
               Lsn::parse(rows.text(0, "fence")).value_or(Lsn::max())};
  return Step::confirm;
}

// If the suspects are only the first of many and one of them is missing, all rows without a receipt
// count. That may include some in flight, until the next sweep.
std::string TableSweep::confirm_sql() const {
  const TableReceipts& table = order_.table;
  const SecondSpan span = order_.accepts_gap ? order_.gap : SecondSpan();
  std::string accepted = fmt::format(
      "SELECT * FROM unsent WHERE is_suspect AND second BETWEEN {} AND {}", span.first, span.last);
  if (order_.reported) accepted += " AND hash = ANY ('{" + *order_.reported + "}'::bigint[])";
  return fmt::format(
      R"(WITH unsent AS MATERIALIZED (
  SELECT s.*, s.hash = ANY ('{{{hashes}}}'::bigint[]) AS is_suspect
  FROM ({rows}) s
  WHERE {unchanged}),
accepted AS ({accept} RETURNING 1)
SELECT pg_catalog.count(*) AS rows,
  pg_catalog.min(second) AS first,
  pg_catalog.max(second) AS last,
  pg_catalog.string_agg(hash::text, ',') FILTER (WHERE is_suspect) AS hashes,
  EXISTS (SELECT FROM accepted) AS has_accepted,
  {unchanged} AS unchanged,
  (pg_catalog.date_part('epoch', pg_catalog.now()) * 1000000)::bigint AS now
FROM unsent
WHERE is_suspect OR {others})",
      fmt::arg("hashes", suspects_.hashes), fmt::arg("unchanged", order_.unchanged_sql),
      fmt::arg("rows",
               table.unsent_rows_sql(std::max(slice_.from, suspects_.span.first - 1),
                                     suspects_.are_all ? suspects_.span.last + 1 : slice_.until)),
      fmt::arg("accept", table.insert_sql('a', accepted)), fmt::arg("others", !suspects_.are_all));
}

TableSweep::Step TableSweep::on_confirm(const QueryResult& rows) {
  is_valid_ = rows.is_true(0, "unchanged");
  if (!is_valid_) return Step::done;
  if (rows.is_true(0, "has_accepted")) return Step::search;
  const std::optional<std::string>& hashes = rows.value(0, "hashes");
  if (!hashes) {
    // All were in flight. Rows that were written since the sweep began are left to the next one.
    return suspects_.are_all || suspects_.span.last > began_ ? end_slice() : Step::search;
  }
  if (missing_.count == 0) missing_.found_at_us = rows.number(0, "now").value_or(0);
  missing_.count += rows.number(0, "rows").value_or(0);
  add_span(missing_.parts,
           {rows.number(0, "first").value_or(0), rows.number(0, "last").value_or(0)});
  missing_.span = {missing_.parts.front().first, missing_.parts.back().last};
  if (!suspects_.are_all || missing_.count > kSuspectsMax) missing_.hashes.reset();
  if (missing_.hashes) *missing_.hashes += (missing_.hashes->empty() ? "" : ",") + *hashes;
  return end_slice();
}

TableSweep::Step TableSweep::end_slice() {
  const bool is_new =
      order_.is_audit || (new_recent_ > order_.recent && slice_.until > order_.recent);
  const bool has_old_receipts = std::max(slice_.from, oldest_receipt_) < prune_until_;
  return is_new && has_old_receipts && !order_.keeps_receipts ? Step::prune : next_slice();
}

TableSweep::Step TableSweep::next_slice() {
  ++slices_;
  slice_.from = slice_.until;
  if (slice_.from >= kEndOfTime) return close_sql().empty() ? Step::done : Step::close;
  if (order_.is_audit) compared_ += kSliceHashes;
  return begin_slice();
}

// A receipt can be visible before its row is, so a young one stays. Those of a gap prove its
// repair.
std::string TableSweep::prune_sql(const std::string& condition) const {
  return fmt::format(
      R"(DELETE FROM outrider.receipts r
WHERE {own}
  AND r.second < {until}
  AND r.second NOT BETWEEN {gap_first} AND {gap_last}
  AND r.written_at < pg_catalog.now() - interval '1 minute'
  AND {condition}
  AND {unchanged}; )",
      fmt::arg("own", order_.table.own_sql("r")), fmt::arg("until", prune_until_),
      fmt::arg("gap_first", order_.gap.first), fmt::arg("gap_last", order_.gap.last),
      fmt::arg("condition", condition), fmt::arg("unchanged", order_.unchanged_sql));
}

/// Deletes the receipts that are older than every row, which is cheap, and stores the floor.
std::string TableSweep::close_sql() const {
  const TableReceipts& table = order_.table;
  std::string sql;
  if (order_.has_time_index && oldest_receipt_ < prune_until_ && !order_.keeps_receipts) {
    sql = prune_sql(fmt::format(
        R"(r.second > {undated}
  AND r.second < coalesce(
    (SELECT {second} FROM {table} o WHERE {time} > '-infinity' ORDER BY {time} LIMIT 1),
    {end_of_time}))",
        fmt::arg("undated", kUndated), fmt::arg("second", table.definition.second_sql()),
        fmt::arg("table", table.outbox), fmt::arg("time", table.definition.time_sql()),
        fmt::arg("end_of_time", kEndOfTime)));
  }
  const bool waits = order_.awaits_recovery && order_.floor > kUndated && has_recent_missing();
  Second floor = new_floor_;
  if (order_.holds_missing && has_recent_missing()) {
    const Second latest = began_ + (table.definition.lacks_zone() ? kZoneAheadMax : 0);
    floor = std::max(floor, std::min(missing_.span.last, latest) + 1);
  }
  if (floor > order_.floor && !waits) {
    sql += fmt::format("UPDATE outrider.receipt_tables t SET floor_second = {} WHERE {}", floor,
                       table.own_sql("t"));
  }
  return sql;
}

}  // namespace outrider
