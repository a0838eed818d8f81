#include "postgres/catalog/near_matches.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr int kTurnsPerNearMatchCheck = 5;
/// The pause after the query is at least this many times as long as the query was.
constexpr int kPausePerNearMatchCheck = 100;

/// Returns a FROM item with the rows of pg_class that may have a pattern's table name in any case.
/// The index is in byte order, so each spelling of the first three letters gives a narrow range.
std::string tables_in_any_case(const TableRule& rule) {
  constexpr unsigned kLetters = 3;
  std::set<std::string> ranges;
  for (const QualifiedName& scope : rule.scopes()) {
    if (scope.table.empty()) return "pg_class";
    for (unsigned capitals = 0; capitals < 1U << kLetters; ++capitals) {
      std::string low = to_upper(scope.table);
      std::string high = to_lower(scope.table);
      for (unsigned i = 0; i < kLetters && i < low.size(); ++i) {
        low[i] = high[i] = ((capitals >> i) & 1U) != 0 ? low[i] : high[i];
      }
      ranges.insert(fmt::format("({}, {})", quote_literal(low), quote_literal(high)));
    }
  }
  return fmt::format(
      R"((VALUES {ranges}) r(low, high),
  LATERAL (
    SELECT oid, relname, relnamespace, relkind
    FROM pg_class
    WHERE relname BETWEEN low::name AND high::name
    OFFSET 0))",
      fmt::arg("ranges", join(ranges, ", ")));
}

}  // namespace

// The statistics count DDL without a read of the catalog. They stand still on a standby, so the
// version also changes every ten minutes.
std::string near_matches_sql(const TableRule& rule, const std::string& seen) {
  return fmt::format(
      R"(SET LOCAL search_path = pg_catalog;
SET LOCAL enable_seqscan = off;
SELECT version, near.*
FROM (
  SELECT concat(
    floor(date_part('epoch', now()) / 600), ' ',
    sum(
      pg_stat_get_tuples_inserted(t) + pg_stat_get_tuples_updated(t) +
        pg_stat_get_tuples_deleted(t))) AS version
  FROM unnest(ARRAY['pg_class', 'pg_namespace']::regclass[]) t) v
LEFT JOIN LATERAL (
    SELECT DISTINCT nspname, relname
    FROM {tables} c,
      LATERAL (SELECT nspname FROM pg_namespace WHERE oid = relnamespace OFFSET 0) n
    WHERE version <> {seen}
      AND relkind IN ('r', 'p')
      AND (nspname || '.' || relname) ~* {pattern}
      AND (nspname || '.' || relname) !~ {pattern}
      AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid OFFSET 0)
    ORDER BY 1, 2
    LIMIT {limit}) near
  ON true)",
      fmt::arg("tables", tables_in_any_case(rule)), fmt::arg("seen", quote_literal(seen)),
      fmt::arg("pattern", quote_literal(rule.regex())),
      fmt::arg("limit", rule.names().size() + 100));
}

std::vector<Error> take_near_matches(const QueryResult& rows, const TableRule& rule,
                                     const OtherPipelines& others) {
  std::vector<Error> problems;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const QualifiedName table{rows.text(row, "nspname"), rows.text(row, "relname")};
    if (table.table.empty() || rule.lists(table) || others.own(table)) continue;
    const std::string name = quote_table_name(table);
    problems.push_back(
        {ErrorKind::configuration,
         fmt::format("table {} differs from a pattern in outbox.tables only by case, so its rows "
                     "are not relayed; they stay in the table",
                     name),
         fmt::format("add {} to outbox.tables, run outrider init --apply and outrider reload, and "
                     "then send its earlier rows with outrider republish; if it is not an outbox, "
                     "add it to outbox.exclude_tables",
                     quote_doubling(name, '\'')),
         "TABLE_NOT_MATCHED"});
  }
  return problems;
}

NearMatchWatch::NearMatchWatch(TableRule rule, const SourceConfig& source, NoteSink note)
    : rule_(std::move(rule)),
      interval_(kTurnsPerNearMatchCheck * std::chrono::milliseconds(source.watch_interval_ms)),
      note_(std::move(note)) {}

void NearMatchWatch::set_other_pipelines(OtherPipelines others) {
  others_ = std::move(others);
  version_.clear();
}

std::string NearMatchWatch::ask(Now now) {
  asked_at_ = now.mono;
  next_ = now.mono + interval_;
  return near_matches_sql(rule_, version_);
}

void NearMatchWatch::take(const Answer& answer, Now now) {
  if (answer.error || answer.rows.rows.empty()) return;
  const std::string version = answer.rows.text(0, "version");
  if (std::exchange(version_, version) == version) return;
  next_ = std::max(next_, now.mono + kPausePerNearMatchCheck * (now.mono - asked_at_));
  const std::vector<Error> told =
      std::exchange(problems_, take_near_matches(answer.rows, rule_, others_));
  for (const Error& problem : problems_) {
    if (std::ranges::count(told, problem.message, &Error::message) == 0) {
      note_({LogLevel::warn, problem.message, {{"hint", problem.hint}}});
    }
  }
}

std::vector<Error> NearMatchWatch::added_to(std::vector<Error> others) const {
  others.insert(others.end(), problems_.begin(), problems_.end());
  return others;
}

}  // namespace outrider
