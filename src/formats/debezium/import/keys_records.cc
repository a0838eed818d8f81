// What a connector captures, and how it makes records of it.
#include <algorithm>

#include "formats/debezium/connect/avro_converter.h"
#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/property_word.h"
#include "formats/debezium/router_options.h"

namespace outrider {
namespace {

constexpr std::string_view kTables = "outbox.tables and outbox.exclude_tables";

KeyVerdict take_skipped(ImportDraft& draft, const std::string& value) {
  draft.properties["skipped.operations"] = value;
  const std::vector<std::string> skipped = list_items(value);
  const auto has = [&skipped](const char* operation) {
    return std::find(skipped.begin(), skipped.end(), operation) != skipped.end();
  };
  if (has("c")) {
    return {kRejected, "skips inserts, and those are the events"};
  }
  if (!has("t")) {
    draft.notices.emplace_back(
        "skipped.operations lets truncates through, which are a fault of the outbox: they come "
        "only "
        "if the publication has them, and the one that the relay makes has inserts only");
  }
  return {};
}

constexpr std::string_view kSourceTypes =
    "schemas lack Debezium's `__debezium.source.column.*` parameters, which changes the bytes "
    "wherever a converter writes schemas";

KeyVerdict take_source_types(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, !value.empty()};
}

/// A file does not say whether its Connect process ran OpenTelemetry, but a tracing key hints so.
KeyVerdict hint_of_tracing(const ImportDraft& draft, KeyBin bin) {
  if (draft.values.contains(kTelemetryKey)) return {bin, {}};
  return {bin,
          std::string("records get no trace headers; add ") + kTelemetryKey +
              " with true if the Connect process ran OpenTelemetry, or else with false",
          true};
}

KeyVerdict take_trace_column(ImportDraft& draft, const std::string& value) {
  draft.properties["transforms." + draft.router + ".tracing.span.context.field"] = value;
  return hint_of_tracing(draft, kHonoured);
}

KeyVerdict take_trace_format(ImportDraft& draft, const std::string& value) {
  if (!is_word(value, "json") && !is_word(value, "properties")) {
    return {kRejected, "is neither json nor properties"};
  }
  draft.properties["transforms." + draft.router + ".tracing.span.context.format"] = value;
  return hint_of_tracing(draft, kHonoured);
}

KeyVerdict take_span_name(ImportDraft& draft, const std::string& /*value*/) {
  return hint_of_tracing(draft, kIgnored);
}

KeyVerdict take_untraced(ImportDraft& draft, const std::string& value) {
  const bool is_missed = !is_true(value) && is_true(draft.value_of(kTelemetryKey));
  return is_missed ? KeyVerdict{kIgnored, {}, true} : hint_of_tracing(draft, kIgnored);
}

KeyVerdict take_server_name(ImportDraft& draft, const std::string& value) {
  draft.properties.emplace("topic.prefix", value);
  return {};
}

// A mask over another table's columns is none of ours.
KeyVerdict take_columns(ImportDraft& draft, const std::string& value) {
  const std::vector<std::string> tables = list_items(draft.value_of("table.include.list"));
  for (const std::string& table : tables) {
    for (const std::string& column : list_items(value)) {
      const bool is_plain = column.find_first_of("*+?|([") == std::string::npos;
      if (!is_plain || column.starts_with(table)) {
        return {kRejected, {}};
      }
    }
  }
  return tables.empty() ? KeyVerdict{kRejected, {}}
                        : KeyVerdict{kIgnored, "names no column of an outbox table"};
}

constexpr char kKeyConverter[] = "key.converter";
constexpr char kValueConverter[] = "value.converter";
constexpr char kHeaderConverter[] = "header.converter";

template <const char* kKey>
KeyVerdict take_converter(ImportDraft& draft, const std::string& value) {
  for (std::string_view known : {"org.apache.kafka.connect.storage.StringConverter",
                                 "org.apache.kafka.connect.json.JsonConverter",
                                 "org.apache.kafka.connect.converters.ByteArrayConverter",
                                 "io.debezium.converters.BinaryDataConverter",
                                 "org.apache.kafka.connect.storage.SimpleHeaderConverter"}) {
    // A worker also takes the name without its package.
    if (value == known || value == known.substr(known.rfind('.') + 1)) {
      draft.properties[kKey] = known;
      return {};
    }
  }
  if (value == kAvroConverter && std::string_view(kKey) != kHeaderConverter) {
    draft.properties[kKey] = value;
    return {};
  }
  return {kRejected,
          "is none of StringConverter, JsonConverter, ByteArrayConverter, BinaryDataConverter "
          "and, for keys and values, Confluent's AvroConverter"};
}

template <const char* kKey>
KeyVerdict take_adjustment(ImportDraft& draft, const std::string& value) {
  if (!read_name_adjustment(KeyValues{{kKey, value}}, kKey)) {
    return {kRejected, "is not none, avro or avro_unicode"};
  }
  draft.properties[kKey] = value;
  return {};
}

KeyVerdict take_invalid_operation(ImportDraft& draft, const std::string& value) {
  draft.properties["transforms." + draft.router + ".table.op.invalid.behavior"] = value;
  if (value.find_first_of("fF") != std::string::npos) {
    draft.notices.emplace_back(
        "table.op.invalid.behavior: fatal needs a publication with updates, and the one that the "
        "relay makes has inserts only");
  }
  return {};
}

KeyVerdict take_empty_arrays(ImportDraft& draft, const std::string& value) {
  if (!is_word(value, "ignore") && !is_word(value, "optional_string")) {
    return {kRejected, "is neither ignore nor optional_string"};
  }
  draft.properties["transforms." + draft.router + "." + kEmptyArraysKey] = value;
  return {};
}

KeyVerdict take_time_precision(ImportDraft& draft, const std::string& value) {
  if (is_word(value, "structured")) {
    return {kRejected,
            "structured is not supported; any other mode makes the same records, unless they carry "
            "a date, time or interval column"};
  }
  draft.properties["time.precision.mode"] = value;
  return {};
}

constexpr std::string_view kConverter =
    "debezium.properties; StringConverter, JsonConverter, ByteArrayConverter, "
    "BinaryDataConverter or Confluent's AvroConverter. A worker's own default is not in the file: "
    "name it";

constexpr std::string_view kTopicNames =
    "the router names the topics; predicates and schemas see prefix.schema.table";

constexpr KeyRule kTableKeys[] = {
    {.key = "table.include.list", .bin = kMapped, .note = kTables},
    {.key = "table.exclude.list", .bin = kMapped, .note = kTables},
    {.key = "schema.include.list", .bin = kMapped, .note = kTables},
    {.key = "schema.exclude.list", .bin = kMapped, .note = kTables},
    custom_key("skipped.operations", kHonoured,
               "debezium.properties; only inserts become events, and skipping them is refused",
               take_skipped),
    custom_key("column.propagate.source.type", kIgnored, kSourceTypes, take_source_types),
    property_key("column.include.list"),
    property_key("column.exclude.list"),
    custom_key("column.*", kRejected,
               "would change or hide columns of the outbox table; that is done in the SQL that "
               "writes the row",
               take_columns),
    custom_key("datatype.propagate.source.type", kIgnored, kSourceTypes, take_source_types),
    ignored_key("message.key.columns", "the router makes the key"),
    ignored_key("tombstones.on.delete", "the router drops them"),
    ignored_key("skip.messages.without.change", "an insert is a change"),
    ignored_key("schema.refresh.mode", "columns are followed as they change"),
    ignored_key("database.include.list", "a slot reads one database"),
    ignored_key("database.exclude.list", "a slot reads one database"),
    ignored_key("table.ignore.builtin", "a system table is no outbox"),
    ignored_key("table.filter.excluded.cache.size", "sizes a cache within Debezium"),
    ignored_key("memory.management.*", "the outbox tables are few"),
    ignored_key("guardrail.*", "the outbox tables are few"),
    property_key("include.unknown.datatypes"),
};

constexpr KeyRule kRecordKeys[] = {
    property_key("topic.prefix"),
    custom_key("database.server.name", kMapped,
               "topic.prefix in debezium.properties, its name since Debezium 2.0",
               take_server_name),
    property_key("extended.headers.enabled"),
    property_key("message.prefix.include.list"),
    property_key("message.prefix.exclude.list"),
    custom_key("time.precision.mode", kHonoured, "debezium.properties; structured is refused",
               take_time_precision),
    property_key("decimal.handling.mode"),
    property_key("binary.handling.mode"),
    property_key("hstore.handling.mode"),
    property_key("interval.handling.mode"),
    property_key("money.fraction.digits"),
    custom_key(
        "schema.name.adjustment.mode", kHonoured,
        "debezium.properties; with avro the prefix `my-shop` begins schema names as `my_shop`",
        take_adjustment<kSchemaNamesKey>),
    custom_key("field.name.adjustment.mode", kHonoured,
               "debezium.properties; with avro the router's options name the column `trace-id` as "
               "`trace_id`",
               take_adjustment<kFieldNamesKey>),
    custom_key("key.converter", kHonoured, kConverter, take_converter<kKeyConverter>),
    custom_key("value.converter", kHonoured, kConverter, take_converter<kValueConverter>),
    custom_key("header.converter", kHonoured,
               "debezium.properties; also SimpleHeaderConverter, the default",
               take_converter<kHeaderConverter>),
    property_key("key.converter.*"),
    property_key("value.converter.*"),
    property_key("header.converter.*"),
    rejected_key("converters", "is Java code; write the column as it is meant"),
    rejected_key("post.processors", "is Java code"),
    custom_key("provide.transaction.metadata", kIgnored,
               "nothing is written to the topic of BEGIN and END; the router drops what else it "
               "adds",
               warn_if_true),
    property_key(kTelemetryKey,
                 "add it with true if the Connect process ran OpenTelemetry; see Tracing"),
    ignored_key("sourceinfo.struct.maker", "no record carries it"),
    ignored_key("transaction.metadata.factory", "no record carries it"),
    ignored_key("unavailable.value.placeholder", "an insert has every value"),
    ignored_key("include.schema.*", "no record carries it"),
    custom_key("topic.naming.strategy", kIgnored, kTopicNames, warn_of_key),
    custom_key("topic.delimiter", kIgnored, kTopicNames, warn_of_key),
    ignored_key("topic.cache.size", "route.topics_max is the limit"),
    ignored_key("topic.transaction", "nothing is written there"),
};

constexpr KeyRule kRouterKeys[] = {
    property_key("type", "finds the Outbox Event Router, whatever its alias in `transforms`"),
    {.key = "predicate",
     .bin = kMapped,
     .note = "a TopicNameMatches chooses the outbox tables; a negated RecordIsTombstone has no "
             "effect; others are refused",
     .take = [](ImportDraft& draft,
                const std::string& /*value*/) { return take_predicate(draft, draft.router); }},
    {.key = "negate",
     .bin = kMapped,
     .note = "turns the predicate round",
     .take = [](ImportDraft& draft,
                const std::string& /*value*/) { return take_negate(draft, draft.router); }},
    custom_key("table.op.invalid.behavior", kHonoured,
               "an update is counted and dropped; with fatal it is a fault, if the publication has "
               "updates at all",
               take_invalid_operation),
    property_key("table.field.event.id"),
    property_key("table.field.event.key"),
    property_key("table.field.event.type",
                 "Debezium reads it nowhere; here it names the event in the log"),
    property_key("table.field.event.timestamp"),
    property_key("table.field.event.payload"),
    property_key("table.field.event.schema.version"),
    property_key("table.fields.additional.placement"),
    property_key("table.field.additional.missing"),
    property_key("table.expand.json.payload"),
    property_key("table.json.payload.null.behavior"),
    custom_key(kEmptyArraysKey, kHonoured, "debezium.properties", take_empty_arrays),
    property_key("route.by.field"),
    property_key("route.topic.regex"),
    property_key("route.topic.replacement"),
    property_key("route.tombstone.on.empty.payload"),
    custom_key("tracing.span.context.field", kHonoured,
               "read only with otel.java.global-autoconfigure.enabled; see Tracing",
               take_trace_column),
    custom_key("tracing.span.context.format", kHonoured, "properties or json; see Tracing",
               take_trace_format),
    custom_key("tracing.operation.name", kIgnored, "names a span of Debezium's; see Tracing",
               take_span_name),
    custom_key("tracing.with.context.field.only", kIgnored,
               "a row without a trace context gets no trace headers either way; see Tracing",
               take_untraced),
    property_key("field.name.adjustment.mode"),
    // What Debezium does not read.
    ignored_key("table.fields.additional.error.on.missing",
                "Debezium dropped it with 3.6: table.field.additional.missing took its place"),
    ignored_key("table.field.payload",
                "Debezium dropped it: table.field.event.payload took its place"),
    custom_key("table.field.event.payload.id", kIgnored,
               "names the key only in a file of Debezium 1.x; table.field.event.key took its place",
               warn_of_key),
    ignored_key("table.field.payload.id",
                "Debezium dropped it: table.field.event.key names the key"),
    ignored_key("table.field.schema.version",
                "Debezium dropped it: table.field.event.schema.version took its place"),
    ignored_key("debezium.op.invalid.behavior",
                "Debezium dropped it: table.op.invalid.behavior took its place"),
};

}  // namespace

std::span<const KeyRule> table_keys() { return kTableKeys; }
std::span<const KeyRule> record_keys() { return kRecordKeys; }
std::span<const KeyRule> router_keys() { return kRouterKeys; }

}  // namespace outrider
