#include "formats/debezium/debezium_mapper.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <random>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/large_buffers.h"
#include "core/route/event_filter.h"
#include "core/route/outbox_layout.h"
#include "core/route/table_rule.h"
#include "core/route/topic_name.h"
#include "formats/debezium/column_values.h"
#include "formats/debezium/connect/converter.h"
#include "formats/debezium/connect/converter_factory.h"
#include "formats/debezium/message_content.h"
#include "formats/debezium/message_filter.h"
#include "formats/debezium/property_word.h"
#include "formats/debezium/transform_chain.h"

namespace outrider {
namespace {

/// Layout ids are never used twice, so each reconnect brings new ones; past this all are forgotten.
constexpr std::size_t kTablesMax = 4096;
constexpr std::string_view kOldKeyHeader = "__debezium.oldkey";

/// What one layout of one table means.
struct TablePlan {
  QualifiedName name;  ///< The outbox table, or the table itself where it is not ours.
  bool is_outbox = false;
  std::string table;  ///< `name` in SQL syntax.
  std::vector<Column> columns;
  std::shared_ptr<const RowSchema> schema;  ///< Nothing: the catalogue's facts are not known.
  std::shared_ptr<const TableFacts> facts;  ///< That `schema` was made from.
  std::optional<std::size_t> id;
  std::optional<std::size_t> type;
  std::optional<std::size_t> key;
};

/// The headers by which Debezium says which connector a row came through.
class ContextHeaders {
 public:
  ContextHeaders(const DebeziumProperties& properties, std::string run_id, bool enabled) {
    if (!enabled) return;
    const auto schema = std::make_shared<const ConnectSchema>();
    values_[0].data = properties.at("topic.prefix");
    values_[1].data = std::string("0");
    values_[2].data = std::string("postgresql");
    values_[3].data = std::move(run_id);
    constexpr std::array<std::string_view, 4> kNames = {
        "__debezium.context.connectorLogicalName", "__debezium.context.taskId",
        "__debezium.context.connectorName", "__debezium.context.runId"};
    for (std::size_t i = 0; i < kNames.size(); ++i) {
      headers_.push_back({kNames[i], {schema, &values_[i]}});
    }
  }
  ContextHeaders(const ContextHeaders&) = delete;
  ContextHeaders& operator=(const ContextHeaders&) = delete;

  std::span<const ConnectHeader> all() const { return headers_; }

 private:
  std::array<ConnectValue, 4> values_;
  std::vector<ConnectHeader> headers_;
};

/// One converter a header, since each keeps the bytes of its last value.
struct Converters {
  std::unique_ptr<Converter> key;
  std::unique_ptr<Converter> value;
  std::vector<std::unique_ptr<Converter>> headers;

  static Result<Converters> create(const DebeziumProperties& properties, std::size_t headers,
                                   SchemaIds& ids) {
    Converters made;
    OUTRIDER_TRY(made.key, make_converter(properties, "key.converter", Converter::Role::key, ids));
    OUTRIDER_TRY(made.value,
                 make_converter(properties, "value.converter", Converter::Role::value, ids));
    for (std::size_t i = 0; i < headers; ++i) {
      OUTRIDER_TRY(auto header,
                   make_converter(properties, "header.converter", Converter::Role::header));
      made.headers.push_back(std::move(header));
    }
    return made;
  }
};

class DebeziumMapper final : public RecordMapper {
 public:
  struct Parts {
    TableRule tables;
    MessageFilter messages;
    ColumnSettings columns;
    TransformChain transforms;
    Converters converters;
    bool skips_truncates = true;
    FilterConfig filter;
  };

  DebeziumMapper(Parts parts, std::unique_ptr<ContextHeaders> context, TopicSet topics)
      : parts_(std::move(parts)), context_(std::move(context)), topics_(std::move(topics)) {}

  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override;
  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                 MappedRow& row) override;
  void release_row() override;
  Result<> count_topic(std::string_view topic) override { return topics_.add(topic); }
  void discount_topic(std::string_view topic) override { topics_.remove(topic); }

 private:
  const TablePlan& plan_of(const Insert& insert);
  TablePlan make_plan(const QualifiedName& name, const Relation& relation) const;
  std::shared_ptr<const RowSchema> schema_of(const QualifiedName& name,
                                             const Relation& relation) const;
  Result<MapOutcome> map_truncate(const Insert& insert, MappedRow& row);
  void note_update(const RowSchema& schema, const Insert& insert, OutboxChange& change);
  Result<bool> send(const OutboxChange& change, const RowContext& context, KafkaRecord& record);
  Result<bool> try_to_send(OutboxChange change, const RowContext& context, KafkaRecord& record);
  Result<> convert(KafkaRecord& record);
  Result<> convert_value(KafkaRecord& record);
  bool convert_large_text(KafkaRecord& record);

  Parts parts_;
  std::unique_ptr<ContextHeaders> context_;
  TopicSet topics_;
  std::string message_name_;  ///< OutboxEvent::table of the last message.

  std::unordered_map<std::uint64_t, TablePlan> plans_;
  std::uint64_t last_layout_id_ = 0;
  const TablePlan* last_plan_ = nullptr;

  ConnectStruct row_;
  bool large_row_ = false;
  std::span<const ColumnValue> columns_;  ///< That `row_` was made from; none for a message.
  /// By their names: schemas of the rows since which the transforms remember their own.
  std::map<std::optional<std::string>, ConnectSchemaPtr> known_rows_;
  ConnectValue old_key_;
  std::vector<ConnectHeader> headers_;  ///< With the one for `old_key_`.
  RoutedRecord routed_;
};

std::string_view text_or_empty(const ConnectStruct& row, const std::string& name) {
  const std::optional<std::size_t> place = row.schema->find(name);
  const auto* text = place ? row.values[*place].get<std::string>() : nullptr;
  return text == nullptr ? std::string_view{} : *text;
}

TablePlan DebeziumMapper::make_plan(const QualifiedName& name, const Relation& relation) const {
  TablePlan plan;
  plan.name = name;
  plan.is_outbox = parts_.tables.matches(name);
  plan.facts = relation.facts;
  if (!plan.is_outbox) return plan;
  plan.table = quote_table_name(name);
  plan.columns = relation.columns;
  plan.schema = schema_of(name, relation);
  const RouterOptions& options = parts_.transforms.options();
  const NameAdjustment names = parts_.columns.field_names;
  plan.id = find_field_column(relation.columns, options.id, names);
  plan.key = find_field_column(relation.columns, options.key, names);
  plan.type = find_field_column(relation.columns, options.type, names);
  return plan;
}

// A row from the dead letters comes without facts: those of a live row of its table serve it.
std::shared_ptr<const RowSchema> DebeziumMapper::schema_of(const QualifiedName& name,
                                                           const Relation& relation) const {
  if (relation.facts != nullptr) {
    Relation as_outbox = relation;  // Schema names and column lists go by the outbox table's name.
    as_outbox.name = name;
    return std::make_shared<const RowSchema>(as_outbox, parts_.columns);
  }
  for (const auto& [layout, plan] : plans_) {
    const bool same_table = plan.name == name && plan.columns == relation.columns;
    if (same_table && plan.schema != nullptr) return plan.schema;
  }
  return nullptr;
}

// A plan is for a layout and a name: a leaf keeps its layout when it becomes the partition of an
// outbox table, and only the name says whose row it is.
const TablePlan& DebeziumMapper::plan_of(const Insert& insert) {
  const Relation& relation = *insert.relation;
  const QualifiedName& name = insert.root != nullptr ? *insert.root : relation.name;
  const auto fits = [&](const TablePlan& plan) {
    return plan.name == name && (relation.facts == nullptr || plan.facts == relation.facts);
  };
  if (last_plan_ != nullptr && last_layout_id_ == relation.layout_id && fits(*last_plan_)) {
    return *last_plan_;
  }
  if (plans_.size() >= kTablesMax) plans_.clear();
  auto found = plans_.find(relation.layout_id);
  const bool is_known = found != plans_.end() && fits(found->second) &&
                        (!found->second.is_outbox || found->second.schema != nullptr);
  if (!is_known) {
    found = plans_.insert_or_assign(relation.layout_id, make_plan(name, relation)).first;
  }
  last_layout_id_ = relation.layout_id;
  // Without facts the plan is made again for the next row, which may bring them.
  last_plan_ =
      found->second.is_outbox && found->second.schema == nullptr ? nullptr : &found->second;
  return found->second;
}

Error with_source(Error error, std::string_view source) {
  if (error.kind == ErrorKind::transient) return error;  // No fault of this row.
  error.message = std::string(source) + ": " + error.message;
  return error;
}

Result<MapOutcome> DebeziumMapper::map(const Insert& insert, const RowContext& context,
                                       MappedRow& row) {
  OUTRIDER_CHECK(insert.relation != nullptr, "a decoder gives each insert its relation");
  if (insert.change != nullptr && insert.change->what == RowChange::What::truncate) {
    return map_truncate(insert, row);
  }
  const TablePlan& plan = plan_of(insert);
  if (!plan.is_outbox) return MapOutcome::not_outbox;
  row.event = OutboxEvent{};
  row.event.table = plan.table;
  if (insert.values.size() != insert.relation->columns.size()) {
    return fail(ErrorKind::poison, plan.table + ": a row has not as many values as columns",
                "publish all columns of the outbox table");
  }
  row.event.event_id = insert.text_or_empty(plan.id);
  row.event.event_type = insert.text_or_empty(plan.type);
  row.event.aggregate_id = insert.text_or_empty(plan.key);
  if (!plan.type && !parts_.filter.empty()) {
    return fail(ErrorKind::poison, plan.table + ": a row has no event type, which the filter needs",
                "name its column in table.field.event.type");
  }
  if (!selects(parts_.filter, row.event.event_type)) {
    return insert.change == nullptr ? MapOutcome::filtered : MapOutcome::not_outbox;
  }
  if (plan.schema == nullptr) {
    return fail(ErrorKind::poison,
                plan.table + ": the types of a row's columns are not known at the moment",
                "send it again once the table has had a new row");
  }
  release_row();
  columns_ = insert.values;
  large_row_ = std::ranges::any_of(columns_, is_large, &ColumnValue::text);
  OutboxChange change;
  change.headers = context_->all();
  if (insert.change != nullptr) note_update(*plan.schema, insert, change);
  plan.schema->convert(insert.values, row_);
  Result<bool> sent = send(change, context, row.record);
  if (!sent) return fail(with_source(std::move(sent).error(), plan.table));
  return *sent ? MapOutcome::event : MapOutcome::not_outbox;
}

// An update that changes the key is a delete and an insert to the connector, and so an event; its
// first header has the old key.
void DebeziumMapper::note_update(const RowSchema& schema, const Insert& insert,
                                 OutboxChange& change) {
  change.operation = 'u';
  if (insert.change->old_values.empty()) return;
  ConnectStruct old_key = schema.key(insert.change->old_values);
  if (old_key.schema == nullptr || old_key == schema.key(insert.values)) return;
  change.operation = 'c';
  headers_ = {{kOldKeyHeader, {old_key.schema, &old_key_}}};
  old_key_.data = std::move(old_key);
  headers_.insert(headers_.end(), change.headers.begin(), change.headers.end());
  change.headers = headers_;
}

Result<MapOutcome> DebeziumMapper::map_truncate(const Insert& insert, MappedRow& row) {
  const auto is_ours = [this](const Relation* relation) {
    return parts_.tables.matches(relation->name);
  };
  const auto& truncated = insert.change->truncated;
  if (parts_.skips_truncates ||
      (insert.root == nullptr && std::none_of(truncated.begin(), truncated.end(), is_ours))) {
    return MapOutcome::not_outbox;
  }
  row.event = OutboxEvent{};
  OutboxChange truncate;
  truncate.operation = 't';
  OUTRIDER_TRY(const bool routed, parts_.transforms.apply(truncate, routed_));
  return routed ? MapOutcome::event : MapOutcome::not_outbox;
}

Result<MapOutcome> DebeziumMapper::map_message(const LogicalMessage& message,
                                               const RowContext& context, MappedRow& row) {
  const std::optional<bool>& with_nulls = parts_.transforms.decodes_messages();
  if (!with_nulls || !parts_.messages.takes(message.prefix)) {
    return MapOutcome::not_outbox;
  }
  message_name_.assign("message:").append(message.prefix);
  row.event = OutboxEvent{};
  row.event.table = message_name_;
  release_row();
  columns_ = {};
  large_row_ = is_large(message.content);
  Result<ConnectStruct> decoded = decode_message_content(message.content, *with_nulls);
  if (!decoded) return fail(with_source(std::move(decoded).error(), row.event.table));
  row_ = std::move(*decoded);
  row.event.event_id = text_or_empty(row_, parts_.transforms.options().id);
  row.event.event_type = text_or_empty(row_, parts_.transforms.options().type);
  row.event.aggregate_id = text_or_empty(row_, parts_.transforms.options().key);
  if (!selects(parts_.filter, row.event.event_type)) return MapOutcome::filtered;
  Result<bool> sent = send({}, context, row.record);
  if (!sent) return fail(with_source(std::move(sent).error(), row.event.table));
  return MapOutcome::event;
}

// Debezium's router keeps the schema of the values that it made first. Once the table is altered
// its task ends at a row that does not fit, and the restart takes the table as it is now. So does
// this, without the end.
Result<bool> DebeziumMapper::send(const OutboxChange& change, const RowContext& context,
                                  KafkaRecord& record) {
  const auto known = known_rows_.try_emplace(row_.schema->name, row_.schema).first;
  Result<bool> sent = try_to_send(change, context, record);
  if (sent || sent.error().kind == ErrorKind::transient) return sent;
  if (equal_schemas(known->second, row_.schema)) return sent;
  parts_.transforms.forget_schemas();
  known_rows_.clear();
  known_rows_.emplace(row_.schema->name, row_.schema);
  return try_to_send(change, context, record);
}

/// `row_` to a record; false if the change is none of an event.
Result<bool> DebeziumMapper::try_to_send(OutboxChange change, const RowContext& context,
                                         KafkaRecord& record) {
  record.committed_ms =
      std::chrono::floor<std::chrono::milliseconds>(context.commit_time).time_since_epoch().count();
  change.after = &row_;
  change.ts_ms = record.committed_ms;
  Result<bool> routed = parts_.transforms.apply(change, routed_);
  if (routed == false) return false;
  Result<> allowed = topics_.check(routed_.topic);
  if (allowed || allowed.error().code == kTooManyTopics) record.topic = routed_.topic;
  if (!routed) return routed;
  OUTRIDER_TRY(std::move(allowed));
  constexpr std::int64_t kNoTimestamp = -1;
  record.timestamp_ms = routed_.timestamp_ms.value_or(kNoTimestamp);
  if (record.timestamp_ms == kNoTimestamp) record.timestamp_ms = record.committed_ms;
  record.partition = routed_.partition;
  if (record.timestamp_ms < 0) {
    return fail(ErrorKind::poison, "the timestamp lies before 1970, which Kafka refuses",
                "correct the column that table.field.event.timestamp names");
  }
  if (record.partition && *record.partition < 0) {
    return fail(ErrorKind::poison,
                "the partition is " + std::to_string(*record.partition) + ", which there is not",
                "correct the column that is placed as partition, or leave it NULL");
  }
  OUTRIDER_TRY(convert(record));
  return true;
}

Result<> DebeziumMapper::convert(KafkaRecord& record) {
  Converters& converters = parts_.converters;
  converters.key->set_topic(record.topic);
  converters.value->set_topic(record.topic);
  OUTRIDER_TRY(record.key, converters.key->convert(routed_.key.schema, *routed_.key.value));
  record.value_movable = false;
  if (!large_row_) {
    OUTRIDER_TRY(convert_value(record));
  }
  record.headers.clear();
  for (std::size_t i = 0; i < routed_.headers.size(); ++i) {
    const auto& [name, datum] = routed_.headers[i];
    OUTRIDER_TRY(const std::optional<std::string_view> bytes,
                 converters.headers[i]->convert(datum.schema, *datum.value));
    record.headers.push_back({name, bytes});
  }
  // Last, since a failure is tried again with the same `row_`.
  return !large_row_ || convert_large_text(record) ? Result<>() : convert_value(record);
}

Result<> DebeziumMapper::convert_value(KafkaRecord& record) {
  OUTRIDER_TRY(record.value,
               parts_.converters.value->convert(routed_.value.schema, *routed_.value.value));
  return {};
}

/// Converts a value that is a column's text from the column itself, and frees its copy in `row_`
/// first. False if the value is anything else.
bool DebeziumMapper::convert_large_text(KafkaRecord& record) {
  const auto is_value = [this](const ConnectValue* other) { return other == routed_.value.value; };
  const auto field = std::ranges::find_if(row_.values, is_value, [](auto& each) { return &each; });
  auto* const copy = field == row_.values.end() ? nullptr : std::get_if<std::string>(&field->data);
  const bool shared =
      is_value(routed_.key.value) ||
      std::ranges::any_of(routed_.headers, is_value, [](auto& each) { return each.datum.value; });
  if (copy == nullptr || !is_large(*copy) || shared) return false;
  const auto column = std::ranges::find(columns_, std::string_view(*copy), &ColumnValue::text);
  if (column == columns_.end()) return false;
  release_if_large(*copy);
  record.value = parts_.converters.value->convert_text(routed_.value.schema, column->text);
  if (!record.value) {
    *copy = column->text;
    return false;
  }
  record.value_movable = record.value->data() != column->text.data();
  return true;
}

void DebeziumMapper::release_row() {
  if (!std::exchange(large_row_, false)) return;
  row_.values.clear();
  old_key_ = {};
  parts_.transforms.release_record();
  parts_.converters.key->release();
  parts_.converters.value->release();
  for (const auto& converter : parts_.converters.headers) converter->release();
}

/// What the connector's column lists hide is in no row.
Result<> check_hidden(const std::vector<QualifiedName>& tables, const ColumnSettings& columns,
                      const RouterOptions& options) {
  std::vector<std::string> needed = {options.id, options.key, options.payload, options.route};
  if (options.timestamp) needed.push_back(*options.timestamp);
  for (const ColumnPlacement& placement : options.placements) {
    if (options.missing_is_error) needed.push_back(placement.column);
  }
  for (const QualifiedName& table : tables) {
    for (const std::string& column : needed) {
      // The lists go by the column's own name, which an adjusted one does not tell.
      if (columns.field_names != NameAdjustment::none && column.find('_') != std::string::npos) {
        continue;
      }
      const std::string name = table.schema + "." + table.table + "." + column;
      if (columns.wants_column && !columns.wants_column(name)) {
        return fail(ErrorKind::configuration,
                    "column.include.list or column.exclude.list leaves out " + name +
                        ", which the outbox event router reads",
                    "let the list have this column");
      }
    }
  }
  return {};
}

/// skipped.operations: letters between commas, t if it is not set.
bool skips_truncates(const DebeziumProperties& properties) {
  const auto skipped = properties.find("skipped.operations");
  if (skipped == properties.end()) return true;
  std::string letters = skipped->second;
  std::erase_if(letters, [](unsigned char c) { return c <= ' '; });
  return ("," + letters + ",").find(",t,") != std::string::npos;
}

}  // namespace

Result<std::unique_ptr<RecordMapper>> make_debezium_mapper(const OutboxConfig& outbox,
                                                           const RouteConfig& route,
                                                           const DebeziumConfig& debezium,
                                                           std::string run_id, SchemaIds& ids) {
  const DebeziumProperties& properties = debezium.properties;
  if (properties.count("topic.prefix") == 0) {
    return fail(ErrorKind::configuration, "Debezium property topic.prefix is not set",
                "set it as in the connector: headers and schema names begin with it");
  }
  OUTRIDER_TRY(const bool has_context, read_switch(properties, "extended.headers.enabled", true));
  OUTRIDER_TRY(TableRule tables, TableRule::create(outbox));
  OUTRIDER_TRY(ColumnSettings columns, ColumnSettings::from(properties));
  OUTRIDER_TRY(TransformChain transforms, TransformChain::create(properties));
  OUTRIDER_TRY(check_hidden(tables.names(), columns, transforms.options()));
  auto context = std::make_unique<ContextHeaders>(properties, std::move(run_id), has_context);
  constexpr std::size_t kOthers = 5;  // The old key, the id, and three of a trace's context.
  const std::size_t headers = context->all().size() + kOthers +
                              transforms.options().placements.size() +
                              transforms.inserted_headers();
  OUTRIDER_TRY(Converters converters, Converters::create(properties, headers, ids));
  OUTRIDER_TRY(MessageFilter messages, MessageFilter::create(properties));
  DebeziumMapper::Parts parts{
      std::move(tables),     std::move(messages),         std::move(columns), std::move(transforms),
      std::move(converters), skips_truncates(properties), outbox.filter};
  return std::unique_ptr<RecordMapper>(std::make_unique<DebeziumMapper>(
      std::move(parts), std::move(context),
      TopicSet(static_cast<std::size_t>(std::max<std::int64_t>(route.topics_max, 1)), route.sink)));
}

bool needs_schema_registry(const DebeziumConfig& debezium) {
  return converts_to_avro(debezium.properties, "key.converter") ||
         converts_to_avro(debezium.properties, "value.converter");
}

std::string make_run_id(WallTime now) {
  std::random_device random;
  const auto ms = std::chrono::floor<std::chrono::milliseconds>(now).time_since_epoch().count();
  std::array<std::uint32_t, 4> words = {
      static_cast<std::uint32_t>(static_cast<std::uint64_t>(ms) >> 16U),
      static_cast<std::uint32_t>(static_cast<std::uint64_t>(ms) << 16U) | 0x7000U |
          (random() & 0xFFFU),
      0x80000000U | (random() & 0x3FFFFFFFU), random()};
  return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:04x}{:08x}", words[0], words[1] >> 16U,
                     words[1] & 0xFFFFU, words[2] >> 16U, words[2] & 0xFFFFU, words[3]);
}

}  // namespace outrider
