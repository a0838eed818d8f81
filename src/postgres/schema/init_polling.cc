// What `outrider init` makes for source.mode: polling, as sql/outbox_table.sql does with
// polling=on.
#include "postgres/schema/init_polling.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/backlog_notice.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/polling/placeholder_marks.h"
#include "postgres/polling/polled_order.h"
#include "postgres/schema/init_index.h"
#include "postgres/schema/init_sql.h"
#include "postgres/schema/refused_view.h"

namespace outrider {
namespace {

/// What the index of the refused rows begins with; empty if the key's column is to be recognised.
std::string refused_index_key(const PipelineConfig& pipeline) {
  const std::string& mapped = pipeline.outbox.columns.aggregate_id;
  return pipeline.outbox.key != RecordKey::none && !parse_column_path(mapped) ? mapped : "attempts";
}

/// The expression for the key's quoted column, which a table may spell in several ways.
std::string recognised_key(const std::string& table) {
  const std::string column =
      "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass(" +
      quote_literal(table) +
      ") AND pg_catalog.lower(attname) IN ('aggregate_id', 'aggregateid') ORDER BY attname <> "
      "'aggregate_id', attname <> 'aggregateid', attnum LIMIT 1";
  return "pg_catalog.quote_ident(coalesce((" + column + "), 'aggregate_id'))";
}

DerivedName polling_index_name(const QualifiedName& table, PollingIndex kind) {
  if (kind == PollingIndex::due) return {table, "_pending_due"};
  return {table, kind == PollingIndex::refused ? "_refused" : "_pending"};
}

/// The condition of a waiting row in a table as init would create it.
std::string shipped_waits(const MarkConfig& marks, std::string_view row = {}) {
  std::vector<ColumnTraits> columns;
  if (!marks.sent_time_column.empty()) {
    columns.push_back({.name = marks.sent_column, .type = kBoolOid, .not_null = true});
  }
  for (const auto& name : {std::string("processed_at"), marks.sent_column, marks.status_column}) {
    if (!name.empty()) columns.push_back({name});
  }
  return Bookkeeping::of(columns, marks).waits(row);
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
    const std::string after = fmt::format(") WHERE {}{}", shipped_waits(pipeline.source.polling),
                                          of_refused ? " AND attempts > 0" : "");
    const std::string definition =
        column.empty() ? fmt::format("'(' || {} || {}", recognised_key(quote_table_name(table)),
                                     quote_literal(after))
                       : quote_literal("(" + quote_identifier(column) + after);
    statements.push_back(index_of_new_table(table, polling_index_name(table, kind), definition));
  }
  if (pipeline.source.polling.due_column.empty()) return;
  const std::string due = quote_literal(shipped_due_index(pipeline.source.polling));
  statements.push_back(
      index_of_new_table(table, polling_index_name(table, PollingIndex::due), due));
}

void add_fitted_indexes(const PolledTable& polled, std::vector<InitStatement>& statements) {
  const QualifiedName& table = polled.table.name;
  for (const auto kind : {PollingIndex::pending, PollingIndex::refused, PollingIndex::due}) {
    if (kind == PollingIndex::due && !polled.due) continue;
    if (kind == PollingIndex::refused && !polled.book.notes_refusals()) continue;
    statements.push_back(index_of_existing_table(table, polling_index_name(table, kind),
                                                 polling_index_definition(polled, kind),
                                                 polling_index_present_sql(polled, kind)));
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

// Any of three traces of `init` counts, because a team may bring its own indexes: our index, our
// view (which has a function of the same name), or the list in sql/polling_refusals.sql.
std::string polled_present_sql(const QualifiedName& table) {
  return fmt::format(
      "{} UNION ALL SELECT 1 FROM ({}) v JOIN pg_catalog.pg_proc ON proname = v.relname JOIN "
      "pg_catalog.pg_namespace n ON n.oid = pronamespace AND n.nspname = {} "
      "UNION ALL {} AND EXISTS ({} AND pg_catalog.strpos(pg_catalog.chr(10) || "
      "pg_catalog.col_description(c.oid, 1) || pg_catalog.chr(10), {}) > 0)",
      named_index_sql(table, polling_index_name(table, PollingIndex::pending).known_names),
      refused_view_present_sql(table), quote_literal(table.schema),
      relation_present(table.schema, table.table),
      relation_present("outrider", "polling_refusals"),
      quote_literal("\n" + quote_table_name(table) + "\n"));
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
    if (table && table->due && !table->due->zone.empty()) {
      const Result<QueryResult> known = session.query("SELECT " + table->due->local_clock());
      if (!known) return fail(with_due_zone_remedy(known.error(), pipeline.source.polling));
    }
    // The matches of a pattern are alike, so one speaks for all.
    if (!options.helpers_only && (is_listed || !std::exchange(saw_match, true))) {
      const std::vector<ColumnTraits> columns = take_column_traits(rows);
      const auto book = Bookkeeping::of(columns, pipeline.source.polling);
      for (Error& advice : advise_on_marks(session, each.name, book, pipeline)) {
        warnings.push_back(std::move(advice));
      }
      // A change-over from the WAL has yet to mark the rows that were streamed.
      if (table && !options.has_slot) {
        const auto notice = backlog_notice(session, *table, pipeline);
        if (notice) warnings.push_back(*notice);
      }
      if (table) {
        const auto disorder = polled_order_warning(*table, pipeline.source.polling);
        if (disorder) warnings.push_back(*disorder);
        const Result<> marks = search_for_placeholder(session, *table);
        if (!marks) warnings.push_back(marks.error());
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
    if (matches.contains(table.table.name)) add_fitted_indexes(table, statements);
  }
}

void add_polling_statements(const QualifiedName& table, const PipelineConfig& pipeline,
                            const InitOptions& options, std::vector<InitStatement>& statements) {
  const PolledTable* polled = find_polled(options, table);
  if (polled == nullptr) {
    add_shipped_indexes(table, pipeline, statements);
    statements.push_back(
        refused_view_statement(table, shipped_waits(pipeline.source.polling, "o.")));
    statements.back().new_table = table;
  } else {
    add_fitted_indexes(*polled, statements);
    if (!polled->book.notes_refusals()) return;
    statements.push_back(refused_view_statement(table, polled->book.waits("o.")));
  }
}

}  // namespace outrider
