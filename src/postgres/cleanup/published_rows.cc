#include "postgres/cleanup/published_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// The assumed maximum distance from a transaction's xid to those of its subtransactions.
constexpr int kSubtransactionDistanceMax = 1'000;
/// Transaction ids can be compared only if they are closer than this.
constexpr std::int64_t kComparableXids = std::int64_t{1} << 31U;

std::string xid_literal(const std::string& xid) {
  return fmt::format("{}::pg_catalog.xid", quote_literal(xid));
}

/// Returns the SQL condition that a row was written by the recent transaction `xid_sql` or a later
/// one. An xmin that seems to be in the future is excluded: it belongs to a very old frozen row,
/// which kept its xmin across wraparound.
std::string written_since(const std::string& xid_sql) {
  return fmt::format(
      R"((pg_catalog.age(o.xmin) <= pg_catalog.age({xid})
 AND pg_catalog.age(o.xmin) > (
   SELECT pg_catalog.age(
     pg_catalog.xid(pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot()))))))",
      fmt::arg("xid", xid_sql));
}

/// Returns the SQL condition that a row was written after its table became a partition or child of
/// the outbox table. With `recheck`, it must also not have been reattached since the catalog query.
std::string written_as_member(std::span<const CleanupMember> members, bool recheck) {
  std::string settled = "0";
  std::string recent;
  std::string unchanged;
  for (const CleanupMember& member : members) {
    if (member.since_xid.empty()) {
      settled += ", " + member.oid;
    } else {
      recent += fmt::format(" WHEN {} THEN {}", member.oid, xid_literal(member.since_xid));
    }
    if (recheck && !member.attached_by.empty()) {
      unchanged += fmt::format(" AND (o.tableoid <> {} OR {} = {})", member.oid,
                               attached_by_sql(member.oid), quote_literal(member.attached_by));
    }
  }
  std::string sql = fmt::format("o.tableoid IN ({})", settled);
  if (!recent.empty()) {
    const std::string since = fmt::format("CASE o.tableoid{} END", recent);
    sql += fmt::format(" OR {} AND o.xmin <> {}", written_since(since), since);
  }
  return fmt::format("({}){}", sql, unchanged);
}

/// Returns the SQL condition that polling has marked the row. With `recheck`, the statement also
/// verifies that new rows still lack the mark, because a default added since we read the
/// catalog would make unsent rows look processed.
std::string marked_by_polling(const CleanupTable& table, std::span<const CleanupMember> members,
                              bool recheck) {
  if (!table.marks || table.is_shared) return "false";
  if (!recheck) return table.marks->is_sent;
  std::vector<std::string> oids{table.oid};
  for (const CleanupMember& member : members) oids.push_back(member.oid);
  return fmt::format(
      R"({is_sent}
  AND (
    SELECT pg_catalog.bool_and({starts_unsent})
    FROM pg_catalog.pg_attribute a
    WHERE attrelid IN ({tables}) AND attname = {column}))",
      fmt::arg("is_sent", table.marks->is_sent),
      fmt::arg("starts_unsent", table.marks->starts_unsent), fmt::arg("tables", join(oids, ", ")),
      fmt::arg("column", quote_literal(table.marks->column)));
}

/// Returns the SQL condition that a row was not written by the transaction that added its table to
/// the publication, because such a row may never have been streamed. SQL cannot look up a
/// subtransaction's parent, so a row also counts as that transaction's if its xmin follows closely
/// and its cmin is among that transaction's command ids. A false match only keeps the row.
std::string written_once_published(const CleanupMembership& membership) {
  std::string sql = fmt::format("o.xmin <> {}", xid_literal(membership.xid));
  if (membership.first_command < membership.end_command) {
    sql += fmt::format(
        R"( AND NOT (
  (pg_catalog.age({xid})::bigint - pg_catalog.age(o.xmin)) & 4294967295 BETWEEN 1 AND {distance}
  AND o.cmin::text::bigint BETWEEN {first_command} AND {last_command}))",
        fmt::arg("xid", xid_literal(membership.xid)),
        fmt::arg("distance", kSubtransactionDistanceMax),
        fmt::arg("first_command", membership.first_command),
        fmt::arg("last_command", membership.end_command - 1));
  }
  return sql;
}

std::string later_than_noted(const CleanupTable& table, const NotedTime& noted, bool recheck) {
  const KeptTimes kept = noted.times_for(table.oid);
  const std::string time = row_time_sql(table);
  std::string sql =
      fmt::format("{0} > {1}::timestamptz AND {0} < 'infinity'", time, quote_literal(kept.until));
  if (!kept.ahead_from.empty()) {
    sql += fmt::format(" AND {} NOT BETWEEN {}::timestamptz AND {}::timestamptz", time,
                       quote_literal(kept.ahead_from), quote_literal(kept.ahead_to));
  }
  if (recheck && noted.stamps && noted.stamps->contains(table.oid)) {
    sql += fmt::format(
        R"( AND (
  SELECT pg_catalog.concat_ws('.', attnum, atttypid, xmin)
  FROM pg_catalog.pg_attribute
  WHERE attrelid = {table} AND attname = {column}) = {stamp})",
        fmt::arg("table", table.oid), fmt::arg("column", quote_literal(table.time.name)),
        fmt::arg("stamp", quote_literal(table.time.stamp())));
  }
  return sql;
}

/// Returns the SQL condition that a row is newer than `origin`. A timestamp without a zone gets a
/// 14-hour margin, because it may be local time. Future-dated rows are excluded, because they may
/// have been written at any time.
std::string later_than_origin(const CleanupTable& table, const ServerMoment& origin) {
  return fmt::format(
      R"({time} - interval '{zone} hours'
    BETWEEN pg_catalog.to_timestamp({origin_ms} / 1000.0) AND pg_catalog.now() + interval '1 minute'
  AND {written_since})",
      fmt::arg("time", row_time_sql(table)), fmt::arg("zone", table.time.lacks_zone() ? 14 : 0),
      fmt::arg("origin_ms", origin.time_ms),
      fmt::arg("written_since", written_since(xid_literal(
                                    std::to_string(static_cast<std::uint32_t>(origin.next_xid))))));
}

/// Returns false if a table's time column was replaced or possibly converted, which invalidates the
/// time ranges in `noted`; a pattern's match only loses its own. Otherwise stores the columns'
/// current versions in `noted`.
bool renew_stamps(NotedTime& noted, const CleanupFacts& facts) {
  std::map<std::string, std::string> stamps;
  for (const CleanupTable& table : facts.tables) {
    if (!noted.stamps) {
      if (noted.times_for(table.oid).until == "-infinity") continue;
      if (table.time.may_be_converted) return false;
      stamps[table.oid] = table.time.stamp();
      continue;
    }
    const auto known = noted.stamps->find(table.oid);
    if (known == noted.stamps->end()) continue;
    const std::string now = table.time.stamp();
    const bool same_column = known->second.starts_with(now.substr(0, now.rfind('.') + 1));
    const bool holds = known->second == now || (same_column && !table.time.may_be_converted);
    // Tolerate a changed time column while this clean-up round skips its table (locked, say), so
    // that it cannot block the other tables. A later round checks it again.
    if (!holds && !table.skipped) {
      if (!table.is_match) return false;
      noted.own_times[table.oid].clear();
      continue;
    }
    stamps[table.oid] = holds ? now : known->second;
  }
  // Remember the time column's version for a missing table, which may only be renamed temporarily.
  if (noted.stamps && facts.missing) stamps.merge(*noted.stamps);
  noted.stamps = std::move(stamps);
  return true;
}

bool origin_holds(const ServerMoment& origin, const CleanupFacts& facts) {
  const std::int64_t since = facts.next_xid - origin.next_xid;
  const auto is_altered = [&](const CleanupTable& table) {
    return table.time.altered_by - static_cast<std::uint32_t>(origin.next_xid) < since;
  };
  return origin.next_xid != 0 && since >= 0 && since < kComparableXids &&
         std::ranges::none_of(facts.tables, is_altered);
}

}  // namespace

CoveredRows covered_rows(const Coverage& coverage, const CleanupFacts& facts,
                         const std::string& time_column) {
  CoveredRows covered{coverage.older != OlderRows::unknown,
                      take_noted_time(coverage.rows_after, coverage.time_columns)};
  if (covered.noted.column != time_column || !renew_stamps(covered.noted, facts)) {
    covered.noted = {time_column, {}};
  }
  if (origin_holds(coverage.origin, facts)) covered.origin = coverage.origin;
  return covered;
}

CoveredRows removable_rows(const Coverage& coverage, const CleanupFacts& facts,
                           const std::string& time_column) {
  return {coverage.older == OlderRows::none, covered_rows(coverage, facts, time_column).noted};
}

void trust_examined_memberships(CleanupFacts& facts, std::int64_t since) {
  const std::int64_t span = facts.next_xid - since;
  if (since == 0 || span >= kComparableXids) return;
  for (CleanupTable& table : facts.tables) {
    const auto xid = parse_number<std::uint32_t>(table.membership.xid);
    if (xid && *xid - static_cast<std::uint32_t>(since) < span) table.membership = {};
  }
}

bool covers_some(const CoveredRows& covered, const CleanupTable& table) {
  return covered.all ||
         (table.time.is_time() && (covered.is_surveyed() || covered.origin.next_xid != 0));
}

std::string published_sql(const CleanupTable& table, std::span<const CleanupMember> members,
                          const CoveredRows& covered, const std::optional<std::string>& mark) {
  const bool recheck = mark.has_value();
  const std::string marked = marked_by_polling(table, members, recheck);
  if (!covers_some(covered, table)) return fmt::format("({})", marked);
  std::vector<std::string> tests;
  if (!covered.all) {
    tests.push_back(covered.is_surveyed() ? later_than_noted(table, covered.noted, recheck)
                                          : later_than_origin(table, covered.origin));
    // Exclude rows that polling failed to send before the pipeline switched to a slot. The slot
    // never saw them, whatever their timestamp says.
    if (table.marks && table.marks->counts_attempts) {
      tests.emplace_back("coalesce(o.attempts, 0) = 0");
    }
    if (table.has_refusals) {
      tests.emplace_back(
          R"(NOT EXISTS (
  SELECT FROM outrider.polling_refusals x
  WHERE x.relation = o.tableoid AND x.tid = o.ctid))");
    }
  }
  if (mark && !mark->empty()) tests.push_back(behind_mark_sql(*mark));
  if (!table.membership.xid.empty()) tests.push_back(written_once_published(table.membership));
  tests.push_back(written_as_member(members, recheck));
  return fmt::format("({} OR ({}))", marked, join(tests, " AND "));
}

std::string published_sql(const CleanupFacts& facts, std::size_t table,
                          const CoveredRows& covered) {
  std::vector<CleanupMember> members;
  for (const CleanupLeaf& leaf : facts.leaves) {
    if (leaf.table == table)
      members.insert(members.end(), leaf.members.begin(), leaf.members.end());
  }
  return published_sql(facts.tables[table], members, covered);
}

std::string published_value_sql(const CleanupFacts& facts, std::size_t table,
                                const CoveredRows& covered) {
  const CleanupTable& own = facts.tables[table];
  const bool has_own_time =
      own.time.is_time() && !(own.marks && own.time.name == own.marks->column);
  std::string marks;
  if (own.marks) marks = ", " + quote_always(own.marks->column);
  if (own.marks && own.marks->counts_attempts) marks += ", attempts";
  return fmt::format("(SELECT {} IS TRUE FROM (SELECT tableoid, ctid, xmin, cmin{}{}) o)",
                     published_sql(facts, table, covered), marks,
                     has_own_time ? ", " + quote_always(own.time.name) : "");
}

std::string behind_mark_sql(const std::string& mark) {
  return "NOT " + written_since(xid_literal(mark));
}

std::string row_time_sql(const CleanupTable& table) {
  const std::string column = "o." + quote_always(table.time.name);
  return table.time.lacks_zone() ? fmt::format("({} AT TIME ZONE 'UTC')", column) : column;
}

std::string attached_by_sql(const std::string& oid) {
  return fmt::format(
      R"((WITH RECURSIVE up AS (
   SELECT inhparent, xmin AS xid
   FROM pg_catalog.pg_inherits
   WHERE inhrelid = {table}
   UNION ALL
   SELECT i.inhparent, i.xmin
   FROM up,
     LATERAL (
       SELECT inhparent, xmin
       FROM pg_catalog.pg_inherits
       WHERE inhrelid = up.inhparent
       OFFSET 0) i)
 SELECT pg_catalog.string_agg(xid::text, ',' ORDER BY xid::text)
 FROM up))",
      fmt::arg("table", oid));
}

// Frozen pg_inherits rows are ignored, because a catalog check saw their ATTACH long ago. If the
// attached table had rows, that check reset Coverage, so those rows are protected from deletion by
// their timestamps instead of their xmin.
std::string last_attachment(std::string_view attached_by, std::uint32_t frozen_before,
                            std::uint32_t next_xid) {
  std::optional<std::uint32_t> last;
  for (const std::string_view text : split_at(attached_by, ',')) {
    const auto xid = parse_number<std::uint32_t>(text);
    if (!xid || *xid - frozen_before >= next_xid - frozen_before) continue;
    last = std::max(last.value_or(0), *xid - frozen_before);
  }
  return last ? std::to_string(*last + frozen_before) : std::string();
}

}  // namespace outrider
