#include "postgres/receipts/gap_verdicts.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/text.h"
#include "postgres/gaps/gap_diagnosis.h"

namespace outrider {
namespace {

/// A gap shows times from 1970 to the end of the year 9999. Each end stands for all beyond it.
constexpr Second kLastShownSecond = 253'402'300'799;
/// So many receipts on each side of a gap's beginning are searched for deleted rows.
constexpr int kEvidenceReceipts = 100;

WallTime shown_time(Second second) {
  return WallTime(std::chrono::seconds(std::clamp<Second>(second, 0, kLastShownSecond)));
}

bool is_provable(const Gap& gap) {
  return gap.kind == Gap::Kind::possible && !gap.rows_may_be_gone;
}

std::string instant_sql(WallTime time) {
  return fmt::format("pg_catalog.to_timestamp({} / 1000000.0)", time.time_since_epoch().count());
}

// A row's receipts have the same second, so older ones are read only beside the new ones.
std::string repaired_rows_sql(const TableReceipts& table, const Gap& gap) {
  const SecondSpan span = seconds_of(gap);
  const std::string is_new = fmt::format("r.second BETWEEN {} AND {} AND r.written_at >= {}",
                                         span.first, span.last, instant_sql(gap.found_at));
  const std::string is_older = fmt::format(
      "r.second = ANY (ARRAY(SELECT r.second FROM outrider.receipts r WHERE {} AND {})) "
      "AND r.written_at < {}",
      table.own_sql("r"), is_new, instant_sql(gap.found_at));
  return fmt::format("SELECT pg_catalog.count(*) AS repaired FROM ({} EXCEPT {}) h",
                     table.hashes_sql(kSettledKinds, is_new),
                     table.hashes_sql(kSettledKinds, is_older));
}

/// `has_earlier`: the receipts began during or after the gap, and took unsent rows for earlier
/// ones. A receipt can be visible before its row is, so the youngest are no evidence yet.
std::string deleted_rows_sql(const TableReceipts& table, const Gap& gap) {
  const ReceiptDefinition& rows = table.definition;
  const Second from = second_of(gap.from);
  const auto nearest = [&](const char* comparison, const char* direction) {
    return fmt::format(
        R"((SELECT r.second, r.hashes
 FROM outrider.receipts r
 WHERE {own}
   AND r.kind = 's'
   AND r.second > {undated}
   AND r.second {comparison} {from}
   AND r.written_at < pg_catalog.now() - interval '1 second'
 ORDER BY r.second {direction}
 LIMIT {limit}))",
        fmt::arg("own", table.own_sql("r")), fmt::arg("undated", kUndated),
        fmt::arg("comparison", comparison), fmt::arg("from", from),
        fmt::arg("direction", direction), fmt::arg("limit", kEvidenceReceipts));
  };
  // A time without a zone, or that of a long transaction, lies at most a day from the clock.
  const std::string late = fmt::format("r.second >= {} AND r.written_at >= {}",
                                       from - kDayInSeconds, instant_sql(gap.from));
  return fmt::format(
      R"(WITH near AS MATERIALIZED ({before} UNION ALL {after})
SELECT EXISTS (
    SELECT pg_catalog.unnest(hashes)
    FROM near
    WHERE second > coalesce(
      (SELECT t.cleaned_second FROM outrider.receipt_tables t WHERE {own}), {undated})
    EXCEPT
    SELECT {hash}
    FROM {table} o
    WHERE {time} >= (SELECT pg_catalog.to_timestamp(pg_catalog.min(second)) FROM near)
      AND {time} < (
        SELECT pg_catalog.to_timestamp(pg_catalog.max(second) + 1) FROM near)) AS has_deleted,
  {began_later} OR EXISTS ({earlier} EXCEPT {settled}) AS has_earlier)",
      fmt::arg("before", nearest("<", "DESC")), fmt::arg("after", nearest(">=", "ASC")),
      fmt::arg("own", table.own_sql("t")), fmt::arg("undated", kUndated),
      fmt::arg("hash", rows.hash_sql()), fmt::arg("table", table.outbox),
      fmt::arg("time", rows.time_sql()), fmt::arg("began_later", table.first_second > from),
      fmt::arg("earlier", table.hashes_sql(kEarlierKinds, late)),
      fmt::arg("settled", table.hashes_sql(kSettledKinds, fmt::format(
                                                              R"(r.second = ANY (ARRAY(
  SELECT r.second FROM outrider.receipts r WHERE {own} AND r.kind = 'e' AND {late})))",
                                                              fmt::arg("own", table.own_sql("r")),
                                                              fmt::arg("late", late)))));
}

}  // namespace

SecondSpan seconds_of(const Gap& gap) {
  const Second first = second_of(gap.from);
  const Second last = second_of(gap.until);
  return {first <= 0 ? kUndated : first, last >= kLastShownSecond ? kEndOfTime : last};
}

std::optional<Gap> GapVerdicts::find(std::int64_t number) const {
  const Gap* const gap = book_.find(number);
  return gap != nullptr ? std::optional(*gap) : std::nullopt;
}

std::optional<Gap> GapVerdicts::missing_in(const std::string& table) const {
  for (const Gap& gap : book_.gaps()) {
    if (gap.kind == Gap::Kind::missing && gap.table == table) return gap;
  }
  return std::nullopt;
}

void GapVerdicts::begin_round(std::int64_t oldest_xid, std::int64_t next_xid) {
  std::erase_if(proofs_, [this](const auto& each) { return find(each.first) != each.second.gap; });
  std::erase_if(reported_, [this](const auto& each) { return !find(each.first); });
  for (const Gap& gap : book_.gaps()) {
    if (!is_provable(gap)) continue;
    Proof& proof = proofs_.try_emplace(gap.number, Proof{gap, next_xid}).first->second;
    proof.writers_ended = oldest_xid >= proof.next_xid;
  }
}

bool GapVerdicts::awaits_writers() const {
  return std::ranges::any_of(proofs_, [](const auto& each) { return !each.second.writers_ended; });
}

std::optional<WallTime> GapVerdicts::census_since(const std::string& table) const {
  std::optional<WallTime> since;
  for (const auto& [number, proof] : proofs_) {
    if (proof.counts(table)) since = std::min(since.value_or(proof.gap.from), proof.gap.from);
  }
  return since;
}

// The book is asked, because a gap has no proof until the next round begins.
bool GapVerdicts::needs_point(const std::string& table) const {
  return std::ranges::any_of(book_.gaps(), [&](const Gap& gap) {
    if (!is_provable(gap) || (!gap.table.empty() && gap.table != table)) return false;
    const auto proof = proofs_.find(gap.number);
    return proof == proofs_.end() || !proof->second.counted.contains(table);
  });
}

void GapVerdicts::take_census(const std::string& table, const TableCensus& census) {
  const std::string doubt = census.doubt();
  for (auto& [number, proof] : proofs_) {
    if (!proof.counts(table)) continue;
    (proof.writers_ended ? proof.counted : proof.counted_early).insert(table);
    if (!doubt.empty()) keep_open(number, doubt);
  }
  if (std::optional<Gap> gap = census.belated_gap()) reopen(std::move(*gap));
}

// Each census finds the gap again until the next point is stored.
void GapVerdicts::reopen(Gap gap) {
  const auto covers = [&gap](const Gap& known) {
    return known.kind == Gap::Kind::possible && known.rows_may_be_gone &&
           (known.table.empty() || known.table == gap.table) && known.from <= gap.until &&
           known.until >= gap.from;
  };
  if (std::ranges::any_of(book_.gaps(), covers)) return;
  note_(gap_alarm(gap, "events may be missing: " + gap.cause));
  book_.open(std::move(gap));
}

void GapVerdicts::keep_open(std::int64_t number, const std::string& doubt) {
  std::optional<Gap> gap = find(number);
  if (!gap || gap->rows_may_be_gone) return;
  gap->rows_may_be_gone = true;
  gap->cause = one_line_of(gap->cause + "; " + doubt, GapBook::kCauseBytesMax);
  book_.update(*gap);
  note_({LogLevel::warn,
         "a possible gap stays open, because " + doubt,
         {{"gap", std::to_string(number)}, {"hint", gap_remedy(*gap).text}}});
}

void GapVerdicts::prepare(TableSweep::Order& order) const {
  const std::string& table = order.table.outbox;
  if (const std::optional<Gap> gap = missing_in(table)) {
    order.gap = seconds_of(*gap);
    order.accepts_gap = gap->is_accepted;
    if (gap->is_accepted && reported_.contains(gap->number)) {
      order.reported = reported_.at(gap->number);
    }
  }
  order.holds_missing = book_.held_until(table).has_value();
  for (const auto& [number, proof] : proofs_) {
    if (!proof.needs(table)) continue;
    order.keeps_receipts = true;
    order.is_audit |= proof.writers_ended && !proof.audited.contains(table);
  }
}

bool GapVerdicts::take_sweep(const TableSweep& sweep) {
  const TableSweep::Order& order = sweep.order();
  const std::string& table = order.table.outbox;
  for (auto& [number, proof] : proofs_) {
    if (order.is_audit && proof.writers_ended && proof.needs(table)) proof.audited.insert(table);
  }
  std::optional<Gap> known = missing_in(table);
  if (known && known->is_accepted) {
    // An acceptance covers the span that the operator saw, so the gap must not grow meanwhile.
    if (!order.accepts_gap) return false;
    book_.close(std::exchange(known, std::nullopt)->number);
  }
  const MissingRows& found = sweep.missing();
  if (found.count == 0) return false;
  Gap gap = known.value_or(Gap());
  if (!known) {
    gap.kind = Gap::Kind::missing;
    gap.table = table;
    gap.from = WallTime::max();
    gap.found_at = WallTime(std::chrono::microseconds(found.found_at_us));
  }
  const std::int64_t more = found.count - (gap.rows_may_be_gone ? 0 : gap.rows);
  gap.cause = "rows in the table have no receipt";
  gap.rows_may_be_gone = false;
  if (more > 0) gap.decision = Gap::Decision::none;
  gap.rows = found.count;
  gap.rows_found += std::max<std::int64_t>(more, 0);
  gap.from = std::min(gap.from, shown_time(found.span.first));
  gap.until = std::max(gap.until, shown_time(found.span.last));
  // A gap that grows gets a new number, so that its old one accepts no row that nobody has seen.
  if (known && (more > 0 || gap.from != known->from || gap.until != known->until)) {
    book_.close(std::exchange(known, std::nullopt)->number);
  }
  known ? book_.update(gap) : book_.open(gap);
  reported_[known ? gap.number : book_.gaps().back().number] = found.hashes;
  if (more > 0) {
    note_(gap_alarm(gap, "rows are missing: the slot has passed them, and they have no receipt"));
  }
  return more > 0;
}

std::string GapVerdicts::next_evidence_sql(const TableReceipts& table, std::int64_t& number) const {
  const std::optional<Gap> missing = missing_in(table.outbox);
  if (missing) {
    return std::exchange(number, -1) == 0 ? repaired_rows_sql(table, *missing) : std::string();
  }
  for (auto next = proofs_.upper_bound(number); next != proofs_.end(); ++next) {
    const Proof& proof = next->second;
    if (!proof.needs(table.outbox) || !proof.audited.contains(table.outbox)) continue;
    number = next->first;
    return deleted_rows_sql(table, proof.gap);
  }
  return {};
}

void GapVerdicts::take_evidence(const std::string& table, std::int64_t number,
                                const QueryResult& rows) {
  const auto proof = proofs_.find(number);
  if (proof == proofs_.end()) {
    if (auto gap = missing_in(table)) take_repair(*gap, rows.number(0, "repaired").value_or(0));
    return;
  }
  const auto is = [&rows](const char* column) { return rows.is_true(0, column); };
  if (std::optional<Gap> gap = find(number); gap && is("has_deleted")) {
    gap->rows_may_be_gone = true;
    book_.update(*gap);
  } else if (!is("has_earlier")) {
    proof->second.complete.insert(table);
  }
}

void GapVerdicts::take_repair(Gap gap, std::int64_t repaired) {
  if (repaired >= gap.rows_found) {
    book_.close(gap.number);
    note_({LogLevel::info,
           "a gap is filled: its missing rows were sent",
           {{"gap", std::to_string(gap.number)}, {"table", gap.table}}});
    return;
  }
  gap.rows = gap.rows_found - repaired;
  gap.cause = "rows without a receipt have left the table";
  if (!std::exchange(gap.rows_may_be_gone, true)) {
    note_(gap_alarm(gap, "missing rows were deleted or changed before they were sent"));
  }
  book_.update(gap);
}

void GapVerdicts::end_round(const TableDirectory& directory) {
  const auto& tables = directory.tables();
  for (const auto& each : proofs_) {
    const Proof& proof = each.second;
    for (const auto& [table, doubt] : directory.dropped_since(proof.gap.from)) {
      if (proof.needs(table)) keep_open(each.first, doubt);
    }
    const auto is_open = [&proof](const auto& table) {
      return !table.second.is_absent && proof.needs(table.first);
    };
    if (proof.complete.empty() || std::ranges::any_of(tables, is_open)) continue;
    if (find(each.first) != proof.gap) continue;
    book_.close(each.first);
    note_({LogLevel::info,
           "a possible gap is closed: every row that is still in the table has its receipt",
           {{"gap", std::to_string(each.first)}}});
  }
  // No sweep comes to record the acceptance for a table that has no receipts any more.
  for (const Gap& gap : std::vector<Gap>(book_.gaps())) {
    const auto table = tables.find(gap.table);
    if (gap.is_accepted &&
        (table == tables.end() || table->second.is_absent || !table->second.definition)) {
      book_.close(gap.number);
    }
  }
}

}  // namespace outrider
