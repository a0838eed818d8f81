#include "postgres/schema/emit_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/sql_session.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/installed_emit.h"

namespace outrider {
namespace {

/// The version in the settings that sql/emit.sql records. Those of 0.5.0 have none.
constexpr int kEmitVersion = 2;

constexpr char kReinstallEmitHint[] =
    "run outrider init --with emit --apply with this configuration";

/// Returns the column by which polling may tell sent rows, besides processed_at, which every emit()
/// protects.
std::string mark_column(const SourceConfig& source) {
  if (source.mode != SourceMode::polling) return {};
  const MarkConfig& marks = source.polling;
  if (!marks.is_named()) return "processed";
  const std::string& column = marks.status_column.empty() ? marks.sent_column : marks.status_column;
  return column == "processed_at" ? std::string() : column;
}

/// Whether a table's sent rows are in fact marked in mark_column().
bool uses_mark_column(const SourceConfig& source, const ServerFacts& facts) {
  if (mark_column(source).empty()) return false;
  return source.polling.is_named() || std::ranges::any_of(facts.tables, [](const auto& table) {
           return find_column(table.columns, "processed") &&
                  !find_column(table.columns, "processed_at");
         });
}

std::string column_array_literal(std::vector<std::string> columns) {
  std::erase(columns, std::string());
  const auto element = [](const std::string& name) { return quote_escaping(name, '"'); };
  return "{" + join(columns, ",", element) + "}";
}

/// Returns an array literal of the columns that decide whether and when a row is sent.
std::string reserved_emit_columns(const SourceConfig& source) {
  const PollingConfig& polling = source.polling;
  return column_array_literal({mark_column(source), polling.sent_column, polling.status_column,
                               polling.sent_time_column, polling.due_column});
}

/// Returns an array literal of the columns by which the relay sorts and dates rows. The function
/// itself finds the counters that the relay would choose in their place.
std::string order_emit_columns(const PipelineConfig& pipeline) {
  const bool polls = pipeline.source.mode == SourceMode::polling;
  return column_array_literal({polls ? pipeline.source.polling.order_by : "",
                               pipeline.delivery.order_by, pipeline.cleanup.time_column});
}

/// Returns a JSON object with the values of the mark that leave a row waiting. An application may
/// have to set one by a header, because the column has no such default.
std::string waiting_emit_marks(const SourceConfig& source,
                               const std::vector<PolledTable>& known = {}) {
  const std::string column = mark_column(source);
  if (column.empty()) return "{}";
  JsonWriter json;
  json.open_object().name(column).open_array();
  for (const std::string& value : source.polling.waiting_values) json.text(value);
  if (source.polling.status_column.empty()) {
    json.text("false");
    if (known.empty() ? source.polling.zero_waits : known.front().book.has_flag()) json.text("0");
  }
  return json.close_array().close_object().json();
}

/// What the functions do that write to one of the pipeline's tables.
struct InstalledEmit {
  bool deletes = false;
  std::optional<Error> mark_fault;  ///< A header can leave a row that polling never takes.
  std::optional<Error> outdated;
};

Error outdated_emit_warning(bool is_current) {
  return {ErrorKind::configuration,
          fmt::format("outrider.emit() was installed {}, so a header that is named like a column "
                      "for the order or time of rows can fill that column and reorder events",
                      is_current ? "with another configuration" : "by an earlier release"),
          kReinstallEmitHint,
          {}};
}

Result<InstalledEmit> read_installed_emit(SqlSession& session, const ServerFacts& facts,
                                          const PipelineConfig& pipeline) {
  InstalledEmit installed;
  if (facts.wanted.empty()) return installed;
  const std::string mark = mark_column(pipeline.source);
  const std::string tables = join(facts.wanted, ", ", [](const QualifiedName& name) {
    return fmt::format("({}, {})", quote_literal(name.schema), quote_literal(name.table));
  });
  const std::string sql = fmt::format(
      R"(SELECT settings -> 'delete_at_once' = 'true' AS deletes,
  (settings ->> 'version')::pg_catalog.int4 >= {version} AS is_current,
  (settings -> 'order_columns') || (settings -> 'reserved_columns')
    @> pg_catalog.to_jsonb({order}::pg_catalog.text[]) AS knows_order,
  settings -> 'reserved_columns' ? {mark} AS protects,
  settings -> 'waiting_marks' @> {marks} AND settings -> 'waiting_marks' <@ {marks} AS knows_marks
{from_functions}
  AND EXISTS (
    SELECT FROM (VALUES {tables}) o(s, t)
    WHERE pg_catalog.strpos(prosrc, pg_catalog.format('INTO %I.%I (', s, t)) > 0))",
      fmt::arg("version", kEmitVersion), fmt::arg("mark", quote_literal(mark)),
      fmt::arg("order", quote_literal(order_emit_columns(pipeline))),
      fmt::arg("marks", quote_literal(waiting_emit_marks(pipeline.source))),
      fmt::arg("from_functions", kFromEmitFunctions), fmt::arg("tables", tables));
  OUTRIDER_TRY(const QueryResult functions, session.query(sql));
  for (std::size_t i = 0; i < functions.rows.size(); ++i) {
    installed.deletes |= functions.is_true(i, "deletes");
    const bool is_current = functions.is_true(i, "is_current");
    if (!is_current || !functions.is_true(i, "knows_order")) {
      installed.outdated = outdated_emit_warning(is_current);
    }
    const bool protects = functions.is_true(i, "protects");
    const bool marks_differ =
        !functions.is_true(i, "knows_marks") && !pipeline.source.polling.status_column.empty();
    if (!uses_mark_column(pipeline.source, facts) || (protects && !marks_differ)) continue;
    installed.mark_fault = Error{
        ErrorKind::configuration,
        protects
            ? fmt::format(
                  "outrider.emit() was installed with other source.polling.waiting_values, so an "
                  "event with a header \"{}\" may get a status that is never sent",
                  mark)
            : fmt::format("outrider.emit() writes a header \"{}\" into the column that marks sent "
                          "rows, so an event with that header is never sent",
                          mark),
        kReinstallEmitHint,
        {}};
  }
  return installed;
}

/// A header can fill such a column, and some applications rely on that, so it is not refused.
Result<> warn_of_required_headers(SqlSession& session, const QualifiedName& table,
                                  const OutboxConfig& outbox, std::vector<Error>& warnings) {
  const ColumnMapping columns = emit_columns(outbox);
  const std::vector<std::string> mapped = {columns.id,           columns.event_type,
                                           columns.aggregate_id, columns.aggregate_type,
                                           columns.payload,      columns.headers};
  // A BEFORE INSERT trigger for each row may fill any column.
  const std::string sql = fmt::format(
      R"(SELECT attname
FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass({table})
  AND attnum > 0
  AND attnotnull
  AND NOT atthasdef
  AND attidentity = ''
  AND attname NOT IN ({mapped})
  AND attname !~* '^(id|(event_?)?type|aggregate_?(id|type)|payload)$'
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = attrelid AND tgtype & 7 = 7)
ORDER BY attnum)",
      fmt::arg("table", quote_literal(quote_table_name(table))),
      fmt::arg("mapped",
               join(mapped, ", ", [](const std::string& name) { return quote_literal(name); })));
  OUTRIDER_TRY(const QueryResult required, session.query(sql));
  for (std::size_t i = 0; i < required.rows.size(); ++i) {
    warnings.push_back(
        {ErrorKind::configuration,
         fmt::format("column \"{}\" of {} is NOT NULL and has no default, so each call of "
                     "outrider.emit() fails unless a header fills it",
                     required.text(i, "attname"), quote_table_name(table)),
         "give the column a default, or pass a header of that name with every event",
         {}});
  }
  return {};
}

Result<> warn_of_other_payload_type(SqlSession& session, const QualifiedName& table,
                                    const OutboxConfig& outbox, const std::string& wanted,
                                    std::vector<Error>& warnings) {
  const std::string sql = fmt::format(
      R"(SELECT atttypid::pg_catalog.regtype AS type
FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass({table}) AND attname = {column})",
      fmt::arg("table", quote_literal(quote_table_name(table))),
      fmt::arg("column",
               quote_literal(outbox.columns.payload.empty() ? "payload" : outbox.columns.payload)));
  OUTRIDER_TRY(const QueryResult found, session.query(sql));
  if (found.rows.empty() || found.text(0, "type") == wanted) return {};
  warnings.push_back(
      {ErrorKind::configuration,
       fmt::format("--payload-type {} has no effect: {} exists, and its payload is {}", wanted,
                   quote_table_name(table), found.text(0, "type")),
       "convert that column and run this again, or name a new outbox with --table",
       {}});
  return {};
}

Result<> check_rows_may_go(const PipelineConfig& pipeline) {
  if (pipeline.source.mode == SourceMode::polling) return fail(polling_misses_emitted_rows());
  if (pipeline.delivery.on_missed_rows == OnMissedRows::send) {
    return fail(ErrorKind::configuration,
                "delivery.on_missed_rows: send cannot recover a row that outrider.emit() deletes "
                "at once",
                fmt::format("{}, or set delivery.on_missed_rows: auto", kKeepRowsHint));
  }
  return {};
}

}  // namespace

Result<EmitFindings> examine_emit(SqlSession& session, const ServerFacts& facts,
                                  const PipelineConfig& pipeline) {
  OUTRIDER_TRY(const InstalledEmit installed, read_installed_emit(session, facts, pipeline));
  const Result<> safe = installed.deletes ? check_rows_may_go(pipeline) : Result<>();
  return EmitFindings{safe ? installed.mark_fault : std::optional(safe.error()),
                      installed.outdated};
}

std::optional<QualifiedName> emit_table(SqlSession& session) {
  constexpr char kInsertPattern[] = R"(INSERT INTO ((?:"[^"]*"|[^" ])+) [(])";
  const QueryResult found =
      brief_look(session, fmt::format("SELECT pg_catalog.substring(prosrc, {}) AS target\n{}",
                                      quote_literal(kInsertPattern), kFromEmitFunctions));
  for (std::size_t i = 0; i < found.rows.size(); ++i) {
    if (const auto table = parse_table_name(found.text(i, "target"))) return *table;
  }
  return std::nullopt;
}

Error polled_rows_must_stay() {
  return {ErrorKind::configuration,
          "the outbox is set up for polling, which never sees a row that is deleted at once",
          "leave out --delete-at-once until outrider change-over --to wal is done",
          {}};
}

Result<> check_row_options(const PipelineConfig& pipeline, const InitOptions& options) {
  const HelperNames& helpers = options.helpers;
  if (!options.payload_type.empty() &&
      (helpers.contains("outbox_table_simple") || helpers.contains("outbox_table_debezium") ||
       pipeline.outbox.payload_encoding != PayloadEncoding::none)) {
    return fail(ErrorKind::configuration,
                "the table's helper or outbox.payload_encoding already decides the payload's type",
                "leave out that, or --payload-type");
  }
  if (!options.delete_at_once) return {};
  if (!helpers.contains("emit")) {
    return fail(ErrorKind::configuration,
                "--delete-at-once and --keep-rows are settings of outrider.emit()",
                "add --with emit");
  }
  return *options.delete_at_once ? check_rows_may_go(pipeline) : Result<>();
}

Result<> follow_installed_emit(SqlSession& session, const ServerFacts& facts,
                               const PipelineConfig& pipeline, InitOptions& options,
                               std::vector<Error>& warnings) {
  OUTRIDER_TRY(const InstalledEmit installed, read_installed_emit(session, facts, pipeline));
  const std::optional<Error>& fault =
      installed.mark_fault ? installed.mark_fault : installed.outdated;
  if (fault && !options.helpers.contains("emit")) warnings.push_back(*fault);
  if (options.helpers.contains("emit") && !facts.tables.empty()) {
    const QualifiedName& table = facts.tables.front().name;
    OUTRIDER_TRY(warn_of_required_headers(session, table, pipeline.outbox, warnings));
  }
  if (!options.payload_type.empty() && !facts.tables.empty()) {
    OUTRIDER_TRY(warn_of_other_payload_type(session, facts.tables.front().name, pipeline.outbox,
                                            options.payload_type, warnings));
  }
  if (!options.delete_at_once.value_or(installed.deletes)) return {};
  options.delete_at_once = true;
  return check_rows_may_go(pipeline);
}

ColumnMapping emit_columns(const OutboxConfig& outbox) {
  ColumnMapping columns = outbox.columns;
  for (const RouterColumn& each : outbox.router_columns) {
    if (each.property != "table.field.event.type") continue;
    columns.event_type = each.column == "type" ? std::string() : each.column;
    if (columns.aggregate_type == each.column) columns.aggregate_type.clear();
  }
  return columns;
}

ScriptSettings emit_setting_variables(const PipelineConfig& pipeline, const InitOptions& options) {
  const auto word = [](bool is_on) { return is_on ? "on" : "off"; };
  const bool encodes = pipeline.outbox.payload_encoding == PayloadEncoding::base64;
  // An empty value keeps what is installed: --only is often run without the configuration.
  return {{"reserved_columns", reserved_emit_columns(pipeline.source)},
          {"order_columns", order_emit_columns(pipeline)},
          {"waiting_marks", waiting_emit_marks(pipeline.source, options.polled_tables)},
          {"base64", encodes || !options.helpers_only ? word(encodes) : ""},
          {"delete_at_once", options.delete_at_once ? word(*options.delete_at_once) : ""},
          {"needs_rows", word(!check_rows_may_go(pipeline))}};
}

std::string emit_deletes_sql(bool deletes) {
  return fmt::format("SELECT 1 {} AND proname = 'emit' AND settings -> 'delete_at_once' = '{}'",
                     kFromEmitFunctions, deletes);
}

}  // namespace outrider
