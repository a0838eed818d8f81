// What `outrider init` makes for source.mode: polling, as sql/outbox_table.sql does with
// polling=on.
#include "postgres/schema/init_polling.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/backlog_notice.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/polling/polled_order.h"
#include "postgres/schema/init_sql.h"

namespace outrider {
namespace {

constexpr std::size_t kStemBytesMax = 50;  ///< What names of 63 bytes leave beside a suffix.

/// What the index of the refused rows begins with; empty if the key's column is to be recognised.
std::string refused_index_key(const PipelineConfig& pipeline) {
  const std::string& mapped = pipeline.outbox.columns.aggregate_id;
  return pipeline.outbox.key != RecordKey::none && !parse_column_path(mapped) ? mapped : "attempts";
}

/// A statement around the key's column, which a table that is there may spell in several ways.
std::string on_recognised_key(const std::string& table, const std::string& before,
                              const std::string& after) {
  const std::string column =
      "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass(" +
      quote_literal(table) +
      ") AND pg_catalog.lower(attname) IN ('aggregate_id', 'aggregateid') ORDER BY attname <> "
      "'aggregate_id', attname <> 'aggregateid', attnum LIMIT 1";
  const std::string block = "BEGIN EXECUTE " + quote_literal(before) +
                            " || pg_catalog.quote_ident(coalesce((" + column +
                            "), 'aggregate_id')) || " + quote_literal(after) + "; END";
  return "DO " + quote_literal(block);
}

std::string polling_index_name(const QualifiedName& table, PollingIndex kind) {
  const std::string stem = table.table.substr(0, kStemBytesMax);
  if (kind == PollingIndex::due) return stem + "_pending_due";
  return stem + (kind == PollingIndex::refused ? "_refused" : "_pending");
}

std::string create_index_on(const QualifiedName& table, PollingIndex kind) {
  return fmt::format("CREATE INDEX IF NOT EXISTS {} ON {} ",
                     quote_identifier(polling_index_name(table, kind)), quote_table_name(table));
}

InitStatement polling_index(const QualifiedName& table, PollingIndex kind, std::string sql) {
  const std::string index = polling_index_name(table, kind);
  return {InitPart::index,
          fmt::format("index {} of rows that wait in {}", index, quote_table_name(table)),
          std::move(sql), relation_present(table.schema, index)};
}

/// The condition of a waiting row in a table as init would create it.
std::string shipped_waits(const MarkConfig& marks) {
  std::vector<ColumnTraits> columns;
  if (!marks.sent_time_column.empty()) {
    columns.push_back({.name = marks.sent_column, .type = kBoolOid, .not_null = true});
  }
  for (const auto& name : {std::string("processed_at"), marks.sent_column, marks.status_column}) {
    if (!name.empty()) columns.push_back({name});
  }
  return Bookkeeping::of(columns, marks).waits();
}

std::string shipped_due_index(const PollingConfig& polling) {
  return fmt::format("({}) WHERE {}", quote_identifier(polling.due_column), shipped_waits(polling));
}

/// For a table that init creates, or cannot look at.
void add_shipped_indexes(const QualifiedName& table, const PipelineConfig& pipeline,
                         std::vector<InitStatement>& statements) {
  for (const PollingIndex kind : {PollingIndex::pending, PollingIndex::refused}) {
    const bool of_refused = kind == PollingIndex::refused;
    const std::string column =
        of_refused ? refused_index_key(pipeline) : pipeline.source.polling.order_by;
    const std::string before = create_index_on(table, kind) + "(";
    const std::string after = fmt::format(") WHERE {}{}", shipped_waits(pipeline.source.polling),
                                          of_refused ? " AND attempts > 0" : "");
    statements.push_back(
        polling_index(table, kind,
                      column.empty() ? on_recognised_key(quote_table_name(table), before, after)
                                     : before + quote_identifier(column) + after));
  }
  if (pipeline.source.polling.due_column.empty()) return;
  const std::string sql =
      create_index_on(table, PollingIndex::due) + shipped_due_index(pipeline.source.polling);
  statements.push_back(polling_index(table, PollingIndex::due, sql));
}

/// `any_name`: an index of another name counts too, as a tenant's migration chooses its own.
void add_fitted_indexes(const PolledTable& polled, bool any_name,
                        std::vector<InitStatement>& statements) {
  const QualifiedName& table = polled.table.name;
  for (const auto kind : {PollingIndex::pending, PollingIndex::refused, PollingIndex::due}) {
    if (kind == PollingIndex::due && !polled.due) continue;
    if (kind == PollingIndex::refused && !polled.book.notes_refusals()) continue;
    statements.push_back(polling_index(
        table, kind, create_index_on(table, kind) + polling_index_definition(polled, kind)));
    if (any_name || kind == PollingIndex::due) {
      statements.back().present += " UNION ALL " + polling_index_present_sql(polled, kind);
    }
  }
}

const PolledTable* find_polled(const InitOptions& options, const QualifiedName& table) {
  const auto found = std::ranges::find(options.polled_tables, table,
                                       [](const PolledTable& each) { return each.table.name; });
  return found == options.polled_tables.end() ? nullptr : &*found;
}

Result<PolledTable> take_table_for_init(QueryResult& rows, const QualifiedName& name,
                                        const PipelineConfig& pipeline) {
  // The script may be printed by a role that gets its grants only from that script.
  for (auto& row : rows.rows) row[rows.column("readable")] = "t";
  OUTRIDER_TRY(PolledTable table,
               take_polled_table(rows, name, pipeline));
  OUTRIDER_TRY(check_polled_cleanup(table, pipeline.cleanup));
  return table;
}

}  // namespace

QualifiedName refused_view(const QualifiedName& table) {
  return {table.schema, table.table.substr(0, kStemBytesMax) + "_dead_letters"};
}

std::string polled_present_sql(const QualifiedName& table) {
  return relation_present(table.schema, polling_index_name(table, PollingIndex::pending));
}

Result<> examine_polled_tables(SqlSession& session, const ServerFacts& facts,
                               const PipelineConfig& pipeline, InitOptions& options,
                               std::vector<Error>& warnings) {
  if (pipeline.source.mode != SourceMode::polling) return {};
  bool saw_match = false;
  for (const OutboxFacts& each : facts.tables) {
    OUTRIDER_TRY(QueryResult rows, session.query(polled_table_sql(each.name)));
    if (rows.rows.empty()) continue;
    const bool is_listed = facts.rule.lists(each.name);
    Result<PolledTable> table = take_table_for_init(rows, each.name, pipeline);
    // The matches of a pattern are alike, so one speaks for all.
    if (!options.helpers_only && (is_listed || !std::exchange(saw_match, true))) {
      const std::vector<ColumnTraits> columns = take_column_traits(rows);
      const auto book = Bookkeeping::of(columns, pipeline.source.polling);
      for (Error& advice : advise_on_marks(session, each.name, book, pipeline)) {
        warnings.push_back(std::move(advice));
      }
      // A change-over from the WAL has yet to mark the rows that were streamed.
      if (table && !options.has_slot) {
        const auto notice = backlog_notice(session, *table);
        if (notice) warnings.push_back(*notice);
      }
      if (table) {
        const auto disorder = polled_order_warning(*table, pipeline.source.polling);
        if (disorder) warnings.push_back(*disorder);
      }
    }
    if (!table && is_listed && !options.helpers_only) {
      return fail(std::move(table).error());
    }
    if (!table) continue;
    if (!is_listed) options.polled_matches.push_back(each.name);
    if (!table->book.notes_refusals() && !options.helpers_only) {
      options.helpers.insert("polling_refusals");
    }
    options.polled_tables.push_back(std::move(*table));
  }
  return {};
}

std::string polling_indexes_sql(const std::string& table, const PipelineConfig& pipeline) {
  const std::string key = refused_index_key(pipeline);
  std::string sql = fmt::format(
      "CREATE INDEX ON {0} ({1}) WHERE {3};\n"
      "CREATE INDEX ON {0} ({2}) WHERE {3} AND attempts > 0;\n",
      table, quote_identifier(pipeline.source.polling.order_by),
      quote_identifier(key.empty() ? "aggregate_id" : key), shipped_waits(pipeline.source.polling));
  if (const PollingConfig& polling = pipeline.source.polling; !polling.due_column.empty()) {
    sql += fmt::format("CREATE INDEX ON {} {};\n", table, shipped_due_index(polling));
  }
  return sql;
}

void add_indexes_of_matches(const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::set<QualifiedName> matches(options.polled_matches.begin(),
                                        options.polled_matches.end());
  for (const PolledTable& table : options.polled_tables) {
    if (matches.contains(table.table.name)) add_fitted_indexes(table, true, statements);
  }
}

void add_polling_statements(const QualifiedName& table, const PipelineConfig& pipeline,
                            const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::string name = quote_table_name(table);
  const PolledTable* polled = find_polled(options, table);
  if (polled == nullptr) {
    add_shipped_indexes(table, pipeline, statements);
  } else {
    add_fitted_indexes(*polled, false, statements);
  }
  if (polled == nullptr || polled->book.notes_refusals()) {
    const QualifiedName view = refused_view(table);
    statements.push_back(
        {InitPart::table, "view of the rows that were refused for good",
         fmt::format(
             "CREATE OR REPLACE VIEW {} AS SELECT * FROM {} WHERE {} AND attempts > 0 AND "
             "retry_after = 'infinity'",
             quote_table_name(view), name,
             polled == nullptr ? shipped_waits(pipeline.source.polling) : polled->book.waits()),
         relation_present(view.schema, view.table)});
  }
}

}  // namespace outrider
