#include "postgres/polling/mark_proposal.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <set>
#include <string_view>

#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polled_table.h"

namespace outrider {
namespace {

using Spellings = std::initializer_list<std::string_view>;

/// A column with more values is no status, and they are not printed.
constexpr std::size_t kStatusValuesMax = 12;
constexpr int kStatusRowsSampled = 1'000'000;

/// Whether `name` is one spelling of each part in turn, whatever its case and underscores.
bool is_spelt(std::string_view name, std::initializer_list<Spellings> parts) {
  std::string rest;
  for (const char c : name) {
    if (c != '_') rest += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  }
  for (const Spellings& part : parts) {
    const auto* found =
        std::ranges::find_if(part, [&](std::string_view word) { return rest.starts_with(word); });
    if (found == part.end()) return false;
    rest.erase(0, found->size());
  }
  return rest.empty();
}

bool means_sent(std::string_view name) {
  return is_spelt(
      name, {{"is", ""},
             {"processed", "published", "sent", "dispatched", "delivered", "relayed", "completion"},
             {"at", "on", "date", "time", ""},
             {"utc", ""}});
}

bool means_success(std::string_view value) {
  return means_sent(value) || is_spelt(value, {{"completed", "succeeded", "success", "done"}});
}

bool means_waiting(std::string_view value) {
  return is_spelt(value, {{"pending", "new", "created", "waiting", "ready", "queued", "scheduled",
                           "unsent", "unpublished", "notpublished", "unprocessed"}});
}

bool looks_like_status(const ColumnTraits& column) {
  return column.can_hold_status() &&
         is_spelt(column.name, {{"outbox", "publish", "delivery", "event", "message", ""},
                                {"status", "state"},
                                {"name", ""}});
}

bool looks_like_mark(const ColumnTraits& column) {
  const bool is_date = column.is_time() || column.type == kDateOid;
  // A time that every new row has tells when it was written.
  return means_sent(column.name) &&
         (is_date ? !column.not_null && column.default_value.starts_with("NULL")
                  : column.type == kBoolOid || column.is_integer());
}

std::set<std::string> status_values(SqlSession& session, const QualifiedName& table,
                                    const ColumnTraits& status) {
  std::set<std::string> values(status.labels.begin(), status.labels.end());
  if (const auto first = status.constant_default()) values.insert(*first);
  const QueryResult rows = brief_look(
      session, fmt::format("SELECT DISTINCT coalesce(left(v::text, 64), 'NULL') AS value FROM "
                           "(SELECT {} AS v FROM {} LIMIT {}) s LIMIT {}",
                           quote_always(status.name), quote_table_name(table), kStatusRowsSampled,
                           kStatusValuesMax + 1));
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

/// Where the marks are only guessed, a row waits unless one of the likely columns is set.
std::string unset_marks_sql(const std::vector<ColumnTraits>& columns) {
  std::vector<std::string> tests;
  for (ColumnTraits column : columns) {
    if (!looks_like_mark(column)) continue;
    // In such a column both NULL and 0 or false count as unset.
    column.not_null = false;
    column.has_default = true;
    Bookkeeping book;
    book.processed = column;
    tests.push_back(book.waits());
  }
  return tests.empty() ? "true" : join(tests, " AND ");
}

/// Fails if rows have a mark that looks like a placeholder for "not yet", which polling skips.
Result<> check_no_placeholders(SqlSession& session, const QualifiedName& table,
                               const Bookkeeping& book) {
  if (book.status || !book.processed) return {};
  if (!book.marks_with_time() && !book.processed->is_integer()) return {};
  const std::string column = quote_identifier(book.processed->name);
  const QueryResult rows = brief_look(
      session, fmt::format("SELECT v FROM (SELECT {} AS v FROM {} LIMIT {}) s WHERE v IS "
                           "NOT NULL AND NOT ({}) LIMIT 1",
                           column, quote_table_name(table), kStatusRowsSampled,
                           book.marks_with_time() ? is_real_time_sql("v") : "v >= 0"));
  if (rows.rows.empty()) return {};
  return fail(
      ErrorKind::configuration,
      fmt::format("rows of {} whose {} is {} are neither sent nor cleaned up",
                  quote_table_name(table), column, rows.text(0, "v")),
      fmt::format("if that value means that a row waits, write {} instead", book.waiting_value()));
}

}  // namespace

QueryResult brief_look(SqlSession& session, const std::string& sql) {
  const char* const settings =
      "SET LOCAL search_path = pg_catalog; SET LOCAL lock_timeout = '200ms'; "
      "SET LOCAL statement_timeout = '5s'; ";
  return session.query(settings + sql).value_or(QueryResult());
}

std::string MarkProposal::flags(const std::string& pipeline) const {
  std::vector<std::string> words;
  const auto set = [&](const char* option, const std::string& value) {
    words.push_back("--set " + shell_word(fmt::format("pipelines.{}.source.polling.{}={}", pipeline,
                                                      option, value)));
  };
  if (!marks.status_column.empty()) {
    set("status_column", marks.status_column);
    set("waiting_values", "[" + join(marks.waiting_values, ",") + "]");
    set("sent_value", marks.sent_value);
  }
  if (!marks.sent_column.empty()) set("sent_column", marks.sent_column);
  return join(words, " ");
}

std::string MarkProposal::note_on_others() const {
  if (other_values.empty()) return {};
  return fmt::format("; decide yourself about the rows whose {} is {}", marks.status_column,
                     join(other_values, " or "));
}

MarkProposal propose_marks(SqlSession& session, const QualifiedName& table,
                           const MarkConfig& named) {
  const auto columns = take_column_traits(brief_look(session, polled_table_sql(table)));
  const auto status = named.is_named()
                          ? std::ranges::find(columns, named.status_column, &ColumnTraits::name)
                          : std::ranges::find_if(columns, looks_like_status);
  std::set<std::string> values;
  if (status != columns.end()) values = status_values(session, table, *status);
  MarkProposal found{named, {}};
  MarkConfig& marks = found.marks;
  if (!named.is_named()) {
    if (status != columns.end()) marks = guess_status(*status, values);
    if (const auto mark = std::ranges::find_if(columns, looks_like_mark); mark != columns.end()) {
      // A status whose values say nothing about sending may belong to the event itself.
      if (marks.waiting_values.empty() || marks.sent_value.empty()) marks = {};
      marks.sent_column = mark->name;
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

std::optional<Error> advise_on_marks(SqlSession& session, const QualifiedName& table,
                                     const Bookkeeping& book, const PipelineConfig& pipeline) {
  const MarkConfig& named = pipeline.source.polling;
  if (Result<> checked = check_no_placeholders(session, table, book); !checked)
    return checked.error();
  const MarkProposal found = propose_marks(session, table, named);
  const std::string name = quote_table_name(table);
  if (named.is_named()) {
    if (found.other_values.empty()) return std::nullopt;
    return Error{ErrorKind::configuration,
                 fmt::format("rows of {} whose {} is {} are neither sent nor cleaned up", name,
                             named.status_column, join(found.other_values, " or ")),
                 "if such rows wait, add their value to source.polling.waiting_values; if they are "
                 "sent, check sent_value",
                 {}};
  }
  const auto& used = book.decider();
  if (found.column().empty() || (used && used->name == found.column())) return std::nullopt;
  return Error{
      ErrorKind::configuration,
      fmt::format("outbox table {} seems to mark its sent rows in column \"{}\", which polling "
                  "heeds only if it is named, so they may be sent again{}",
                  name, found.column(), found.note_on_others()),
      "if that is right, fill in any empty value and put these options in the configuration, or "
      "run init again with: " +
          found.flags(pipeline.name.empty() ? "0" : pipeline.name),
      {}};
}

}  // namespace outrider
