#include "postgres/polling/backlog_notice.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>

#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/time_proposal.h"
#include "postgres/polling/usual_names.h"

namespace outrider {
namespace {

/// Returns the SQL for the time at which a row was written, which is NULL if that is unknown.
std::string backlog_time_sql(const PolledTable& table, const ColumnTraits* time) {
  if (time == nullptr) return "NULL::timestamptz";
  const std::string name = quote_identifier(time->name);
  return fmt::format("CASE WHEN {} THEN {} END", is_real_time_sql(name), table.instant_sql(*time));
}

std::string backlog_counts_sql(const PolledTable& table, const ColumnTraits* time) {
  const std::vector<ColumnTraits>& columns = table.table.description.columns;
  const auto attempts = std::ranges::find_if(columns, looks_like_attempts);
  const std::string given_up = given_up_sql(columns);
  std::string waits = table.waits();
  if (table.book.notes_refusals()) {
    waits += " AND (attempts > 0 AND retry_after = 'infinity') IS NOT TRUE";
  }
  return fmt::format(
      R"(SELECT count(*) AS waiting,
  date_trunc('second', now() - min({time})) AS oldest,
  date_trunc('second', now() - max({time})) AS newest,
  count(*) FILTER (WHERE {given_up}) AS given_up,
  count(*) FILTER (WHERE {attempts} > 0) AS tried,
  max({attempts}) AS attempts
FROM {table}
WHERE {waits})",
      fmt::arg("time", backlog_time_sql(table, time)),
      fmt::arg("given_up", given_up.empty() ? "false" : given_up),
      fmt::arg("attempts", attempts == columns.end() ? "0" : quote_identifier(attempts->name)),
      fmt::arg("table", quote_table_name(table.table.name)), fmt::arg("waits", waits));
}

}  // namespace

std::optional<Error> backlog_notice(SqlSession& session, const PolledTable& table,
                                    const PipelineConfig& pipeline) {
  const std::string name = quote_table_name(table.table.name);
  Error notice{
      ErrorKind::configuration,
      fmt::format("polling will send all waiting rows of {}, which init could not count", name),
      fmt::format("before the first start, mark or delete any that must not be sent: SELECT * "
                  "FROM {} WHERE {}",
                  name, table.filter.empty() ? table.book.waits() : table.waits()),
      {}};
  const TimeProposal times(session, table.table.name, table.table.description, pipeline);
  const QueryResult counts = brief_look(session, backlog_counts_sql(table, times.insertion_time()));
  if (counts.rows.empty()) return notice;
  const auto figure = [&counts](const char* column) { return counts.text(0, column); };
  if (figure("waiting") == "0") return std::nullopt;
  notice.message =
      fmt::format("polling will send {} row(s) that wait in {}", figure("waiting"), name);
  if (counts.value(0, "oldest")) {
    notice.message += fmt::format("; their age is {} to {}", figure("newest"), figure("oldest"));
  }
  if (figure("given_up") != "0") {
    notice.message += fmt::format("; {} look cancelled or given up on", figure("given_up"));
  }
  if (figure("tried") != "0") {
    notice.message += fmt::format(
        "; {} have failed up to {} times, so an earlier poller may have given up on them",
        figure("tried"), figure("attempts"));
  }
  return notice;
}

}  // namespace outrider
