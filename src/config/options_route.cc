// The rows of the sections outbox, route and debezium (options.h).
#include "config/options.h"

namespace outrider {
namespace {

constexpr std::string_view kOneTopic = "pipelines[].route.topic";

}  // namespace

void add_outbox_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(outbox.tables),
                  "Outbox tables, as `schema.table`, quoted as in SQL where the name needs it. An "
                  "empty list with `messages.prefixes`: events come as messages only.",
                  {.may_be_empty = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.id),
                  "Column with the event's id, sent as header `id`. Empty: recognised from the "
                  "table.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.event_type),
                  "Column with the event's type. Empty: recognised from the table.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.aggregate_type),
                  "Column with the kind of thing the event is about. Empty: recognised from the "
                  "table.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.aggregate_id),
                  "Column that becomes the record's key. Empty: recognised from the table.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back(
      {PIPELINE_OPTION(outbox.columns.payload),
       "Column that becomes the record's value, byte for byte. Empty: recognised from the "
       "table.",
       {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.timestamp),
                  "Column with the record's timestamp: timestamptz, timestamp (read as UTC) or "
                  "bigint (milliseconds since 1970). Empty, or NULL in a row: the time of the "
                  "commit.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.partition),
                  "Column with the number of the record's partition: smallint, integer or bigint. "
                  "Empty, or NULL in a row: the key decides.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.columns.trace_context),
                  "Column with a W3C trace context, sent as headers `traceparent` and "
                  "`tracestate`: a traceparent, or properties text with entries of these names, "
                  "which Debezium's outbox libraries write into `tracingspancontext`.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.headers),
                  "Further columns sent as record headers, each `column` or `column:header`.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.messages.prefixes),
                  "Prefixes of logical messages that are events, as `outrider`, which is that of "
                  "`outrider.emit_message()`: a-z, A-Z, 0-9 and `_ - . : /`. Empty: no message is "
                  "an event, and the server is not asked for any.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back(
      {PIPELINE_OPTION(outbox.messages.non_transactional),
       "Whether non-transactional messages of these prefixes are events too. They are sent as soon "
       "as they are in the log, also when the transaction that wrote them rolls back.",
       {.native_router = true}});
}

void add_record_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(outbox.envelope),
                  "Further columns sent in the value, each `column` or `column:name`: the value is "
                  "then a JSON object of `payload` and these.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.missing_columns),
                  "A column of headers or envelope that the table does not have. refuse: the relay "
                  "does not start, and a row written without it is refused. ignore: it is left "
                  "out.",
                  {.words = {"refuse", "ignore"}, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.empty_payload),
                  "A payload of no bytes or white space only, and with an envelope also NULL. "
                  "send: as it is. tombstone: a null value. Without an envelope NULL always is a "
                  "null value.",
                  {.words = {"send", "tombstone"}, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.position_headers),
                  "Send where the row stands in the database's log, as headers `outrider.xid`, "
                  "`outrider.commit_lsn` and `outrider.index` (of the transaction's events, from "
                  "0).",
                  {.native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.cloudevents.source),
                  "`source` of the events, a URI reference such as `/shop/orders`. Makes each "
                  "record a CloudEvent 1.0 in binary mode. Empty: no such headers.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(outbox.cloudevents.content_type),
                  "What the payload is, sent as header `content-type`.",
                  {.native_router = true}});
}

void add_route_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(route.router),
                  "How a row becomes a record. native: as the options of this section and of "
                  "`outbox` say. debezium: byte for byte as Debezium's Outbox Event Router and its "
                  "converters do it, by the settings in `debezium.properties`; then `by`, "
                  "`pattern`, `replacement`, `topic`, `outbox.columns` and `outbox.headers` are "
                  "not used.",
                  {.words = {"native", "debezium"}}});
  rows.push_back({PIPELINE_OPTION(route.topic),
                  "One topic for every event. Excludes by, pattern and replacement.",
                  {.may_be_empty = true, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(route.by),
                  "What the topic is made from: event_type, aggregate_type or a column's name.",
                  {.excluded_by = kOneTopic, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(route.pattern),
                  "Regular expression that the value of `by` has to match as a whole; with "
                  "Debezium's meaning.",
                  {.excluded_by = kOneTopic, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(route.replacement),
                  "Topic name, in which `${name}` or `$1` stands for a group of the pattern.",
                  {.excluded_by = kOneTopic, .native_router = true}});
  rows.push_back({PIPELINE_OPTION(route.topics_max),
                  "So many different topics in one run; an event for one more is refused.",
                  {.min = 1, .max = 1'000'000}});
}

void add_debezium_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(debezium.properties),
                  "Debezium's own keys and values, as in the connector's JSON file: "
                  "`topic.prefix`, `value.converter`, `transforms.outbox.table.field.event.id`. "
                  "Only with `route.router: debezium`.",
                  {.may_be_empty = true}});
}

}  // namespace outrider
