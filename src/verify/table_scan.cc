#include "verify/table_scan.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "outrider/base/murmur2.h"
#include "outrider/base/parse_number.h"
#include "outrider/base/timestamp_text.h"
#include "outrider/debezium/outbox_columns.h"
#include "outrider/route/outbox_layout.h"
#include "pipeline/pipeline.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/table_facts_query.h"

namespace outrider::verify {
namespace {

/// route.topics_max holds for one process, and a table has the rows of many.
constexpr std::int64_t kScannedTopicsMax = 100'000;
/// A `timestamp` may be local time, which is at most this far ahead of UTC.
constexpr std::chrono::hours kZoneOffsetMax{14};

std::int64_t earliest_time_ms(const Column& column, std::string_view text) {
  const bool zoned = column.type_oid == kTimestamptzOid;
  const std::optional<WallTime> time = zoned ? parse_timestamptz(text) : parse_timestamp(text);
  if (!time) return kUnknownTime;
  const auto since_1970 = std::chrono::floor<std::chrono::milliseconds>(*time).time_since_epoch();
  return (zoned ? since_1970 : since_1970 - kZoneOffsetMax).count();
}

// page_sql() limits the stored size, and compressed values can be a hundred times larger in memory.
// So pages start small and follow the real size of the rows just read.
std::string limit_after(const QueryResult& page) {
  std::size_t bytes = 1;
  for (const auto& row : page.rows) {
    for (const std::optional<std::string>& value : row) bytes += value ? value->size() : 0;
  }
  const std::size_t rows = page.rows.size();
  return " LIMIT " + std::to_string(1 + std::min(8 * rows, rows * kPageBytesMax / bytes));
}

class TableScan {
 public:
  TableScan(const PipelineConfig& config, const Options& options, Database& database,
            Activity& activity, Comparison& comparison)
      : config_(config),
        options_(options),
        database_(database),
        activity_(activity),
        comparison_(comparison),
        default_partitioner_(!config.kafka.properties.contains("partitioner")) {}

  Result<ScannedTables> run() {
    PipelineConfig mapping = config_;
    mapping.route.topics_max = std::max(mapping.route.topics_max, kScannedTopicsMax);
    OUTRIDER_TRY(mapper_, make_mapper(mapping, activity_.now().wall, *registry_));
    // What was the latest version when a row was sent is not known.
    const SchemaRegistryConfig& schemas = config_.schema_registry;
    if (schemas.framing != Framing::none && schemas.version == "latest") {
      comparison_.ignore_schema_ids();
    }
    OUTRIDER_TRY(const std::vector<QualifiedName> names, parse_table_names(config_.outbox.tables));
    OUTRIDER_TRY(QueryResult rows, database_.query(paged_tables_sql(names)));
    OUTRIDER_TRY(result_.tables, take_paged_tables(rows, names));
    OUTRIDER_TRY(rows,
                 database_.query("SELECT txid_snapshot_xmax(txid_current_snapshot()) AS xid"));
    result_.xid_base = static_cast<std::uint32_t>(rows.number(0, "xid").value_or(0));
    std::vector<Plan> plans;  // All first, so that the last table's fault does not show late.
    for (std::uint32_t table = 0; table < names.size(); ++table) {
      OUTRIDER_TRY(plans.emplace_back(), plan_for(table));
    }
    for (const Plan& plan : plans) OUTRIDER_TRY(read(plan));
    return std::move(result_);
  }

 private:
  struct Plan {
    std::uint32_t table = 0;
    Relation relation;
    PagedTable selected;  ///< With one more column, which gives the write order.
    std::optional<std::size_t> time_column;
    std::vector<std::string> conditions;
  };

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
    plan.selected.columns.push_back({polls(config_) ? "processed_at" : "xmin"});
    OUTRIDER_TRY(plan_time_range(plan));
    OUTRIDER_TRY(plan_row_filter(plan));
    return plan;
  }

  /// Rows that the publication hides on purpose are not missing. Before 15 the view has no filter.
  Result<> plan_row_filter(Plan& plan) {
    const SourceConfig& source = config_.source;
    if (!source.allow_row_filter || polls(config_)) return {};
    OUTRIDER_TRY(
        const QueryResult rows,
        database_.query(
            "SELECT pg_catalog.to_jsonb(t) ->> 'rowfilter' AS filter FROM "
            "pg_catalog.pg_publication_tables t, pg_catalog.pg_replication_slots s WHERE "
            "s.plugin = 'pgoutput' AND s.slot_name = " +
            quote_literal(source.slot) + " AND t.pubname = " + quote_literal(source.publication) +
            " AND t.schemaname = " + quote_literal(plan.relation.name.schema) +
            " AND t.tablename = " + quote_literal(plan.relation.name.table)));
    if (!rows.rows.empty() && rows.value(0, "filter")) {
      plan.conditions.push_back(rows.text(0, "filter"));
    }
    return {};
  }

  Result<> plan_time_range(Plan& plan) const {
    const std::string& name =
        options_.time_column.empty() ? config_.cleanup.time_column : options_.time_column;
    const std::vector<Column>& columns = plan.relation.columns;
    for (std::size_t i = 0; i < columns.size(); ++i) {
      const std::uint32_t type = columns[i].type_oid;
      if (columns[i].name == name && (type == kTimestamptzOid || type == kTimestampOid)) {
        plan.time_column = i;
      }
    }
    const auto bound = [&](const char* comparison, const std::string& time) {
      if (time.empty()) return;
      // A row without a time may belong to any range.
      plan.conditions.push_back(quote_always(name) + comparison + quote_literal(time) + " OR " +
                                quote_always(name) + " IS NULL");
    };
    bound(" >= ", options_.since);
    bound(" < ", options_.until);
    if (plan.time_column || (plan.conditions.empty() && options_.time_column.empty())) return {};
    return fail(ErrorKind::configuration,
                "table " + quote_table_name(plan.relation.name) + " has no timestamp column \"" +
                    name + "\"",
                "name the column with the time of insertion in --time-column, or check all rows");
  }

  Result<> read(const Plan& plan) {
    activity_.begin("reading table " + quote_table_name(plan.relation.name));
    // Without an upper bound the scan might never catch up with the writers.
    OUTRIDER_TRY(const QueryResult last, database_.query(last_key_sql(plan.selected)));
    if (last.rows.empty()) return {};
    PageRange range;
    range.conditions = plan.conditions;
    for (const auto& value : last.rows.front()) range.until.push_back(value.value_or(""));
    OUTRIDER_TRY(QueryResult page,
                 database_.query(page_sql(plan.selected, range) + limit_after({})));
    while (!page.rows.empty()) {
      range.after = key_of(plan.selected, page, page.rows.size() - 1);
      OUTRIDER_TRY(database_.send(page_sql(plan.selected, range) + limit_after(page)));
      for (std::size_t i = 0; i < page.rows.size(); ++i) OUTRIDER_TRY(take_row(plan, page, i));
      result_.rows += page.rows.size();
      OUTRIDER_TRY(activity_.advance(page.rows.size()));
      OUTRIDER_TRY(page, database_.receive());
    }
    return {};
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
    if (outcome && *outcome != MapOutcome::event) {
      ++result_.skipped;
      return {};
    }
    row_.event_id = mapped_.event.event_id;
    row_.primary_key = join(key_of(plan.selected, page, index), ",", quote_literal);
    row_.facts = {.table = plan.table, .write_order = write_order(values_.back())};
    if (const std::optional<std::size_t> at = plan.time_column) {
      row_.facts.time_ms = earliest_time_ms(plan.relation.columns[*at], values_[*at].text);
    }
    if (outcome) note_destination(mapped_.record, row_.facts);
    return comparison_.add_row(row_, outcome ? &mapped_.record : nullptr);
  }

  std::uint32_t write_order(const ColumnValue& value) const {
    if (polls(config_)) return value.state == ColumnValue::State::null ? kUnprocessed : 0;
    return write_order_of(parse_number<std::uint32_t>(value.text).value_or(0), result_.xid_base);
  }

  void note_destination(const KafkaRecord& record, RowFacts& facts) {
    const auto next = static_cast<std::uint32_t>(result_.topics.size());
    const auto [topic, is_new] = topic_numbers_.try_emplace(record.topic, next);
    if (is_new) result_.topics.emplace_back(record.topic);
    facts.topic = topic->second;
    if (record.partition) {
      facts.partition_hash = *record.partition;
    } else if (record.key && default_partitioner_) {
      facts.partition_hash = static_cast<std::int32_t>(murmur2(*record.key) & 0x7FFFFFFFU);
    }
    // The commit time given to the mapper is 0, so any other timestamp comes from a column.
    if (record.timestamp_ms != 0 &&
        (facts.time_ms == kUnknownTime || record.timestamp_ms < facts.time_ms)) {
      facts.time_ms = record.timestamp_ms;
    }
  }

  const PipelineConfig& config_;
  const Options& options_;
  Database& database_;
  Activity& activity_;
  Comparison& comparison_;
  const bool default_partitioner_;
  const std::unique_ptr<SchemaRegistry> registry_ = make_schema_registry(config_, true);
  std::unique_ptr<RecordMapper> mapper_;
  std::map<std::string_view, std::uint32_t> topic_numbers_;  ///< The mapper owns the names.
  ScannedTables result_;
  std::vector<ColumnValue> values_;
  MappedRow mapped_;
  Row row_;
};

}  // namespace

Result<ScannedTables> scan_tables(const PipelineConfig& config, const Options& options,
                                  Database& database, Activity& activity, Comparison& comparison) {
  return TableScan(config, options, database, activity, comparison).run();
}

}  // namespace outrider::verify
