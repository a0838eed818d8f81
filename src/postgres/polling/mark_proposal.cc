#include "postgres/polling/mark_proposal.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polled_table.h"
#include "postgres/polling/proposed_setting.h"
#include "postgres/polling/time_proposal.h"
#include "postgres/polling/usual_names.h"
#include "postgres/table/row_sample.h"

namespace outrider {
namespace {

/// A column with more values is no status, and they are not printed.
constexpr std::size_t kStatusValuesMax = 12;
constexpr int kStatusRowsSampled = 1'000'000;

std::set<std::string> status_values(SqlSession& session, const QualifiedName& table,
                                    const ColumnTraits& status) {
  std::set<std::string> values(status.labels.begin(), status.labels.end());
  if (const auto first = status.constant_default()) values.insert(*first);
  const QueryResult rows = brief_look(
      session,
      fmt::format(
          R"(SELECT DISTINCT coalesce(left(v::text, 64), 'NULL') AS value
FROM (SELECT {status} AS v FROM {table} LIMIT {rows}) s
LIMIT {values})",
          fmt::arg("status", quote_always(status.name)), fmt::arg("table", quote_table_name(table)),
          fmt::arg("rows", kStatusRowsSampled), fmt::arg("values", kStatusValuesMax + 1)));
  if (rows.rows.size() > kStatusValuesMax) return values;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) values.insert(rows.text(row, "value"));
  return values;
}

MarkConfig guess_status(const ColumnTraits& status, const std::set<std::string>& values) {
  MarkConfig marks;
  marks.status_column = status.name;
  std::vector<std::string> sent;
  for (const std::string& value : values) {
    if (means_waiting(value) || value == status.constant_default()) {
      marks.waiting_values.push_back(value);
    } else if (means_success(value)) {
      sent.push_back(value);
    }
  }
  if (sent.size() == 1) marks.sent_value = sent.front();
  return marks;
}

/// Whether new rows get this mark from their default or their writer, so that none would be sent.
bool is_set_at_insertion(SqlSession& session, const QualifiedName& table, const ColumnTraits& mark,
                         const std::vector<ColumnTraits>& columns) {
  MarkConfig marks;
  marks.sent_column = mark.name;
  if (!Bookkeeping::of(columns, marks).new_rows_wait()) return true;
  const TableDescription description{columns};
  const std::vector<const ColumnTraits*> times = creation_time_candidates(description);
  if (!mark.is_time() || times.empty() || times.front()->type != mark.type) return false;
  const std::string values = fmt::format("{} AS mark, {} AS written", quote_always(mark.name),
                                         quote_always(times.front()->name));
  const QueryResult rows = brief_look(
      session, fmt::format(
                   R"(SELECT bool_and({is_set} AND (mark <= written) IS TRUE) AS is_always_set
FROM {sample} s)",
                   fmt::arg("is_set", is_real_time_sql("mark")),
                   fmt::arg("sample", row_sample_sql(table, values))));
  return !rows.rows.empty() && rows.is_true(0, "is_always_set");
}

/// Leaves out the columns that are only named like a mark. Polling heeds processed_at anyway.
std::vector<ColumnTraits> without_false_marks(SqlSession& session, const QualifiedName& table,
                                              const std::vector<ColumnTraits>& columns) {
  std::vector<ColumnTraits> kept = columns;
  std::erase_if(kept, [&](const ColumnTraits& column) {
    return looks_like_mark(column) && column.name != "processed_at" &&
           is_set_at_insertion(session, table, column, columns);
  });
  return kept;
}

/// Where the marks are only guessed, a row waits unless one of the likely columns is set.
std::string unset_marks_sql(const std::vector<ColumnTraits>& columns) {
  std::vector<std::string> tests;
  for (ColumnTraits column : columns) {
    if (!looks_like_mark(column)) continue;
    // In such a column both NULL and 0 or false count as unset.
    column.not_null = false;
    Bookkeeping book;
    book.processed = column;
    tests.push_back(book.waits());
  }
  return tests.empty() ? "true" : join(tests, " AND ");
}

/// Returns the options for a table whose sent rows have `mark`, and perhaps its flag or time too.
MarkConfig marks_around(const ColumnTraits& mark, const std::vector<ColumnTraits>& columns) {
  MarkConfig marks;
  marks.sent_column = mark.name;
  for (const ColumnTraits& other : columns) {
    if (looks_like_flag_and_time(mark, other)) {
      marks.sent_time_column = other.name;
    } else if (looks_like_flag_and_time(other, mark)) {
      marks.sent_column = other.name;
      marks.sent_time_column = mark.name;
    }
  }
  return marks;
}

std::string hint_to_adopt(const MarkProposal& found, const PipelineConfig& pipeline) {
  return "if that is right, fill in any empty value and put these options in the configuration, or "
         "run init again with: " +
         found.flags(pipeline);
}

Result<> check_marks_are_named(const QualifiedName& table, const Bookkeeping& book,
                               const MarkProposal& found, const PipelineConfig& pipeline) {
  const std::string name = quote_table_name(table);
  if (book.marks.is_named()) {
    if (found.other_values.empty()) return {};
    return fail(ErrorKind::configuration,
                fmt::format("rows of {} whose {} is {} are neither sent nor cleaned up", name,
                            book.marks.status_column, join(found.other_values, " or ")),
                "if such rows wait, add their value to source.polling.waiting_values; if they are "
                "sent, check sent_value");
  }
  const auto& used = book.decider();
  if (found.column().empty() || (used && used->name == found.column())) return {};
  return fail(
      ErrorKind::configuration,
      fmt::format("outbox table {} seems to mark its sent rows in column \"{}\", which polling "
                  "heeds only if it is named, so they may be sent again{}",
                  name, found.column(), found.note_on_others()),
      hint_to_adopt(found, pipeline));
}

Result<> check_flag_has_its_time(const QualifiedName& table, const Bookkeeping& book,
                                 const std::vector<ColumnTraits>& columns,
                                 const PipelineConfig& pipeline) {
  const bool marks = pipeline.source.polling.on_success == OnPublished::mark;
  if (!marks || book.status || !book.processed || book.sent_time) return {};
  const MarkProposal pair{marks_around(*book.processed, columns), {}};
  const Bookkeeping both = Bookkeeping::of(columns, pair.marks);
  if (!both.sent_time || !both.sent_time->is_checked || !both.processed->is_checked) return {};
  return fail(ErrorKind::configuration,
              fmt::format("a constraint of {} seems to tie \"{}\" to \"{}\", and polling sets only "
                          "one of them, so each start may send a batch that it cannot mark",
                          quote_table_name(table), both.processed->name, both.sent_time->name),
              hint_to_adopt(pair, pipeline));
}

/// With a status_column, the user has said which rows to send.
Result<> check_none_given_up(SqlSession& session, const QualifiedName& table,
                             const Bookkeeping& book, const std::vector<ColumnTraits>& columns) {
  const std::string given_up = given_up_sql(columns);
  if (book.status || given_up.empty()) return {};
  const std::string name = quote_table_name(table);
  const std::string rows = fmt::format("{} AND ({})", book.waits(), given_up);
  const std::string sql = fmt::format("SELECT 1 FROM {} WHERE {} LIMIT 1", name, rows);
  if (brief_look(session, sql).rows.empty()) return {};
  return fail(ErrorKind::configuration,
              fmt::format("rows of {} look cancelled or given up on, but have no mark of a sent "
                          "row, so polling WILL send them",
                          name),
              "to leave them out, name a source.polling.status_column, or mark or delete the rows "
              "WHERE " +
                  rows);
}

}  // namespace

std::string MarkProposal::flags(const PipelineConfig& pipeline) const {
  std::vector<std::string> words;
  const auto set = [&](const std::string& option, const std::string& value) {
    words.push_back(proposed_setting(pipeline, "source.polling." + option, value));
  };
  if (!marks.status_column.empty()) {
    set("status_column", marks.status_column);
    set("waiting_values", "[" + join(marks.waiting_values, ",") + "]");
    set("sent_value", marks.sent_value);
  }
  if (!marks.sent_column.empty()) set("sent_column", marks.sent_column);
  if (!marks.sent_time_column.empty()) set("sent_time_column", marks.sent_time_column);
  return join(words, " ");
}

std::string MarkProposal::note_on_others() const {
  if (other_values.empty()) return {};
  return fmt::format("; decide yourself about the rows whose {} is {}", marks.status_column,
                     join(other_values, " or "));
}

MarkProposal propose_marks(SqlSession& session, const QualifiedName& table,
                           const MarkConfig& named) {
  const auto all = take_column_traits(brief_look(session, polled_table_sql(table)));
  const auto columns = named.is_named() ? all : without_false_marks(session, table, all);
  const auto status = named.is_named()
                          ? std::ranges::find(columns, named.status_column, &ColumnTraits::name)
                          : std::ranges::find_if(columns, looks_like_status);
  std::set<std::string> values;
  if (status != columns.end()) values = status_values(session, table, *status);
  MarkProposal found{named, {}};
  found.columns = all;
  MarkConfig& marks = found.marks;
  if (!named.is_named()) {
    if (status != columns.end()) marks = guess_status(*status, values);
    if (const auto mark = std::ranges::find_if(columns, looks_like_mark); mark != columns.end()) {
      // A status whose values say nothing about sending may belong to the event itself.
      if (marks.waiting_values.empty() || marks.sent_value.empty()) marks = {};
      marks.sent_column = mark->name;
      // Polling may have set processed_at by itself, and then the flag of a sent row is unset.
      if (marks.status_column.empty() && mark->name != "processed_at") {
        marks = marks_around(*mark, columns);
      }
    }
  }
  for (const std::string& value : marks.waiting_values) values.erase(value);
  values.erase(marks.sent_value);
  if (!marks.status_column.empty()) found.other_values.assign(values.begin(), values.end());
  if (named.is_named() || (!marks.waiting_values.empty() && !marks.sent_value.empty())) {
    found.waits = Bookkeeping::of(columns, marks).waits();
  } else if (!marks.sent_value.empty()) {
    found.waits = fmt::format("{} IS DISTINCT FROM {}", quote_identifier(marks.status_column),
                              quote_literal(marks.sent_value));
  } else {
    found.waits = unset_marks_sql(columns);
  }
  return found;
}

std::vector<Error> advise_on_marks(SqlSession& session, const QualifiedName& table,
                                   const Bookkeeping& book, const PipelineConfig& pipeline) {
  std::vector<Error> advice;
  const auto note = [&advice](const Result<>& checked) {
    if (!checked) advice.push_back(checked.error());
  };
  const MarkProposal found = propose_marks(session, table, pipeline.source.polling);
  note(check_marks_are_named(table, book, found, pipeline));
  note(check_flag_has_its_time(table, book, found.columns, pipeline));
  note(check_none_given_up(session, table, book, found.columns));
  const TimeProposal times(session, table, {found.columns}, pipeline);
  for (const auto& each :
       {times.advice_on_due_time(found.waits), times.advice_on_insertion_time()}) {
    if (each) advice.push_back(*each);
  }
  return advice;
}

}  // namespace outrider
