#include "postgres/polling/time_proposal.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/due_time.h"
#include "postgres/polling/proposed_setting.h"
#include "postgres/polling/usual_names.h"
#include "postgres/table/row_sample.h"

namespace outrider {
namespace {

constexpr char kAdoptOption[] = "put this option in the configuration and run init again: ";

bool every_new_row_has_its_time(const ColumnTraits& column) {
  return column.defaults_to_clock() || (column.not_null && !column.constant_default());
}

Error insertion_time_proposal(const QualifiedName& table, const ColumnTraits& column,
                              const PipelineConfig& pipeline) {
  return {ErrorKind::configuration,
          fmt::format(
              "column \"{}\" of {} seems to say when a row was written, but is not named, so {}",
              column.name, quote_table_name(table),
              pipeline.source.mode == SourceMode::polling
                  ? "metrics and alerts cannot tell the age of a backlog"
                  : "the table has no receipts, and a lost slot cannot be recovered by them"),
          fmt::format("if that is right, {}{}", kAdoptOption,
                      proposed_setting(pipeline, "cleanup.time_column", column.name)),
          {}};
}

}  // namespace

struct TimeProposal::TimeCounts {
  std::int64_t rows = 0;
  std::int64_t nulls = 0;
  std::int64_t real = 0;        ///< Neither NULL nor a placeholder.
  std::int64_t ahead = 0;       ///< In the future, whatever the zone is.
  std::int64_t never = 0;       ///< A placeholder in the future.
  std::int64_t sent_ahead = 0;  ///< Ahead, although the row is marked as sent.
};

TimeProposal::TimeProposal(SqlSession& session, QualifiedName table, TableDescription description,
                           const PipelineConfig& pipeline)
    : session_(session),
      table_(std::move(table)),
      description_(std::move(description)),
      pipeline_(pipeline) {}

TimeProposal::TimeCounts TimeProposal::count_times(const ColumnTraits& column,
                                                   const std::string& waits) const {
  const std::string values =
      fmt::format("{} AS at, ({}) IS TRUE AS waits", quote_always(column.name), waits);
  const QueryResult counted = brief_look(
      session_,
      fmt::format(
          R"(SELECT count(*) AS rows,
  count(*) FILTER (WHERE at IS NULL) AS nulls,
  count(*) FILTER (WHERE is_real) AS real,
  count(*) FILTER (WHERE is_ahead) AS ahead,
  count(*) FILTER (WHERE is_ahead AND NOT is_real) AS never,
  count(*) FILTER (WHERE is_ahead AND NOT waits) AS sent_ahead
FROM (
  SELECT *, {is_real} AS is_real, at > now() + interval '{leeway}' AS is_ahead
  FROM {sample} s) judged)",
          fmt::arg("is_real", is_real_time_sql("at")),
          fmt::arg("leeway", column.type == kTimestampOid ? "14 hours 10 minutes" : "10 minutes"),
          fmt::arg("sample", row_sample_sql(table_, values))));
  if (counted.rows.empty()) return {};
  const auto count = [&counted](const char* name) { return counted.number(0, name).value_or(0); };
  return {count("rows"),  count("nulls"), count("real"),
          count("ahead"), count("never"), count("sent_ahead")};
}

// Without a row to go by, a column that may stay NULL needs a name that leaves no doubt.
const ColumnTraits* TimeProposal::tried_insertion_time() const {
  for (const ColumnTraits* column : creation_time_candidates(description_)) {
    if (column->constant_default()) continue;
    const TimeCounts counts = count_times(*column);
    const bool passes = counts.rows == 0
                            ? every_new_row_has_its_time(*column) || means_creation(column->name)
                            : counts.real == counts.rows && counts.ahead == 0;
    if (passes) return column;
  }
  return nullptr;
}

const ColumnTraits* TimeProposal::insertion_time() const {
  const ColumnTraits* named =
      description_.time(description_.insertion_time(pipeline_.cleanup.time_column));
  return named != nullptr ? named : tried_insertion_time();
}

std::optional<Error> TimeProposal::advice_on_insertion_time() const {
  const ColumnTraits* named = description_.find(pipeline_.cleanup.time_column);
  if (named != nullptr) return null_times_warning(*named);
  const ColumnTraits* tried = tried_insertion_time();
  if (tried == nullptr) return std::nullopt;
  return insertion_time_proposal(table_, *tried, pipeline_);
}

// Polling finds a row without its time, and may count the retention from the time of sending.
std::optional<Error> TimeProposal::null_times_warning(const ColumnTraits& named) const {
  if (pipeline_.source.mode == SourceMode::polling || !named.is_time() || named.not_null) return {};
  const TimeCounts counts = count_times(named);
  if (counts.nulls == 0) return std::nullopt;
  const ColumnTraits* other = tried_insertion_time();
  return Error{
      ErrorKind::configuration,
      fmt::format("column \"{}\" of {} (cleanup.time_column) is NULL in {} of {} sampled rows: "
                  "such rows are streamed, but after a lost slot they are not sent by themselves "
                  "or by republish --since, and the clean-up keeps them",
                  named.name, quote_table_name(table_), counts.nulls, counts.rows),
      other == nullptr
          ? "have the application set that column in every row, or name one that it does set"
          : fmt::format("every sampled row has \"{}\"; if that is the time of its insertion, {}{}",
                        other->name, kAdoptOption,
                        proposed_setting(pipeline_, "cleanup.time_column", other->name)),
      {}};
}

// A row that was sent before that time shows that the time is part of the event, like the day on
// which an invoice is due. With a placeholder in it, a row would never be sent.
const ColumnTraits* TimeProposal::tried_due_time(const std::string& waits) const {
  for (const ColumnTraits& column : description_.columns) {
    if (!looks_like_due_time(column) || column.constant_default() > "2999") continue;
    const TimeCounts counts = count_times(column, waits);
    if (counts.sent_ahead == 0 && 2 * counts.never <= counts.rows) return &column;
  }
  return nullptr;
}

std::optional<Error> TimeProposal::advice_on_due_time(const std::string& waits) const {
  const PollingConfig& polling = pipeline_.source.polling;
  const bool is_named = !polling.due_column.empty();
  if (is_named && pipeline_.source.mode == SourceMode::polling) return std::nullopt;
  const ColumnTraits* due =
      is_named ? description_.find(polling.due_column) : tried_due_time(waits);
  if (due == nullptr) return std::nullopt;
  Error unheeded{
      ErrorKind::configuration,
      fmt::format("column \"{}\" of {} seems to say when a row is due, but every row is sent at "
                  "once",
                  due->name, quote_table_name(table_)),
      "only polling can hold a row back: see docs/guides/scheduled-events.md",
      {}};
  if (pipeline_.source.mode != SourceMode::polling) return unheeded;
  unheeded.hint =
      "to have a row wait for that time, while later rows of its key overtake it, put this in the "
      "configuration and run init again: " +
      proposed_setting(pipeline_, "source.polling.due_column", due->name);
  if (DueTime{*due}.lacks_zone()) unheeded.hint.insert(0, fmt::format("{}; and ", kDueZoneHint));
  return unheeded;
}

std::optional<Error> unnamed_time_warning(const QualifiedName& table,
                                          const TableDescription& description,
                                          const PipelineConfig& pipeline) {
  if (description.find(pipeline.cleanup.time_column) != nullptr) return std::nullopt;
  for (const ColumnTraits* column : creation_time_candidates(description)) {
    if (every_new_row_has_its_time(*column)) {
      return insertion_time_proposal(table, *column, pipeline);
    }
  }
  return std::nullopt;
}

}  // namespace outrider
