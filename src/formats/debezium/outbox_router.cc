#include "formats/debezium/outbox_router.h"

#include <algorithm>
#include <utility>

#include "formats/debezium/connect/connect_text.h"
#include "formats/debezium/connect/json_document.h"
#include "formats/debezium/pattern_list.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

using Target = ColumnPlacement::Where;

/// For a payload that stays text, while an expanded one has decided the schema of its version.
constexpr const char* kNotExpanded =
    "a restart meets the same row: set dead_letters.on_poison to dead_letter, or "
    "table.expand.json.payload to false";

const ConnectValue& null_value() {
  static const ConnectValue kNull;
  return kNull;
}

tl::unexpected<Error> refuse(const std::string& column, const std::string& reason,
                             const std::string& hint) {
  return fail(ErrorKind::poison, "column \"" + column + "\" " + reason, hint);
}

tl::unexpected<Error> no_column(const std::string& column) {
  return refuse(column, "is not in the event",
                "name a column that the table has and the connector publishes");
}

/// A column read by its type, without the default that its schema may have.
template <typename T>
Result<const T*> typed(const ConnectStruct& row, std::optional<std::size_t> place, ConnectType type,
                       const std::string& name, const char* wanted) {
  if (!place) return no_column(name);
  const ConnectValue& value = row.values[*place];
  if (row.schema->fields[*place].schema->type != type ||
      (!value.is_null() && value.get<T>() == nullptr)) {
    return refuse(name, std::string("is no ") + wanted, "use a column of that type");
  }
  return value.get<T>();
}

/// String.trim().isEmpty(): blanks are all characters up to U+0020.
bool is_blank(const ConnectValue& value) {
  if (value.is_null()) return true;
  const auto* text = value.get<std::string>();
  return text != nullptr && trimmed(*text).empty();
}

std::size_t count_fields(const ConnectSchema& schema) {
  std::size_t count = 1;
  for (const ConnectField& field : schema.fields) count += count_fields(*field.schema);
  return schema.value_schema == nullptr ? count : count + count_fields(*schema.value_schema);
}

/// The table's schema name with the routed value before its last part.
std::string envelope_name(const ConnectSchema& row, const std::string& routed) {
  if (!row.name) return routed;
  const std::size_t dot = row.name->rfind('.');
  const std::size_t last = dot == std::string::npos ? 0 : dot + 1;
  return row.name->substr(0, last) + routed + "." + row.name->substr(last);
}

Error renamed(Error error) {
  return in_words_of(std::move(error), "route.topic.regex", "route.topic.replacement");
}

}  // namespace

Result<OutboxRouter> OutboxRouter::create(const DebeziumProperties& properties,
                                          NameAdjustment fields) {
  OUTRIDER_TRY(RouterOptions options, RouterOptions::from(properties));
  Result<TopicPattern> pattern = TopicPattern::create(options.pattern, options.replacement);
  if (!pattern) return fail(renamed(std::move(pattern).error()));
  return OutboxRouter(std::move(options), std::move(*pattern), fields);
}

OutboxRouter::OutboxRouter(RouterOptions options, TopicPattern pattern, NameAdjustment fields)
    : options_(std::move(options)), pattern_(std::move(pattern)), fields_(fields) {}

Result<bool> OutboxRouter::route(const OutboxChange& change, RoutedRecord& record) {
  record.topic = {};
  if (change.operation == 'd') return false;
  if (change.operation == 'u') {
    if (options_.updates != RouterOptions::Updates::fatal) return false;
    return fail(ErrorKind::poison, "a row of the outbox table was updated",
                "update no events, or set table.op.invalid.behavior to warn");
  }
  if (change.after == nullptr) {
    return fail(ErrorKind::poison, "a change of the outbox table has no row",
                "leave skipped.operations at its default");
  }
  const ConnectStruct& row = *change.after;
  find_columns(row.schema);
  // A row with another fault still has its topic, but that fault is the one that Debezium reports.
  Result<std::string_view> topic = topic_of(row);
  record.topic = topic.value_or("");
  OUTRIDER_TRY(ConnectDatum payload, column(row, columns_.payload, options_.payload));
  OUTRIDER_TRY(record.timestamp_ms, timestamp_of(change));
  OUTRIDER_TRY(ConnectDatum id, column(row, columns_.id, options_.id));
  record.headers.assign(change.headers.begin(), change.headers.end());
  if (columns_.trace) {
    const auto* trace = row.values[*columns_.trace].get<std::string>();
    if (trace != nullptr) trace_.put_headers(*trace, options_.trace_is_json, record.headers);
  }
  record.headers.push_back({"id", std::move(id)});
  if (options_.expand) OUTRIDER_TRY(expand_payload(payload));
  record.partition.reset();
  const bool is_empty = is_blank(*payload.value);
  if (options_.has_envelope) OUTRIDER_TRY(begin_envelope(row, payload));
  OUTRIDER_TRY(place_columns(row, record));
  if (is_empty && options_.empty_is_tombstone) {
    record.value = {nullptr, &null_value()};
  } else if (options_.has_envelope) {
    record.value = {envelope_.get<ConnectStruct>()->schema, &envelope_};
  } else {
    record.value = std::move(payload);
  }
  OUTRIDER_TRY(record.key, column(row, columns_.key, options_.key));
  if (!topic) return fail(std::move(topic).error());
  return true;
}

Result<std::string_view> OutboxRouter::topic_of(const ConnectStruct& row) {
  OUTRIDER_TRY(const std::string* routed, route_value(row));
  if (routed == nullptr) {
    return refuse(options_.route, "is NULL, and the topic is made from it",
                  "declare the column NOT NULL");
  }
  Result<std::string_view> topic = pattern_.apply(*routed);
  if (!topic) return fail(renamed(std::move(topic).error()));
  return topic;
}

void OutboxRouter::forget_schemas() {
  by_payload_.clear();
  by_version_.clear();
  remembered_fields_ = 0;
}

void OutboxRouter::find_columns(const ConnectSchemaPtr& schema) {
  if (columns_.schema == schema) return;
  // Debezium knows only the adjusted name. Files with the column's own have run here, and still do.
  const auto find = [&](const std::string& name) {
    const Place place = schema->find(name);
    return place ? place : schema->find(adjusted_field_name(name, fields_));
  };
  columns_ = Columns{};
  columns_.schema = schema;
  columns_.id = find(options_.id);
  columns_.key = find(options_.key);
  columns_.payload = find(options_.payload);
  columns_.route = find(options_.route);
  if (options_.timestamp) columns_.timestamp = find(*options_.timestamp);
  if (options_.schema_version) columns_.version = find(*options_.schema_version);
  if (options_.trace) columns_.trace = find(*options_.trace);
  for (const ColumnPlacement& placement : options_.placements) {
    columns_.placed.push_back(find(placement.column));
  }
}

Result<ConnectDatum> OutboxRouter::column(const ConnectStruct& row, Place place,
                                          const std::string& name) const {
  if (!place) return no_column(name);
  return ConnectDatum{row.schema->fields[*place].schema, &field_or_default(row, *place)};
}

Result<const std::string*> OutboxRouter::route_value(const ConnectStruct& row) const {
  return typed<std::string>(row, columns_.route, ConnectType::string, options_.route, "text");
}

// The column's time zone is taken for UTC. NULL is asked for before the kind of time.
Result<std::optional<std::int64_t>> OutboxRouter::timestamp_of(const OutboxChange& change) const {
  if (!options_.timestamp) return change.ts_ms;
  const ConnectStruct& row = *change.after;
  OUTRIDER_TRY(const std::int64_t* number,
               typed<std::int64_t>(row, columns_.timestamp, ConnectType::int64, *options_.timestamp,
                                   "timestamp without time zone"));
  if (number == nullptr) return change.ts_ms;
  const std::optional<std::string>& kind = row.schema->fields[*columns_.timestamp].schema->name;
  if (kind == "io.debezium.time.Timestamp") return *number;
  if (kind == "io.debezium.time.MicroTimestamp") return *number / 1'000;
  if (kind == "io.debezium.time.NanoTimestamp") return *number / 1'000'000;
  return refuse(*options_.timestamp, "is no timestamp without time zone",
                "use such a column for table.field.event.timestamp");
}

Result<> OutboxRouter::expand_payload(ConnectDatum& payload) {
  const auto* text = payload.value->get<std::string>();
  if (text == nullptr) return {};
  Result<ExpandedJson> expanded = expand_json(*text, options_.payload, options_.json);
  if (!expanded && expanded.error().code == kJsonTooLarge) return fail(expanded.error());
  if (!expanded) return {};
  expanded_ = std::move(expanded->value);
  payload = {std::move(expanded->schema), &expanded_};
  return {};
}

Result<> OutboxRouter::place_columns(const ConnectStruct& row, RoutedRecord& record) {
  for (std::size_t i = 0; i < options_.placements.size(); ++i) {
    const ColumnPlacement& placement = options_.placements[i];
    const Place place = columns_.placed[i];
    if (!place && !options_.missing_is_error) continue;
    if (placement.where == Target::partition) {
      OUTRIDER_TRY(
          const std::int32_t* number,
          typed<std::int32_t>(row, place, ConnectType::int32, placement.column, "integer (int4)"));
      record.partition = number == nullptr ? std::nullopt : std::optional(*number);
      continue;
    }
    OUTRIDER_TRY(ConnectDatum datum, column(row, place, placement.column));
    if (placement.where == Target::header) {
      record.headers.push_back({placement.alias, std::move(datum)});
    } else {
      OUTRIDER_TRY(put_in_envelope(placement.alias, *datum.value));
    }
  }
  return {};
}

Result<> OutboxRouter::begin_envelope(const ConnectStruct& row, const ConnectDatum& payload) {
  OUTRIDER_TRY(ConnectSchemaPtr schema, envelope_schema(row, payload.schema));
  ConnectStruct& envelope = envelope_.data.emplace<ConnectStruct>();
  envelope.values.resize(schema->fields.size());
  envelope.schema = std::move(schema);
  if (payload.value != &expanded_) {
    Result<> put = put_in_envelope("payload", *payload.value);
    if (!put && options_.expand) put.error().hint = kNotExpanded;
    return put;
  }
  const ConnectField& field = envelope.schema->fields.front();
  OUTRIDER_TRY(check_fits(*field.schema, expanded_, field.name));
  envelope.values.front() = std::move(expanded_);
  return {};
}

Result<> OutboxRouter::put_in_envelope(const std::string& name, const ConnectValue& value) {
  auto& envelope = std::get<ConnectStruct>(envelope_.data);
  const std::optional<std::size_t> place = envelope.schema->find(name);
  if (!place) return no_column(name);  // It was missing when the schema was made.
  OUTRIDER_TRY(check_fits(*envelope.schema->fields[*place].schema, value, name));
  envelope.values[*place] = value;
  return {};
}

// With a version column the first row of a version decides, whatever becomes of that row.
Result<ConnectSchemaPtr> OutboxRouter::envelope_schema(const ConnectStruct& row,
                                                       const ConnectSchemaPtr& payload) {
  if (by_payload_.size() + by_version_.size() >= kSchemasMax || remembered_fields_ >= kFieldsMax) {
    forget_schemas();
  }
  std::optional<std::int32_t> version;
  if (options_.schema_version) {
    OUTRIDER_TRY(const std::int32_t* number,
                 typed<std::int32_t>(row, columns_.version, ConnectType::int32,
                                     *options_.schema_version, "integer (int4)"));
    if (number != nullptr) version = *number;
  }
  OUTRIDER_TRY(const std::string* routed, route_value(row));
  if (options_.schema_version) {
    if (const auto found = by_version_.find(version); found != by_version_.end()) {
      return found->second;
    }
  } else if (const auto found = by_payload_.find(payload); found != by_payload_.end()) {
    return found->second;
  }
  OUTRIDER_TRY(ConnectSchemaPtr schema, make_envelope_schema(row, payload, routed, version));
  remembered_fields_ += count_fields(*schema);
  if (options_.schema_version) {
    by_version_.emplace(version, schema);
  } else {
    by_payload_.emplace(payload, schema);
  }
  return schema;
}

Result<ConnectSchemaPtr> OutboxRouter::make_envelope_schema(const ConnectStruct& row,
                                                            const ConnectSchemaPtr& payload,
                                                            const std::string* routed,
                                                            std::optional<std::int32_t> version) {
  ConnectSchema schema;
  schema.type = ConnectType::structure;
  schema.name = envelope_name(*row.schema, routed == nullptr ? "null" : *routed);
  schema.version = version;
  schema.fields.push_back({"payload", payload});
  for (std::size_t i = 0; i < options_.placements.size(); ++i) {
    const ColumnPlacement& placement = options_.placements[i];
    if (placement.where != Target::envelope) continue;
    const Place place = columns_.placed[i];
    if (!place && !options_.missing_is_error) continue;
    if (!place) return no_column(placement.column);
    if (schema.find(placement.alias)) {
      return refuse(placement.column, "is placed under a name that the value has already",
                    "give it another alias in table.fields.additional.placement");
    }
    schema.fields.push_back({placement.alias, row.schema->fields[*place].schema});
  }
  return std::make_shared<const ConnectSchema>(std::move(schema));
}

}  // namespace outrider
