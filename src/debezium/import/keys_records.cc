// What a connector captures, and how it makes records of it.
#include <algorithm>

#include "debezium/import/connector_keys.h"
#include "debezium/import/import_transforms.h"
#include "debezium/router_options.h"

namespace outrider {
namespace {

constexpr KeyForm kProperty = KeyForm::property;
constexpr std::string_view kTables = "outbox.tables; a pattern is looked up in the database";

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

KeyVerdict take_transaction_metadata(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, is_true(value)};
}

KeyVerdict take_untraced(ImportDraft& draft, const std::string& value) {
  const bool is_missed = !is_true(value) && is_true(draft.value_of(kTelemetryKey));
  return {kIgnored, {}, is_missed};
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

KeyVerdict take_value_converter(ImportDraft& draft, const std::string& value, const char* key) {
  for (std::string_view known : {"org.apache.kafka.connect.storage.StringConverter",
                                 "org.apache.kafka.connect.json.JsonConverter",
                                 "org.apache.kafka.connect.converters.ByteArrayConverter",
                                 "io.debezium.converters.BinaryDataConverter",
                                 "org.apache.kafka.connect.storage.SimpleHeaderConverter"}) {
    // A worker also takes the name without its package.
    if (value == known || value == known.substr(known.rfind('.') + 1)) {
      draft.properties[key] = known;
      return {};
    }
  }
  return {kRejected,
          "is none of StringConverter, JsonConverter, ByteArrayConverter and "
          "BinaryDataConverter; what needs a schema registry is not made here"};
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

constexpr std::string_view kConverter =
    "debezium.properties; StringConverter, JsonConverter, ByteArrayConverter or "
    "BinaryDataConverter. A worker's own default is not in the file: name it";

constexpr KeyRule kTableKeys[] = {
    {.key = "table.include.list", .bin = kMapped, .note = kTables},
    {.key = "table.exclude.list", .bin = kMapped, .note = kTables},
    {.key = "schema.include.list", .bin = kMapped, .note = kTables},
    {.key = "schema.exclude.list", .bin = kMapped, .note = kTables},
    {.key = "skipped.operations",
     .bin = kHonoured,
     .note = "debezium.properties; only inserts become events, and skipping them is refused",
     .take = take_skipped},
    {.key = "column.propagate.source.type", .bin = kIgnored, .note = "no record carries it"},
    {.key = "column.include.list", .bin = kHonoured, .form = kProperty},
    {.key = "column.exclude.list", .bin = kHonoured, .form = kProperty},
    {.key = "column.*",
     .bin = kRejected,
     .note = "would change or hide columns of the outbox table; that is done in the SQL that "
             "writes the row",
     .take = take_columns},
    {.key = "datatype.propagate.source.type", .bin = kIgnored, .note = "no record carries it"},
    {.key = "message.key.columns", .bin = kIgnored, .note = "the router makes the key"},
    {.key = "tombstones.on.delete", .bin = kIgnored, .note = "the router drops them"},
    {.key = "skip.messages.without.change", .bin = kIgnored, .note = "an insert is a change"},
    {.key = "schema.refresh.mode", .bin = kIgnored, .note = "columns are followed as they change"},
    {.key = "guardrail.*", .bin = kIgnored, .note = "the outbox tables are few"},
    {.key = "include.unknown.datatypes", .bin = kHonoured, .form = kProperty},
};

constexpr KeyRule kRecordKeys[] = {
    {.key = "topic.prefix", .bin = kHonoured, .form = kProperty},
    {.key = "database.server.name",
     .bin = kMapped,
     .note = "topic.prefix in debezium.properties, its name since Debezium 2.0",
     .take = take_server_name},
    {.key = "extended.headers.enabled", .bin = kHonoured, .form = kProperty},
    {.key = "message.prefix.include.list", .bin = kHonoured, .form = kProperty},
    {.key = "message.prefix.exclude.list", .bin = kHonoured, .form = kProperty},
    {.key = "time.precision.mode", .bin = kHonoured, .form = kProperty},
    {.key = "decimal.handling.mode", .bin = kHonoured, .form = kProperty},
    {.key = "binary.handling.mode", .bin = kHonoured, .form = kProperty},
    {.key = "hstore.handling.mode", .bin = kHonoured, .form = kProperty},
    {.key = "interval.handling.mode", .bin = kHonoured, .form = kProperty},
    {.key = "money.fraction.digits", .bin = kHonoured, .form = kProperty},
    {.key = "schema.name.adjustment.mode", .bin = kHonoured, .form = kProperty},
    {.key = "field.name.adjustment.mode", .bin = kHonoured, .form = kProperty},
    {.key = "key.converter",
     .bin = kHonoured,
     .note = kConverter,
     .take =
         [](ImportDraft& draft, const std::string& value) {
           return take_value_converter(draft, value, "key.converter");
         }},
    {.key = "value.converter",
     .bin = kHonoured,
     .note = kConverter,
     .take =
         [](ImportDraft& draft, const std::string& value) {
           return take_value_converter(draft, value, "value.converter");
         }},
    {.key = "header.converter",
     .bin = kHonoured,
     .note = "debezium.properties; also SimpleHeaderConverter, the default",
     .take =
         [](ImportDraft& draft, const std::string& value) {
           return take_value_converter(draft, value, "header.converter");
         }},
    {.key = "key.converter.*", .bin = kHonoured, .form = kProperty},
    {.key = "value.converter.*", .bin = kHonoured, .form = kProperty},
    {.key = "header.converter.*", .bin = kHonoured, .form = kProperty},
    {.key = "converters",
     .bin = kRejected,
     .note = "is Java code; write the column as it is meant"},
    {.key = "post.processors", .bin = kRejected, .note = "is Java code"},
    {.key = "provide.transaction.metadata",
     .bin = kIgnored,
     .note = "nothing is written to the topic of BEGIN and END; the router drops what else it "
             "adds",
     .take = take_transaction_metadata},
    {.key = kTelemetryKey,
     .bin = kHonoured,
     .note = "add it with true if the Connect process ran OpenTelemetry; see Tracing",
     .form = kProperty},
    {.key = "sourceinfo.struct.maker", .bin = kIgnored, .note = "no record carries it"},
    {.key = "unavailable.value.placeholder", .bin = kIgnored, .note = "an insert has every value"},
    {.key = "include.schema.*", .bin = kIgnored, .note = "no record carries it"},
    {.key = "topic.naming.strategy", .bin = kIgnored, .note = "the router names the topics"},
    {.key = "topic.delimiter", .bin = kIgnored, .note = "the router names the topics"},
    {.key = "topic.cache.size", .bin = kIgnored, .note = "route.topics_max is the limit"},
    {.key = "topic.transaction", .bin = kIgnored, .note = "nothing is written there"},
};

constexpr KeyRule kRouterKeys[] = {
    {.key = "type",
     .bin = kHonoured,
     .note = "finds the Outbox Event Router, whatever its alias in `transforms`",
     .form = kProperty},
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
    {.key = "table.op.invalid.behavior",
     .bin = kHonoured,
     .note = "an update is counted and dropped; with fatal it is a fault, if the publication has "
             "updates at all",
     .take = take_invalid_operation},
    {.key = "table.field.event.id", .bin = kHonoured, .form = kProperty},
    {.key = "table.field.event.key", .bin = kHonoured, .form = kProperty},
    {.key = "table.field.event.type",
     .bin = kHonoured,
     .note = "Debezium reads it nowhere; here it names the event in the log",
     .form = kProperty},
    {.key = "table.field.event.timestamp", .bin = kHonoured, .form = kProperty},
    {.key = "table.field.event.payload", .bin = kHonoured, .form = kProperty},
    {.key = "table.field.event.schema.version", .bin = kHonoured, .form = kProperty},
    {.key = "table.fields.additional.placement", .bin = kHonoured, .form = kProperty},
    {.key = "table.field.additional.missing", .bin = kHonoured, .form = kProperty},
    {.key = "table.expand.json.payload", .bin = kHonoured, .form = kProperty},
    {.key = "table.json.payload.null.behavior", .bin = kHonoured, .form = kProperty},
    {.key = "route.by.field", .bin = kHonoured, .form = kProperty},
    {.key = "route.topic.regex", .bin = kHonoured, .form = kProperty},
    {.key = "route.topic.replacement", .bin = kHonoured, .form = kProperty},
    {.key = "route.tombstone.on.empty.payload", .bin = kHonoured, .form = kProperty},
    {.key = "tracing.span.context.field",
     .bin = kHonoured,
     .note = "read only with otel.java.global-autoconfigure.enabled; see Tracing",
     .form = kProperty},
    {.key = "tracing.operation.name", .bin = kIgnored, .note = "names a span, and none are made"},
    {.key = "tracing.with.context.field.only",
     .bin = kIgnored,
     .note = "a row without a trace context gets no trace headers either way; see Tracing",
     .take = take_untraced},
    {.key = "field.name.adjustment.mode", .bin = kHonoured, .form = kProperty},
    // What Debezium 3.6 does not read.
    {.key = "table.fields.additional.error.on.missing",
     .bin = kIgnored,
     .note = "Debezium dropped it with 3.6: table.field.additional.missing took its place"},
    {.key = "table.json.payload.empty.array.behavior",
     .bin = kIgnored,
     .note = "is new in Debezium 3.7; empty arrays vanish, as with 3.6"},
    {.key = "table.field.payload",
     .bin = kIgnored,
     .note = "Debezium dropped it: table.field.event.payload took its place"},
    {.key = "table.field.payload.id",
     .bin = kIgnored,
     .note = "Debezium dropped it: table.field.event.key names the key"},
    {.key = "table.field.schema.version",
     .bin = kIgnored,
     .note = "Debezium dropped it: table.field.event.schema.version took its place"},
    {.key = "debezium.op.invalid.behavior",
     .bin = kIgnored,
     .note = "Debezium dropped it: table.op.invalid.behavior took its place"},
};

}  // namespace

std::span<const KeyRule> table_keys() { return kTableKeys; }
std::span<const KeyRule> record_keys() { return kRecordKeys; }
std::span<const KeyRule> router_keys() { return kRouterKeys; }

}  // namespace outrider
