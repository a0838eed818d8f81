#include "postgres/polling/due_zone.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <utility>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/proposed_setting.h"
#include "postgres/table/row_sample.h"

namespace outrider {
namespace {

/// What the sample says if its times are read in one zone.
struct ZoneReading {
  std::string zone;
  bool differs = false;     ///< From the configured zone, in some month.
  bool is_west = false;     ///< Of the configured zone.
  std::int64_t prompt = 0;  ///< Rows that were due at the moment of their insertion.
  std::int64_t recent = 0;  ///< Rows that were written, and due, in the last minutes.
  std::int64_t future = 0;  ///< Rows that would not have been written yet.

  bool is_alternative() const { return differs && future == 0; }
};

/// The rows of DueZoneTrial::statement(), in their order.
enum ZoneRank : std::uint8_t { kConfiguredZone, kExpectedZone, kWritersZone, kUtcZone };

constexpr std::int64_t kMinutesPerHour = 60;

// Our own session is pinned to UTC, so the zone is that of a role that may insert, or else that
// with which our session began. AT TIME ZONE reads CET and its kin without their summer time.
std::string writers_zone_sql(const QualifiedName& table) {
  return fmt::format(
      R"(SELECT CASE
    WHEN zone IN ('CET', 'MET') THEN 'Europe/Brussels'
    WHEN zone = 'EET' THEN 'Europe/Athens'
    WHEN zone = 'WET' THEN 'Europe/Lisbon'
    WHEN zone ~ '^[-+0-9]' THEN 'UTC' || zone
    ELSE zone
  END AS zone
FROM coalesce(
  (SELECT pg_catalog.split_part(setting, '=', 2)
   FROM pg_catalog.pg_db_role_setting s, pg_catalog.unnest(s.setconfig) setting
   WHERE setting ILIKE 'timezone=%'
     AND s.setdatabase IN (
       0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()))
     AND CASE
       WHEN s.setrole = 0 THEN true
       WHEN (SELECT rolsuper FROM pg_catalog.pg_roles WHERE oid = s.setrole) THEN false
       ELSE pg_catalog.has_any_column_privilege(s.setrole, {table}, 'INSERT')
     END
   ORDER BY s.setrole = 0, s.setdatabase = 0, s.setrole
   LIMIT 1),
  (SELECT reset_val FROM pg_catalog.pg_settings WHERE name = 'TimeZone')) zone)",
      fmt::arg("table", quote_literal(quote_table_name(table))));
}

/// The zone in which a column's default reads the clock, or else that of the writers.
std::string zone_of_default_sql(const ColumnTraits& column) {
  const std::string named = column.zone_of_default();
  return named.empty() ? "(SELECT zone FROM writers)" : quote_literal(named);
}

std::vector<ZoneReading> take_zone_readings(const QueryResult& rows) {
  std::vector<ZoneReading> readings;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto count = [&](const char* name) { return rows.number(row, name).value_or(0); };
    readings.push_back({rows.text(row, "zone"), rows.is_true(row, "differs"),
                        rows.is_true(row, "is_west"), count("prompt"), count("recent"),
                        count("future")});
  }
  return readings;
}

/// Returns the zone in which more rows were due at once than in the configured one, or null.
const ZoneReading* better_zone_reading(const std::vector<ZoneReading>& readings) {
  const ZoneReading* best = nullptr;
  std::int64_t most = readings[kConfiguredZone].prompt;
  for (const ZoneReading& reading : readings) {
    if (!reading.is_alternative() || reading.prompt <= most) continue;
    best = &reading;
    most = reading.prompt;
  }
  return best;
}

std::string reason_for_expected_zone(const ColumnTraits& column, const std::string& zone) {
  if (!column.zone_of_default().empty()) return "its default is the time in " + zone;
  if (column.defaults_to_clock()) {
    return "its default is the time in the writer's session, whose zone is " + zone;
  }
  return "the sessions that write it have the zone " + zone;
}

}  // namespace

DueZoneTrial::DueZoneTrial(QualifiedName table, DueTime due, const ColumnTraits* written)
    : table_(std::move(table)), due_(std::move(due)) {
  if (written != nullptr && written->name != due_.column.name) written_ = *written;
}

// `written` is the moment of a row's insertion, where that is known. If it has no zone either and
// equals the due time, both come from one clock. That tells no moment, but `local` has it then.
std::string DueZoneTrial::sample_sql() const {
  std::string written = "inserted";
  std::string same_clock = "false";
  if (written_ && written_->type == kTimestampOid) {
    same_clock = "due - inserted BETWEEN interval '-1 minute' AND interval '1 minute'";
    written = written_->defaults_to_clock()
                  ? "inserted AT TIME ZONE " + zone_of_default_sql(*written_)
                  : "NULL::timestamptz";
  }
  const std::string values =
      fmt::format("{} AS due, {} AS inserted", quote_always(due_.column.name),
                  written_ ? quote_always(written_->name) : "NULL::timestamptz");
  return fmt::format(
      R"(SELECT due,
  CASE WHEN NOT ({same_clock}) THEN {written} END AS written,
  CASE WHEN {same_clock} THEN due END AS local
FROM {sample} s
WHERE {has_due} AND {has_inserted})",
      fmt::arg("same_clock", same_clock), fmt::arg("written", written),
      fmt::arg("sample", row_sample_sql(table_, values)),
      fmt::arg("has_due", is_real_time_sql("due")),
      fmt::arg("has_inserted", is_real_time_sql("inserted")));
}

// `usual_minutes` is the distance between insertion and due time that most rows share.
std::string DueZoneTrial::statement() const {
  return fmt::format(
      R"(WITH writers AS ({writers}),
sample AS MATERIALIZED ({sample}),
zones (rank, zone) AS (
  VALUES (0, {configured}), (1, {expected}), (2, (SELECT zone FROM writers)), (3, 'UTC'))
SELECT zone, counted.*,
  EXISTS (
    SELECT FROM pg_catalog.generate_series(
      pg_catalog.now(), pg_catalog.now() + interval '1 year', interval '1 month') moment
    WHERE moment AT TIME ZONE zone <> moment AT TIME ZONE {configured}) AS differs,
  pg_catalog.now() AT TIME ZONE zone < pg_catalog.now() AT TIME ZONE {configured} AS is_west,
  (SELECT pg_catalog.round(
      pg_catalog.date_part('epoch', due AT TIME ZONE {configured} - written) / 60)::bigint
   FROM sample
   GROUP BY 1
   HAVING 2 * pg_catalog.count(*) > (SELECT pg_catalog.count(*) FROM sample)) AS usual_minutes
FROM zones, LATERAL (
  SELECT
    pg_catalog.count(*) FILTER (WHERE due AT TIME ZONE zone - written
      BETWEEN interval '-1 minute' AND interval '1 minute') AS prompt,
    pg_catalog.count(*) FILTER (WHERE local AT TIME ZONE zone - pg_catalog.now()
      BETWEEN interval '-10 minutes' AND interval '5 minutes') AS recent,
    pg_catalog.count(*) FILTER (
      WHERE local AT TIME ZONE zone - pg_catalog.now() > interval '5 minutes') AS future
  FROM sample) counted
ORDER BY rank)",
      fmt::arg("writers", writers_zone_sql(table_)), fmt::arg("sample", sample_sql()),
      fmt::arg("configured", quote_literal(due_.zone.empty() ? "UTC" : due_.zone)),
      fmt::arg("expected", zone_of_default_sql(due_.column)));
}

// A due time that lies hours after its row's insertion may be meant so. Such rows therefore speak
// against a zone that the user has named only if the column's default would explain them.
std::optional<DueZoneDoubt> DueZoneTrial::doubt(const QueryResult& rows) const {
  const std::vector<ZoneReading> readings = take_zone_readings(rows);
  if (readings.size() <= kUtcZone) return std::nullopt;
  const ZoneReading& configured = readings[kConfiguredZone];
  const bool is_named = !due_.zone.empty();
  const bool has_clock = due_.column.defaults_to_clock();
  if (const ZoneReading* better = better_zone_reading(readings);
      better != nullptr && (!is_named || has_clock || better->is_west)) {
    return DueZoneDoubt{"its rows hold the time of their insertion in " + better->zone,
                        better->zone};
  }
  if (configured.future > 0) {
    const auto other = std::ranges::find_if(readings, &ZoneReading::is_alternative);
    return DueZoneDoubt{"some of its rows would then have been written in the future",
                        other == readings.end() ? "" : other->zone};
  }
  if (configured.prompt > 0 || configured.recent > 0) return std::nullopt;
  if (const ZoneReading& expected = readings[kExpectedZone];
      !is_named && expected.is_alternative()) {
    return DueZoneDoubt{reason_for_expected_zone(due_.column, expected.zone), expected.zone};
  }
  // A driver may give its sessions a zone of which the server's settings know nothing.
  const std::int64_t minutes = rows.number(0, "usual_minutes").value_or(0);
  const bool is_zone_offset = minutes % 15 == 0 && std::abs(minutes) >= kMinutesPerHour &&
                              std::abs(minutes) <= 14 * kMinutesPerHour;
  if (!is_zone_offset || (minutes > 0 && (is_named || !has_clock))) return std::nullopt;
  return DueZoneDoubt{fmt::format("most of its rows are then due {} minutes {} their insertion",
                                  std::abs(minutes), minutes < 0 ? "before" : "after"),
                      {}};
}

std::optional<Error> DueZoneTrial::warning(const QueryResult& rows,
                                           const PipelineConfig& pipeline) const {
  const std::optional<DueZoneDoubt> found = doubt(rows);
  if (!found) return std::nullopt;
  std::string hint =
      "name the zone in which the application writes that column in source.polling.due_zone, "
      "also if it is UTC";
  if (!found->zone.empty()) {
    hint += "; the evidence points to " +
            proposed_setting(pipeline, "source.polling.due_zone", found->zone);
  }
  return Error{ErrorKind::configuration,
               fmt::format("due column \"{}\" of {} has no time zone and is read as {}, but {}: no "
                           "event is lost, but each may be sent hours early or late",
                           due_.column.name, quote_table_name(table_),
                           due_.zone.empty() ? "UTC" : due_.zone, found->reason),
               std::move(hint),
               {}};
}

void DueZoneWatch::on_inspected(const QualifiedName& table, std::optional<DueZoneTrial> trial) {
  if (!trial) {
    tables_.erase(table);
  } else if (const auto known = tables_.find(table); known != tables_.end()) {
    known->second.trial = std::move(*trial);
  } else if (tables_.size() < kTablesMax) {
    tables_.emplace(table, Watched{std::move(*trial)});
  }
}

std::optional<MonoTime> DueZoneWatch::deadline() const {
  std::optional<MonoTime> first;
  for (const auto& [name, table] : tables_) first = earliest(first, table.next);
  return first;
}

std::string DueZoneWatch::ask(MonoTime now) {
  auto& [name, table] =
      *std::ranges::min_element(tables_, {}, [](const auto& each) { return each.second.next; });
  asked_ = name;
  table.next = now + kInterval;
  return "SET LOCAL statement_timeout = '1s'; " + table.trial.statement();
}

std::optional<Error> DueZoneWatch::take(const Answer& answer, const PipelineConfig& pipeline) {
  constexpr std::string_view kUndefinedTable = "42P01";
  if (answer.error) {
    if (answer.error->sqlstate == kUndefinedTable) tables_.erase(asked_);
    return std::nullopt;
  }
  Watched& table = tables_.at(asked_);
  std::optional<Error> found = table.trial.warning(answer.rows, pipeline);
  if (!found || std::exchange(table.warned_of, found->message) == found->message) return {};
  return found;
}

}  // namespace outrider
