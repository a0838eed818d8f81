#include "commands/inbox/inbox_letters.h"

#include <fmt/format.h>

#include <chrono>
#include <string_view>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/sqlstate.h"

namespace outrider {
namespace {

/// A statement may have to read or change millions of letters.
constexpr std::chrono::hours kInboxStatementMax{1};

constexpr std::string_view kInboxPageSql = R"(
SELECT number, consumer, state, waits_for, event_id, event_type, key, attempts, error, error_code,
  topic, partition, record_offset, payload_bytes,
  to_char(stored_at, '{time}') AS stored_at,
  to_char(failed_at, '{time}') AS failed_at,
  floor(extract(epoch FROM now() - stored_at))::bigint AS age_seconds
FROM outrider.list_inbox_letters()
WHERE {filters} AND {state}
LIMIT {size})";

constexpr std::string_view kInboxTallySql = R"(
SELECT count(*) FILTER (WHERE is_selected) AS selected,
  max(number) FILTER (WHERE is_selected) AS last,
  count(*) FILTER (WHERE NOT is_selected AND state <> 'failed') AS passed_over
FROM (SELECT number, state, {state} AS is_selected
      FROM outrider.list_inbox_letters()
      WHERE {filters}) letter)";

// The letters are chosen before the first is changed, because a change alters the state of others.
constexpr std::string_view kInboxChangeSql = R"(
WITH chosen AS MATERIALIZED (
  SELECT number
  FROM outrider.list_inbox_letters()
  WHERE {filters} AND {state})
SELECT count(*) AS count,
  string_agg(number::text, ',') FILTER (WHERE {by_number}) AS numbers
FROM chosen
WHERE outrider.{function}(number))";

constexpr std::string_view kInboxTimeFormat = R"(YYYY-MM-DD"T"HH24:MI:SS.MS"Z")";

constexpr std::string_view kInboxGapsSql = R"(
SELECT number, consumer, topic, partition, first_offset, last_offset,
  to_char(last_record_at, '{time}') AS last_record_at,
  to_char(found_at, '{time}') AS found_at
FROM outrider.inbox_gaps
WHERE accepted_at IS NULL AND {filters}
ORDER BY number)";

constexpr std::string_view kInboxAcceptSql = R"(
WITH chosen AS MATERIALIZED (SELECT number FROM outrider.inbox_gaps WHERE {filters} ORDER BY number)
SELECT number FROM chosen WHERE outrider.accept_inbox_gap(number))";

std::string inbox_filters_sql(const InboxSelection& selection) {
  std::string sql = fmt::format("number > {} AND number <= {}", selection.after, selection.last);
  if (!selection.numbers.empty()) {
    sql += " AND number IN (" + letter_numbers_text(selection.numbers) + ")";
  }
  if (!selection.consumer.empty()) sql += " AND consumer = " + quote_literal(selection.consumer);
  if (!selection.type.empty()) sql += " AND event_type = " + quote_literal(selection.type);
  return sql;
}

std::string inbox_state_sql(const InboxSelection& selection) {
  return selection.state.empty() ? "true" : "state = " + quote_literal(selection.state);
}

/// The general remedies for these codes are about a relay and its outbox.
Error inbox_refusal(const ServerError& refusal) {
  const auto with = [&refusal](std::string_view what, std::string hint) {
    Error error = classify_server_error(what, refusal);
    error.hint = std::move(hint);
    return error;
  };
  const std::string install =
      "outrider init --only inbox --app-role ROLE --apply --dsn ADMINISTRATOR";
  if (is_in_class(refusal.sqlstate, {"3F000", "42P01", "42883", "42703"})) {
    return with("this database has no table for an inbox's dead letters or gaps",
                "give the consumer's database in --dsn; to make the table there, run " + install);
  }
  if (refusal.sqlstate == "42501") {
    return with("this role lacks a right to the inbox's dead letters",
                "give the consumer's own role in --dsn, or grant the rights with " + install);
  }
  if (refusal.sqlstate == "55P03") {
    return with("nothing was changed, because another transaction holds a dead letter or its table",
                "a consumer is probably trying that letter: run the command again when it is done; "
                "if it hangs, restart it, or end its session with pg_terminate_backend(), which "
                "rolls the try back and keeps the letter");
  }
  if (refusal.sqlstate == "25006") {
    return with("nothing was changed", "give the primary server of the consumer in --dsn");
  }
  if (refusal.sqlstate == "22P05") {
    return with("the database's encoding lacks a character of --consumer or --type",
                "select the letters by their numbers, as outrider inbox list shows them");
  }
  return with("nothing was changed, because the statement was refused", "run the command again");
}

}  // namespace

std::string letter_numbers_text(const std::set<std::int64_t>& numbers) {
  return join(numbers, ", ", [](std::int64_t number) { return std::to_string(number); });
}

Result<QueryResult> InboxLetters::ask(const std::string& sql) {
  OUTRIDER_TRY(session_.send(sql, kInboxStatementMax));
  OUTRIDER_TRY(Answer answer, session_.receive());
  if (answer.error) return fail(inbox_refusal(*answer.error));
  return std::move(answer.rows);
}

Result<QueryResult> InboxLetters::page(const InboxSelection& selection, std::size_t size) {
  // With a filter that looks rare, the planner would sort the rest of the table for every page.
  OUTRIDER_TRY(ask("BEGIN; SET LOCAL enable_sort = off"));
  OUTRIDER_TRY(QueryResult rows, ask(fmt::format(kInboxPageSql, fmt::arg("time", kInboxTimeFormat),
                                                 fmt::arg("filters", inbox_filters_sql(selection)),
                                                 fmt::arg("state", inbox_state_sql(selection)),
                                                 fmt::arg("size", size))));
  OUTRIDER_TRY(ask("COMMIT"));
  return rows;
}

Result<QueryResult> InboxLetters::open_gaps(const InboxSelection& selection) {
  return ask(fmt::format(kInboxGapsSql, fmt::arg("time", kInboxTimeFormat),
                         fmt::arg("filters", inbox_filters_sql(selection))));
}

Result<QueryResult> InboxLetters::accept_gaps(const InboxSelection& selection) {
  return ask(fmt::format(kInboxAcceptSql, fmt::arg("filters", inbox_filters_sql(selection))));
}

Result<InboxTally> InboxLetters::tally(const InboxSelection& selection) {
  OUTRIDER_TRY(const QueryResult rows,
               ask(fmt::format(kInboxTallySql, fmt::arg("filters", inbox_filters_sql(selection)),
                               fmt::arg("state", inbox_state_sql(selection)))));
  return InboxTally{.selected = rows.number(0, "selected").value_or(0),
                    .last = rows.number(0, "last").value_or(0),
                    .passed_over = rows.number(0, "passed_over").value_or(0)};
}

Result<InboxChanged> InboxLetters::change(InboxChange what, const InboxSelection& selection) {
  const char* function = what == InboxChange::retry ? "retry_inbox_letter" : "discard_inbox_letter";
  // Without BEGIN, the server would commit a long statement even after Ctrl-C.
  OUTRIDER_TRY(ask("BEGIN"));
  OUTRIDER_TRY(const QueryResult rows,
               ask(fmt::format(kInboxChangeSql, fmt::arg("filters", inbox_filters_sql(selection)),
                               fmt::arg("state", inbox_state_sql(selection)),
                               fmt::arg("by_number", !selection.numbers.empty()),
                               fmt::arg("function", function))));
  if (Result<QueryResult> committed = session_.query("COMMIT"); !committed) {
    committed.error().hint = "outrider inbox list shows whether the letters were changed";
    return fail(std::move(committed).error());
  }
  InboxChanged changed{rows.number(0, "count").value_or(0), selection.numbers};
  const std::string found = rows.text(0, "numbers");
  for (const std::string_view number : split_at(found, ',')) {
    changed.unknown.erase(parse_number(number).value_or(0));
  }
  return changed;
}

}  // namespace outrider
