#include "commands/verify/table_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <utility>

#include "base/murmur2.h"
#include "base/parse_number.h"
#include "base/timestamp_text.h"
#include "commands/verify/row_scan.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polled_table.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/preflight/table_facts_query.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/snapshot/row_identity.h"
#include "postgres/snapshot/row_order.h"
#include "postgres/snapshot/time_bounds.h"
#include "service/pipeline/pipeline.h"

namespace outrider::verify {
namespace {

/// The scan allows at least this many distinct topics, overriding route.topics_max. That limit is
/// for one run of the relay, but a table holds rows from many runs.
constexpr std::int64_t kScannedTopicsMax = 100'000;

std::int64_t earliest_time_ms(const Column& column, std::string_view text) {
  const bool zoned = column.type_oid == kTimestamptzOid;
  const std::optional<WallTime> time = zoned ? parse_timestamptz(text) : parse_timestamp(text);
  if (!time) return kUnknownTime;
  const auto since_1970 = std::chrono::floor<std::chrono::milliseconds>(*time).time_since_epoch();
  return (zoned ? since_1970 : since_1970 - std::chrono::seconds(kZoneAheadMax)).count();
}

class TableScan {
 public:
  TableScan(const PipelineConfig& config, const Options& options, const KnownRows& known,
            Database& database, Activity& activity, const RowVisitor& visit)
      : config_(config),
        options_(options),
        known_(known),
        database_(database),
        activity_(activity),
        visit_(visit),
        default_partitioner_(!config.kafka.properties.contains("partitioner")) {}

  Result<ScannedTables> run() {
    PipelineConfig mapping = config_;
    mapping.route.topics_max = std::max(mapping.route.topics_max, kScannedTopicsMax);
    OUTRIDER_TRY(mapper_, make_mapper(mapping, activity_.now().wall, *registry_));
    OUTRIDER_TRY(find_tables());
    OUTRIDER_TRY(read_row_filters());
    OUTRIDER_TRY(const QueryResult rows,
                 database_.query("SELECT txid_snapshot_xmax(txid_current_snapshot()) AS xid"));
    result_.xid_base = static_cast<std::uint32_t>(rows.number(0, "xid").value_or(0));
    // Validate every table before reading any, so that errors are reported early.
    std::vector<Plan> plans;
    for (std::uint32_t table = 0; table < result_.tables.size(); ++table) {
      Result<Plan> plan = plan_for(table);
      if (plan) {
        plans.push_back(std::move(*plan));
      } else {
        OUTRIDER_TRY(leave_out(table, plan.error(), plan.error().kind == ErrorKind::configuration));
      }
    }
    for (const Plan& plan : plans) {
      if (const Result<> done = read(plan); !done) {
        OUTRIDER_TRY(leave_out(plan.table, done.error(), database_.refused()));
      }
    }
    return std::move(result_);
  }

 private:
  struct Plan {
    std::uint32_t table = 0;
    Relation relation;
    /// The columns to select: those of the table, its expression in KnownRows, and
    /// xmin (or, in polling mode, the column that marks a row as processed).
    PagedTable selected;
    Bookkeeping book;  ///< The columns that track a row's processing; set only for a polled table.
    std::optional<std::size_t> time_column;
    std::optional<std::size_t> order_column;
    std::vector<std::string> conditions;
  };

  Result<> find_tables() {
    OUTRIDER_TRY(const TableRule rule, TableRule::create(config_.outbox));
    std::vector<QualifiedName> names = rule.names();
    result_.listed = names.size();
    if (rule.has_patterns()) {
      OUTRIDER_TRY(const QueryResult found, database_.query(outbox_tables_sql(rule)));
      names = take_outbox_tables(found);
    }
    if (names.empty()) return {};
    OUTRIDER_TRY(const QueryResult rows, database_.query(paged_tables_sql(names)));
    auto paged = take_paged_matches(rows, names, result_.listed);
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (!paged[i]) continue;
      if (*paged[i] || i < result_.listed) {
        OUTRIDER_TRY(result_.tables.emplace_back(), std::move(*paged[i]));
      } else {
        result_.unchecked.push_back({quote_table_name(names[i]), paged[i]->error()});
      }
    }
    return {};
  }

  /// Skips a failing table that only matched a name pattern: the table is reported as unchecked, or
  /// ignored if it was dropped. Returns the error instead if the table is configured by name or the
  /// error is not specific to the table.
  Result<> leave_out(std::uint32_t index, const Error& error, bool is_of_table) {
    if (index < result_.listed || !is_of_table) return fail(error);
    const QualifiedName& name = result_.tables[index].name;
    OUTRIDER_TRY(const QueryResult columns, database_.query(paged_tables_sql({name})));
    if (!columns.rows.empty()) {
      result_.unchecked.push_back({quote_table_name(name), error});
    }
    return {};
  }

  Result<Plan> plan_for(std::uint32_t index) {
    const PagedTable& table = result_.tables[index];
    Plan plan;
    plan.table = index;
    plan.relation.layout_id = index + 1;
    plan.relation.name = table.name;
    plan.relation.columns = table.columns;
    if (config_.route.router == RouterKind::debezium) {
      OUTRIDER_TRY(find_router_columns(table.columns, with_native_columns(config_).outbox));
      OUTRIDER_TRY(const QueryResult rows, database_.query(table_facts_sql(plan.relation)));
      plan.relation.facts = std::make_shared<TableFacts>(take_table_facts(plan.relation, rows));
    } else {
      OUTRIDER_TRY(find_outbox_layout(table.columns, config_.outbox, config_.route));
    }
    plan.selected = table;
    const auto known = known_.find(table.name);
    plan.selected.computed[table.columns.size()] = known == known_.end() ? "false" : known->second;
    plan.selected.columns.emplace_back();
    if (polls(config_)) {
      OUTRIDER_TRY(const QueryResult rows, database_.query(polled_table_sql(table.name)));
      plan.book = Bookkeeping::of(take_column_traits(rows), config_.source.polling);
      if (plan.book.status) plan.conditions.push_back(plan.book.is_event());
    }
    const std::optional<ColumnTraits>& mark = plan.book.decider();
    plan.selected.columns.push_back({mark ? mark->name : "xmin"});
    OUTRIDER_TRY(plan_time_range(plan, table.description));
    // A row that is not yet due is no backlog, but a trace of its id should still find it.
    if (const DueTime due = DueTime::named_in(config_.source.polling);
        polls(config_) && !due.column.name.empty() && !options_.event_ids) {
      plan.conditions.push_back(fmt::format("NOT ({}) OR {}", plan.book.waits(), due.has_come()));
    }
    if (options_.republish_missing) {
      OUTRIDER_TRY(plan.order_column, RowOrder::of(config_).column_of(table));
    }
    if (const auto filter = row_filters_.find(table.name); filter != row_filters_.end()) {
      plan.conditions.push_back(filter->second);
    }
    return plan;
  }

  /// Reads the publication's row filters (PostgreSQL 15+), so filtered rows do not count as
  /// missing.
  Result<> read_row_filters() {
    const SourceConfig& source = config_.source;
    if (!source.allow_row_filter || polls(config_) || result_.tables.empty()) return {};
    const std::string names = join(result_.tables, ", ", [](const PagedTable& table) {
      return fmt::format("({}, {})", quote_literal(table.name.schema),
                         quote_literal(table.name.table));
    });
    OUTRIDER_TRY(
        const QueryResult rows,
        database_.query(fmt::format(
            R"(SELECT t.schemaname, t.tablename, pg_catalog.to_jsonb(t) ->> 'rowfilter' AS filter
FROM pg_catalog.pg_publication_tables t, pg_catalog.pg_replication_slots s
WHERE s.plugin = 'pgoutput'
  AND s.slot_name = {slot}
  AND t.pubname = {publication}
  AND (t.schemaname::text, t.tablename::text) IN (VALUES {names}))",
            fmt::arg("slot", quote_literal(source.slot)),
            fmt::arg("publication", quote_literal(source.publication)), fmt::arg("names", names))));
    for (std::size_t row = 0; row < rows.rows.size(); ++row) {
      if (const std::optional<std::string>& filter = rows.value(row, "filter")) {
        row_filters_[{rows.text(row, "schemaname"), rows.text(row, "tablename")}] = *filter;
      }
    }
    return {};
  }

  Result<> plan_time_range(Plan& plan, const TableDescription& description) const {
    const std::string& name =
        options_.time_column.empty() ? config_.cleanup.time_column : options_.time_column;
    if (description.time(name) != nullptr)
      plan.time_column = find_column(plan.relation.columns, name);
    const ColumnTraits* column = description.find(name);
    const TimeBounds range(quote_always(name), column != nullptr ? column->type : 0);
    // Include rows whose time column is NULL, since they may lie between --since and --until.
    const std::string or_null = fmt::format(" OR {} IS NULL", quote_always(name));
    if (!options_.since.empty()) {
      plan.conditions.push_back(range.since(quote_literal(options_.since)) + or_null);
    }
    if (!options_.until.empty()) {
      plan.conditions.push_back(range.until(quote_literal(options_.until)) + or_null);
    }
    if (const Scope& scope = options_.scope; !scope.empty()) {
      const auto rows = scope.find(quote_table_name(plan.relation.name));
      plan.conditions.push_back(rows != scope.end() ? rows->second.condition : "false");
      return {};
    }
    if (plan.time_column || (plan.conditions.empty() && options_.time_column.empty())) return {};
    return fail(ErrorKind::configuration,
                "table " + quote_table_name(plan.relation.name) + " has no timestamp column \"" +
                    name + "\"",
                "name the column with the time of insertion in --time-column, or check all rows");
  }

  /// Fetches the event's rows in one statement, which can use an index on the id.
  Result<> read_by_id(const Plan& plan) {
    const PipelineConfig native = with_native_columns(config_);
    const std::vector<Column>& columns = plan.relation.columns;
    OUTRIDER_TRY(const OutboxLayout layout,
                 find_outbox_layout(columns, native.outbox, native.route));
    PageRange range{{}, {}, plan.conditions};
    range.conditions.push_back(quote_always(columns[layout.id].name) + " IN (" +
                               join(*options_.event_ids, ", ", quote_literal) + ")");
    const Result<QueryResult> page = database_.query(page_sql(plan.selected, range));
    // SQLSTATE class 22 means that the id is invalid for the column's type, so no row has it.
    if (!page) return page.error().code.starts_with("22") ? Result<>() : fail(page.error());
    for (std::size_t i = 0; i < page->rows.size(); ++i) OUTRIDER_TRY(take_row(plan, *page, i));
    return {};
  }

  Result<> read(const Plan& plan) {
    if (options_.event_ids) return options_.event_ids->empty() ? Result<>() : read_by_id(plan);
    activity_.begin("reading table " + quote_table_name(plan.relation.name));
    const RowScanRequest request{plan.selected, plan.conditions,
                                 polls(config_) ? plan.book.waits() : "", options_.spill_directory};
    return scan_rows(request, database_, activity_, [&](const QueryResult& page) -> Result<> {
      for (std::size_t i = 0; i < page.rows.size(); ++i) OUTRIDER_TRY(take_row(plan, page, i));
      result_.rows += page.rows.size();
      return activity_.advance(page.rows.size());
    });
  }

  Result<> take_row(const Plan& plan, const QueryResult& page, std::size_t index) {
    values_of(plan.selected, page, index, values_);
    Insert insert;
    insert.relation = &plan.relation;
    insert.values = std::span(values_).first(plan.relation.columns.size());
    Result<MapOutcome> outcome = mapper_->map(insert, RowContext{}, mapped_);
    while (!outcome && outcome.error().kind == ErrorKind::transient) {
      if (!outcome.error().code.empty()) return fail(std::move(outcome).error());
      OUTRIDER_TRY(activity_.wait(registry_->deadline()));
      registry_->drive(activity_.now().mono);
      outcome = mapper_->map(insert, RowContext{}, mapped_);
    }
    const bool is_skipped = outcome && *outcome != MapOutcome::event;
    if (is_skipped) {
      ++result_.skipped;
      if (*outcome != MapOutcome::filtered || !options_.event_ids) return {};
    }
    row_.event_id = mapped_.event.event_id;
    row_.identity = join(identity_of(plan.selected, page, index), ",", quote_literal);
    row_.facts = {.table = plan.table, .write_order = write_order(plan, values_.back())};
    result_.last_write_order = std::max(result_.last_write_order, row_.facts.write_order);
    row_.known = values_[plan.relation.columns.size()].text;
    if (const std::optional<std::size_t> at = plan.order_column) {
      row_.facts.rank = rank_of(plan.relation.columns[*at], values_[*at].text);
    } else {
      row_.facts.rank = row_.facts.write_order;
    }
    if (const std::optional<std::size_t> at = plan.time_column) {
      row_.facts.time_ms = earliest_time_ms(plan.relation.columns[*at], values_[*at].text);
    }
    if (is_skipped) {
      result_.filtered.push_back(row_);
      return {};
    }
    if (outcome) note_destination(mapped_.record, row_.facts);
    return visit_(row_, outcome ? &mapped_.record : nullptr);
  }

  std::uint32_t write_order(const Plan& plan, const ColumnValue& value) const {
    if (polls(config_)) return plan.book.waits_with(value) ? kUnprocessed : 0;
    return write_order_of(parse_number<std::uint32_t>(value.text).value_or(0), result_.xid_base);
  }

  void note_destination(const KafkaRecord& record, RowFacts& facts) {
    auto topic = topic_numbers_.find(record.topic);
    if (topic == topic_numbers_.end()) {
      const auto next = static_cast<std::uint32_t>(result_.topics.size());
      topic = topic_numbers_.emplace(record.topic, next).first;
      result_.topics.emplace_back(record.topic);
      result_.topics_since_ms.push_back(std::numeric_limits<std::int64_t>::max());
      static_cast<void>(mapper_->count_topic(record.topic));  // The mapper has checked the limit.
    }
    facts.topic = topic->second;
    if (record.partition) {
      facts.partition_hash = *record.partition;
    } else if (record.key && default_partitioner_) {
      facts.partition_hash = static_cast<std::int32_t>(murmur2(*record.key) & 0x7FFFFFFFU);
    }
    // Lower the row's time to its Kafka record's timestamp, if that is known. It is known only if
    // it comes from a column; otherwise it is the commit time, for which this scan substitutes 0.
    if (record.timestamp_ms != 0 &&
        (facts.time_ms == kUnknownTime || record.timestamp_ms < facts.time_ms)) {
      facts.time_ms = record.timestamp_ms;
    }
    std::int64_t& since_ms = result_.topics_since_ms[facts.topic];
    since_ms = std::min(since_ms, facts.time_ms);
  }

  const PipelineConfig& config_;
  const Options& options_;
  const KnownRows& known_;
  Database& database_;
  Activity& activity_;
  const RowVisitor& visit_;
  const bool default_partitioner_;
  const std::unique_ptr<SchemaRegistry> registry_ = make_schema_registry(config_, true);
  std::unique_ptr<RecordMapper> mapper_;
  /// Maps each topic name to its index in result_.topics.
  std::map<std::string, std::uint32_t, std::less<>> topic_numbers_;
  std::map<QualifiedName, std::string> row_filters_;
  ScannedTables result_;
  std::vector<ColumnValue> values_;
  MappedRow mapped_;
  Row row_;
};

}  // namespace

Result<ScannedTables> scan_tables(const PipelineConfig& config, const Options& options,
                                  const KnownRows& known, Database& database, Activity& activity,
                                  const RowVisitor& visit) {
  return TableScan(config, options, known, database, activity, visit).run();
}

}  // namespace outrider::verify
