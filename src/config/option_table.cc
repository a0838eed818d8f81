// Defines all configuration options that are not specific to a sink, in documentation order.
#include "config/options.h"
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr std::string_view kOneTopic = "pipelines[].route.topic";
constexpr std::string_view kLetterTopic = "pipelines[].dead_letters.topic";

/// Never written: the file layer accepts only this version, and no override may name it.
std::int64_t format_version = 1;

const std::vector<Option> kOptions = {
    {"version",
     [](Scope) -> Field { return &format_version; },
     "Version of the file's format.",
     {.min = 1, .max = 1, .required = true, .file_only = true}},
    {PROCESS_OPTION(on_pipeline_failure),
     "When a pipeline stops on an error. exit: the process ends. isolate: the others go on, as "
     "they always do in a service that embeds the relay.",
     {.words = {"exit", "isolate"}}},
    {PROCESS_OPTION(log.level),
     "Lowest level that is logged.",
     {.words = {"debug", "info", "warn", "error"}, .reloads = true}},
    {PROCESS_OPTION(log.format), "Format of the log lines.", {.words = {"text", "json"}}},
    {PROCESS_OPTION(http.listen),
     "Address to listen on, as `host:port` or `[ipv6]:port`. Empty: no HTTP, which is the "
     "default inside a C++ service.",
     {.may_be_empty = true}},
    {PROCESS_OPTION(http.token),
     "Bearer token that requests for the status, metrics and recent events must carry. /livez, "
     "/readyz and the empty status page stay open. Write it as `${env:NAME}` or `${file:/path}`; "
     "it is read again at each request. Empty: the metrics are open, and the rest is served only "
     "by a listener on loopback.",
     {.may_be_empty = true, .hidden = true}},
    {PROCESS_OPTION(http.admin_token),
     "Bearer token with which the status page also shows keys and payloads, retries and discards "
     "dead letters, pauses and resumes. Must differ from `http.token`, and is written and read "
     "like it. Empty: HTTP changes nothing and shows no payload.",
     {.may_be_empty = true, .hidden = true}},
    {PROCESS_OPTION(control.socket),
     "Absolute path of the Unix socket through which commands such as `outrider status` reach this "
     "process, for example `/run/outrider-shop/control.sock`. Its folder must exist, and only the "
     "relay's user and root may use it. `${config_name}` stands for the file's name without its "
     "extension. `auto`: the relay chooses a path, and runs without a socket if it finds none. "
     "Empty: those commands do not work.",
     {.may_be_empty = true}},
    {PROCESS_OPTION(spans.enabled),
     "Export an OpenTelemetry span for each event whose trace context is sampled. The `OTEL_` "
     "variables are read only then.",
     {}},
    {PROCESS_OPTION(spans.endpoint),
     "Whole URL that takes spans by OTLP over HTTP, such as `http://collector:4318/v1/traces`. It "
     "replaces the `OTEL_` variables for the endpoint and the protocol. Empty: they decide.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(name),
     "Name of the pipeline in logs, metrics and overrides: a-z, 0-9, _ and -. Must be unique.",
     {.required = true}},
    {PIPELINE_OPTION(source.mode),
     "wal: stream rows from a replication slot. polling: select and mark them in the table.",
     {.words = {"wal", "polling"}}},
    {PIPELINE_OPTION(source.dsn),
     "A libpq connection string, as a URI or key=value pairs, with one or more hosts. Write the "
     "password as `${env:NAME}` or `${file:/path}`. For an IAM login to Amazon RDS add "
     "`aws_iam=on`, and if needed `aws_region` and `aws_profile`.",
     {.required = true, .conninfo = true}},
    {PIPELINE_OPTION(source.name),
     "Tells apart the checkpoints of servers with the same database and slot names: up to 63 "
     "of a-z, 0-9 and _. A primary and its standbys share one name.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.slot),
     "Name of the logical replication slot: 1 to 63 of a-z, 0-9 and _. Each pipeline needs its "
     "own.",
     {}},
    {PIPELINE_OPTION(source.create_slot),
     "Create the slot if it does not exist. A slot does not see rows that were committed before "
     "it.",
     {}},
    {PIPELINE_OPTION(source.failover_slot),
     "Create the slot as a failover slot, which PostgreSQL 17 and later copy to standbys. Never "
     "list such a slot under Patroni's `slots`. If this is not set, `init` makes one where it "
     "can, except under Patroni or for a connector's file.",
     {.written = WRITTEN_FLAG(source.names_failover_slot)}},
    {PIPELINE_OPTION(source.snapshot),
     "Whether rows older than the slot are published. initial: create the slot, publish them, "
     "then stream. only: exit after them. An existing slot gets no snapshot. If a new "
     "pipeline's table has rows, `init` asks you to write this option.",
     {.words = {"never", "initial", "only"}, .written = WRITTEN_FLAG(source.names_snapshot)}},
    {PIPELINE_OPTION(source.plugin),
     "Output plugin of the slot. With auto an existing slot keeps its own; a new one takes "
     "pgoutput, or wal2json where only that can serve.",
     {.words = {"auto", "wal2json", "pgoutput"}}},
    {PIPELINE_OPTION(source.publication),
     "Name of the publication that pgoutput reads. Not used with wal2json.",
     {}},
    {PIPELINE_OPTION(source.create_publication),
     "Create an insert-only publication of the outbox tables when it does not exist.",
     {}},
    {PIPELINE_OPTION(source.allow_row_filter),
     "Accept a publication with a row filter. Hidden rows are never sent.",
     {.advanced = true}},
    {PIPELINE_OPTION(source.streaming),
     "pgoutput only: receive large transactions while they are open, so that later events do not "
     "wait. Nothing is published before its commit.",
     {}},
    {PIPELINE_OPTION(source.streaming_bytes_max),
     "Memory for the published rows of open transactions. Beyond it the relay reconnects, and "
     "reads them after their commit.",
     {.min = 4'096, .max = 16 * kGiB, .advanced = true}},
    {PIPELINE_OPTION(source.connect_timeout_ms),
     "Time that one host has to accept a connection. A `connect_timeout` in the connection string "
     "takes its place.",
     {.min = 100, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.status_interval_ms),
     "Longest time between two status messages to the server. A short wal_sender_timeout shortens "
     "it further.",
     {.min = 10, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.confirm_interval_ms),
     "Time between confirmations, at most status_interval_ms. Longer means more repeats after a "
     "crash. Unless it is set, the relay confirms after 100 events or a second.",
     {.min = 0,
      .max = kHourMs,
      .advanced = true,
      .written = WRITTEN_FLAG(source.names_confirm_interval)}},
    {PIPELINE_OPTION(source.wal_sender_timeout_ms),
     "The server's wal_sender_timeout for the relay's session. After this much silence the server "
     "frees a dead relay's slot, so that a standby can take it. 0 keeps the server's setting.",
     {.min = 0, .max = 24 * kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.silence_probe_ms),
     "The relay probes a server that is silent for this long, and reconnects after twice that.",
     {.min = 100, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.reconnect_first_ms),
     "Pause before the first new attempt to connect; it doubles, with jitter, up to "
     "reconnect_max_ms.",
     {.min = 1, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.reconnect_max_ms),
     "Longest pause between two attempts to connect.",
     {.min = 1, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.slot_poll_interval_ms),
     "How often a standby relay checks whether the slot has become free.",
     {.min = 10, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.evict_holder_after_ms),
     "A standby disconnects a relay that holds the slot and is silent for this long. At least "
     "twice status_interval_ms. 0: never.",
     {.min = 0, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.watch_interval_ms),
     "How often the slot and synchronous standbys are checked. Every third check includes the "
     "publication and tables.",
     {.min = 10, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.lock_timeout_ms),
     "Longest wait for a lock while the slot or the publication is created.",
     {.min = 1, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(source.read_pause_us),
     "Longest pause between reads of a busy stream, which saves CPU. A backlog from a local "
     "server pauses up to 100 ms. 0: no pauses.",
     {.min = 0, .max = 100'000, .advanced = true}},
    {PIPELINE_OPTION(source.busy_threshold),
     "Events and other commits in a second above which the stream is busy, and is read with "
     "pauses. A lower value saves CPU, and adds about 5 ms to the latency.",
     {.min = 100, .max = 2'500, .advanced = true}},
    {PIPELINE_OPTION(source.decoding_work_mem_mb),
     "logical_decoding_work_mem of this stream, in MB. A transaction that fits is not spilled to "
     "disk. The WAL sender may take this much of the server's memory. 0: the server's setting.",
     {.min = 0, .max = 1'048'576, .advanced = true}},
    {PIPELINE_OPTION(source.heartbeat_sql),
     "Statement to run periodically, such as an insert of a heartbeat event. It has the role's "
     "search path. It is not needed to free WAL.",
     {.may_be_empty = true, .has_placeholders = true}},
    {PIPELINE_OPTION(source.heartbeat_interval_ms),
     "How often heartbeat_sql runs.",
     {.min = 100, .max = 24 * kHourMs}},
    {PIPELINE_OPTION(source.former_partitions),
     "Partitions that were detached or dropped while they held rows not yet relayed. Their rows "
     "count as events of the outbox table.",
     {.may_be_empty = true, .advanced = true}},
    {PIPELINE_OPTION(source.foreign_tables),
     "Tables whose rows are never events. With a partitioned outbox wal2json sends all tables, "
     "so list any other table with the outbox's columns. Listing busy tables saves traffic.",
     {.may_be_empty = true, .advanced = true}},
    {PIPELINE_OPTION(source.polling.ordering),
     "per_key: a key's rows go in order, and wait behind a refused one. none: no row waits.",
     {.words = {"per_key", "none"}}},
    {PIPELINE_OPTION(source.polling.on_success),
     "mark: mark a delivered row as sent. delete: remove the row.",
     {.words = {"mark", "delete"}}},
    {PIPELINE_OPTION(source.polling.sent_column),
     "Time or flag that is unset while a row waits, and is set once it is sent. Without this and "
     "`status_column`: `processed_at`, or else `processed`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.sent_time_column),
     "Time that is set together with the flag in `sent_column`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.zero_waits),
     "A row whose integer mark is 0 waits, and a placeholder such as -1 or `0001-01-01` stops the "
     "relay. false: a placeholder counts as sent, and so does 0 in a nullable column without a "
     "default.",
     {}},
    {PIPELINE_OPTION(source.polling.status_column),
     "Text, enum or integer column that tells whether a row waits. A `sent_column` is then only "
     "written.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.waiting_values),
     "Values of `status_column` whose rows are sent. Other rows are left alone.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.sent_value),
     "Value that `status_column` gets once a row is sent.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.order_by),
     "Column with the order of insertion, ideally an identity with CACHE 1. Without `number`, a "
     "column that a sequence counts up by 1 is used, or else the row's time.",
     {}},
    {PIPELINE_OPTION(source.polling.due_column),
     "Timestamp before which a row is not sent, by the server's clock. Later rows of its key "
     "overtake it meanwhile. NULL is due at once.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.due_zone),
     "Time zone of a `due_column` that has none, such as `UTC` or `Europe/Berlin`. Such a column "
     "is refused without it.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.channel),
     "Channel that your own trigger or application notifies, spelt as in `pg_notify()`. The relay "
     "also listens on `outrider`.",
     {}},
    {PIPELINE_OPTION(source.polling.batch_rows_max),
     "Rows that are locked and published at once. A crash repeats them. auto: 200, and up to "
     "4,000 in a backlog.",
     {.min = 1, .max = 10'000, .automatic = true, .advanced = true}},
    {PIPELINE_OPTION(source.polling.batch_bytes_max),
     "Stored bytes in one batch. A larger row is sent alone.",
     {.min = 1'024, .max = kGiB, .advanced = true}},
    {PIPELINE_OPTION(source.polling.interval_ms),
     "How often an idle relay polls without a notification.",
     {.min = 10, .max = kHourMs}},
    {PIPELINE_OPTION(source.polling.hold_max_ms),
     "Time after which unacknowledged rows are unlocked and tried again. For webhooks, handlers "
     "and SQS, their `timeout_ms` is added to the default.",
     {.min = 100, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(outbox.tables),
     "Outbox tables, each a name (`schema.table`, quoted as in SQL) or a pattern "
     "(`tenant_*.outbox` or `/regular expression/`). The list may be empty if all events are "
     "logical messages (`messages.prefixes`).",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(outbox.exclude_tables),
     "Names and patterns to exclude from the patterns in `tables`. `init` and doctor do not take "
     "such a table for an overlooked outbox.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(outbox.columns.id),
     "Column with the event's id, sent as header `id`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.event_type),
     "Column with the event's type.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.aggregate_type),
     "Column with the kind of thing the event is about.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.aggregate_id),
     "Column that becomes the record's key.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.payload),
     "Column that becomes the record's value.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.timestamp),
     "Column with the record's timestamp: timestamptz, bigint (milliseconds since 1970), or "
     "timestamp with `outbox.timestamp_is_utc`. Empty, or NULL in a row: the time of the commit.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.partition),
     "Kafka only: column with the number of the record's partition: smallint, integer or bigint. "
     "Empty, or NULL in a row: the key decides.",
     {.may_be_empty = true, .native_router = true, .needs = &SinkCapabilities::partitions}},
    {PIPELINE_OPTION(outbox.columns.trace_context),
     "Column with a W3C trace context, sent as headers `traceparent` and `tracestate`. It holds a "
     "traceparent, a JSON object with those two members, or the text that Debezium's outbox "
     "libraries write into `tracingspancontext`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.headers),
     "Column with a JSON object, each member of which is sent as a header. If it is not written: "
     "the column `headers` of a table as `init` makes it. Written empty: none.",
     {.may_be_empty = true,
      .native_router = true,
      .written = WRITTEN_FLAG(outbox.columns.names_headers)}},
    {PIPELINE_OPTION(outbox.key),
     "What the record's key is made from. none: records have no key and therefore no order, and "
     "the table needs no such column.",
     {.words = {"aggregate_id", "none"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.payload_encoding),
     "How the payload is stored. base64: it is decoded, and its bytes are sent. That cannot be "
     "combined with an envelope. Write `none` if a payload of type `oid` is meant to be sent as "
     "its number.",
     {.words = {"none", "base64"},
      .native_router = true,
      .written = WRITTEN_FLAG(outbox.names_payload_encoding)}},
    {PIPELINE_OPTION(outbox.headers),
     "Further columns sent as record headers, each `column` or `column:name`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.messages.prefixes),
     "Prefixes of the messages that are events, from a-z, A-Z, 0-9 and `_-.:/`. "
     "`outrider.emit_message()` uses `outrider`. Write `[]` if this pipeline is meant to skip "
     "them.",
     {.may_be_empty = true,
      .native_router = true,
      .written = WRITTEN_FLAG(outbox.messages.names_prefixes)}},
    {PIPELINE_OPTION(outbox.messages.non_transactional),
     "Also send non-transactional messages, even if their transaction rolls back.",
     {.native_router = true}},
    {PIPELINE_OPTION(outbox.envelope),
     "Further columns sent in the value, each `column` or `column:name`: the value is then a JSON "
     "object of `payload` and these.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.missing_columns),
     "What to do if a table lacks a column of `headers` or `envelope`. refuse: the relay does not "
     "start, and a row written without the column is refused. ignore: the column is left out.",
     {.words = {"refuse", "ignore"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.empty_payload),
     "What to do with a payload that has only white space and control characters, or is NULL in an "
     "envelope. send: send it as it is. tombstone: send a null value. Without an envelope, NULL is "
     "always a null value.",
     {.words = {"send", "tombstone"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.timestamp_is_utc),
     "The times in `columns.timestamp` that have no zone are in UTC. They are refused without it.",
     {.native_router = true}},
    {PIPELINE_OPTION(outbox.position_headers),
     "Add the headers `outrider.xid`, `outrider.commit_lsn` and `outrider.index`.",
     {.native_router = true}},
    {PIPELINE_OPTION(outbox.source_headers),
     "Send the name of the event's outbox table, as headers `outrider.schema` and "
     "`outrider.table`. Consumers need them where ids are unique only within a table.",
     {}},
    {PIPELINE_OPTION(outbox.baggage),
     "Pass on W3C `baggage` with the trace context: from `outbox.columns.trace_context` to the "
     "record, and from the record to a webhook's request. It displaces no other header.",
     {}},
    {PIPELINE_OPTION(outbox.skip_replicated),
     "Do not stream rows that have a replication origin, such as those that a subscription wrote. "
     "It needs pgoutput and PostgreSQL 16; otherwise they are sent, with a warning. The table does "
     "not show a row's origin, so there are no receipts and no clean-up, and a snapshot, `verify` "
     "and `republish` take such rows as events.",
     {.advanced = true}},
    {PIPELINE_OPTION(outbox.cloudevents.source),
     "`source` of the events, a URI reference such as `/shop/orders`. Makes each record a "
     "CloudEvent 1.0 in binary mode. Empty: no such headers.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.cloudevents.content_type),
     "Media type of the payload, sent as header `content-type`.",
     {.native_router = true}},
    {"pipelines[].filter.include",
     [](Scope s) { return field_of(s.pipeline->outbox.filter.include); },
     "Event types to send; `*` stands for any text. Empty: all.",
     {.may_be_empty = true}},
    {"pipelines[].filter.exclude",
     [](Scope s) { return field_of(s.pipeline->outbox.filter.exclude); },
     "Event types not to send, even if included.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(route.router),
     "native: this section and `outbox` shape the records. debezium: `debezium.properties` do, and "
     "`by`, `pattern`, `replacement`, `topic`, `outbox.columns` and `outbox.headers` are not used.",
     {.words = {"native", "debezium"}}},
    {PIPELINE_OPTION(route.topic),
     "One topic for every event, or with `${schema}` and `${table}` one for each outbox table. "
     "Excludes by, pattern and replacement.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(route.by),
     "What the topic is made from: event_type, aggregate_type, a column's name or "
     "`column->member`.",
     {.excluded_by = kOneTopic, .native_router = true}},
    {PIPELINE_OPTION(route.pattern),
     "Regular expression that must match the whole value of `by`, as in Debezium.",
     {.excluded_by = kOneTopic, .native_router = true, .has_placeholders = true}},
    {PIPELINE_OPTION(route.replacement),
     "Topic name, in which `${name}` or `$1` stands for a group of the pattern, and `${schema}` "
     "and `${table}` for the event's outbox table.",
     {.excluded_by = kOneTopic, .native_router = true, .has_placeholders = true}},
    {PIPELINE_OPTION(route.topics_max),
     "Most topics that one run sends to or creates. An event for a further topic is refused. "
     "Missing and forbidden topics do not count.",
     {.min = 1, .max = 1'000'000, .advanced = true}},
    {PIPELINE_OPTION(debezium.properties),
     "Debezium's own keys and values, as in the connector's JSON file: `topic.prefix`, "
     "`value.converter`, `transforms.outbox.table.field.event.id`. Only with `route.router: "
     "debezium`.",
     {.may_be_empty = true, .has_placeholders = true}},
    {PIPELINE_OPTION(schema_registry.url),
     "Address of the registry, `https://host:port`; several are tried in turn. Empty: none.",
     {.may_be_empty = true, .hidden = true, .commas = true}},
    {PIPELINE_OPTION(schema_registry.user_info),
     "`user:password` for HTTP basic authentication, such as `relay:${env:REGISTRY_PASSWORD}`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(schema_registry.token),
     "Bearer token, in place of user_info. Write it as `${env:NAME}` or `${file:/path}`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(schema_registry.headers),
     "Further HTTP headers of each request, such as `target-sr-cluster`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(schema_registry.ca_file),
     "PEM file of the authorities to trust. Empty: the host's, or those that `SSL_CERT_FILE` and "
     "`SSL_CERT_DIR` name.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(schema_registry.certificate_file),
     "PEM file of the client certificate. Empty: none.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(schema_registry.key_file),
     "PEM file of the client certificate's private key. Empty: the key is in certificate_file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(schema_registry.key_password),
     "Password of the client certificate's private key, if that is encrypted.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(schema_registry.timeout_ms),
     "Longest time for one request to one address.",
     {.min = 100, .max = kHourMs, .advanced = true}},
    {PIPELINE_OPTION(schema_registry.framing),
     "The format that the payloads already have. Unless it is none, each payload is prefixed with "
     "the id of its registered schema, in Confluent's wire format.",
     {.words = {"none", "avro", "protobuf", "json"}, .native_router = true}},
    {PIPELINE_OPTION(schema_registry.subject),
     "For framing: the schema's subject. `${topic}`, `${event_type}` and `${header:NAME}` stand "
     "for parts of the event, also in `version` and `message_indexes`.",
     {.native_router = true}},
    {PIPELINE_OPTION(schema_registry.version),
     "For framing: the version of the subject, a number or `latest`.",
     {.native_router = true}},
    {PIPELINE_OPTION(schema_registry.message_indexes),
     "For Protobuf: which message of the schema the payload is. `0` is the first, `1.0` the first "
     "within the second.",
     {.native_router = true}},
    {PIPELINE_OPTION(schema_registry.latest_ttl_ms),
     "How long the id of `latest` is cached. It stays in use until the registry answers.",
     {.min = 100, .max = 24 * kHourMs, .native_router = true, .advanced = true}},
    {PIPELINE_OPTION(delivery.guarantee),
     "at_least_once: a crash may repeat records. exactly_once: Kafka consumers with "
     "`read_committed` see no repeats.",
     {.words = {"at_least_once", "exactly_once"}}},
    {PIPELINE_OPTION(delivery.witness),
     "Keep a checkpoint, which reveals a dropped, advanced or restored slot. Exactly once and "
     "receipts need it.",
     {.advanced = true}},
    {PIPELINE_OPTION(delivery.position_topic),
     "Kafka only: compacted topic for checkpoints. Pipelines may share it.",
     {.needs = &SinkCapabilities::position_topic}},
    {PIPELINE_OPTION(delivery.checkpoint_dsn),
     "Not for Kafka: the database with the table `outrider.checkpoints`. Set it if the source is a "
     "standby, which takes no writes, or to keep the checkpoint safe from a failover or restore of "
     "the source. Empty: source.dsn.",
     {.may_be_empty = true, .checkpoint_table = true, .conninfo = true}},
    {PIPELINE_OPTION(delivery.receipts),
     "Record in the source database which rows were sent, so that a missed row is found and never "
     "cleaned up. auto: where `outrider init` has prepared it. on: refuse to start without.",
     {.words = {"auto", "on", "off"}}},
    {PIPELINE_OPTION(delivery.on_missed_rows),
     "Rows have no receipt, because the slot was lost or has passed them. auto: send them from the "
     "table, with a new slot if needed, where the pipeline has receipts and its rows are not "
     "deleted at once; otherwise report. report: stop or warn. send: like auto, but also where "
     "rows were deleted at once or a gap was opened under report, and complain of whatever rules "
     "out a repair.",
     {.words = {"auto", "report", "send"}}},
    {PIPELINE_OPTION(delivery.order_by),
     "Column that sorts the rows which a recovery or `republish` sends from the table. Empty: an "
     "identity or serial column with CACHE 1, or else the time, or else the transaction.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(delivery.on_slot_lost),
     "What to do if the slot is missing or does not fit its checkpoint, and its rows are not sent "
     "from the table. auto: exit, but after a promotion or under a WAL limit first make a new "
     "slot, which keeps later events. stop: exit, and never make a slot; this rules out "
     "an automatic repair. recreate: log the gap and go on, with a new slot if it is missing or "
     "invalidated.",
     {.words = {"auto", "stop", "recreate"}}},
    {PIPELINE_OPTION(delivery.on_expired),
     "Kafka only: what to do with an event so old that Kafka may delete it unread. stamp_now: "
     "once half of its topic's retention has passed, send it with the present time, and its own "
     "in a header. warn: send it as it is. stop: exit once the whole retention has passed. An "
     "event that has become too old for the topic to accept always gets the present time.",
     {.words = {"warn", "stamp_now", "stop"}, .needs = &SinkCapabilities::retention}},
    {PIPELINE_OPTION(delivery.on_large_transaction),
     "Exactly once only: what to do if a PostgreSQL transaction exceeds the `transaction_*` "
     "limits. split: use several Kafka transactions, so that consumers see its first part early. "
     "stop: exit before any of it is visible.",
     {.words = {"split", "stop"}, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(delivery.transaction_records_max),
     "Exactly once only: limit on the records of a transaction; see on_large_transaction.",
     {.min = 1, .max = 10'000'000, .needs = &SinkCapabilities::transactions, .advanced = true}},
    {PIPELINE_OPTION(delivery.transaction_bytes_max),
     "Exactly once only: limit on the bytes of a transaction; see on_large_transaction.",
     {.min = 1'024, .max = 16 * kGiB, .needs = &SinkCapabilities::transactions, .advanced = true}},
    {PIPELINE_OPTION(delivery.transaction_ms),
     "Exactly once only: how long a Kafka transaction gathers records while consumers wait. auto: "
     "adapt to the load.",
     {.min = 1,
      .max = kHourMs,
      .needs = &SinkCapabilities::transactions,
      .automatic = true,
      .advanced = true}},
    {PIPELINE_OPTION(delivery.transaction_max_ms),
     "Exactly once only: longest time for sending one PostgreSQL transaction, after which "
     "on_large_transaction applies. It must be at least transaction_ms.",
     {.min = 1, .max = kHourMs, .needs = &SinkCapabilities::transactions, .advanced = true}},
    {PIPELINE_OPTION(delivery.transaction_timeout_ms),
     "Exactly once only: when the broker aborts a dead relay's transaction. More than "
     "transaction_max_ms, at most the broker's `transaction.max.timeout.ms`.",
     {.min = 1'000, .max = kHourMs, .needs = &SinkCapabilities::transactions, .advanced = true}},
    {PIPELINE_OPTION(dead_letters.on_poison),
     "A row cannot be sent. park_key: store it, and later rows of its key behind it. dead_letter: "
     "let those overtake it, the default with `dead_letters.topic`. stop: exit with 65. Under "
     "polling, `source.polling.ordering` decides unless this is stop.",
     {.words = {"dead_letter", "park_key", "stop"}}},
    {PIPELINE_OPTION(dead_letters.on_topic_error),
     "A topic is missing or forbidden. wait: its rows wait, and so do all others except with "
     "Kafka. stop: exit. dead_letter: its rows become dead letters.",
     {.words = {"wait", "stop", "dead_letter"}}},
    {PIPELINE_OPTION(dead_letters.dsn),
     "Database with the table of dead letters, needed when the source is a standby, which takes no "
     "writes. Empty: source.dsn.",
     {.may_be_empty = true, .excluded_by = kLetterTopic, .conninfo = true}},
    {PIPELINE_OPTION(dead_letters.topic),
     "Topic for dead letters in place of the table. There is no retry from a topic, and no "
     "park_key.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(dead_letters.parked_keys_max),
     "Most keys that park_key may park at once. At one more the relay waits, and is not ready, "
     "until a key is released.",
     {.min = 1, .max = 10'000'000, .advanced = true}},
    {PIPELINE_OPTION(dead_letters.burst),
     "Dead letters allowed at once. Beyond that the relay slows to per_minute, and is not ready.",
     {.min = 1, .max = 1'000'000, .advanced = true}},
    {PIPELINE_OPTION(dead_letters.per_minute),
     "Dead letters allowed each minute after a burst.",
     {.min = 1, .max = 1'000'000, .advanced = true}},
    {PIPELINE_OPTION(dead_letters.automatic_retry),
     "Retry dead letters automatically. auto: only those that park a key, which keeps its order.",
     {.words = {"auto", "on", "off"}, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(dead_letters.max_attempts),
     "Refusals, the first included, after which automatic retries end for a polled row, or a "
     "letter that parks no key.",
     {.min = 1, .max = 1'000, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(dead_letters.retry_first_ms),
     "Pause before the first automatic retry of a letter; it doubles with each, up to "
     "retry_max_ms.",
     {.min = 100, .max = 24 * kHourMs, .excluded_by = kLetterTopic, .advanced = true}},
    {PIPELINE_OPTION(dead_letters.retry_max_ms),
     "Longest pause between two automatic retries of a letter; for a parked key at most "
     "ten minutes.",
     {.min = 100, .max = 24 * kHourMs, .excluded_by = kLetterTopic, .advanced = true}},
    {PIPELINE_OPTION(cleanup.retention_ms),
     "Published rows are removed from the outbox tables when they are this old. 0: nothing is "
     "removed.",
     {.min = 0, .max = 10 * 365 * 24 * kHourMs}},
    {PIPELINE_OPTION(cleanup.method),
     "How old rows are removed. rows: delete them. drop_partitions, detach_partitions: remove "
     "whole partitions, which needs no vacuum, and create new ones ahead. Those two need a table "
     "like that of `sql/outbox_table_partitioned.sql`.",
     {.words = {"rows", "drop_partitions", "detach_partitions"}}},
    {PIPELINE_OPTION(cleanup.time_column),
     "Column with a row's time, for receipts, recoveries and the clean-up, and for polling's order "
     "and ages if there is no `created_at`. `init` proposes it. A time without a zone is read "
     "as UTC. Under polling the clean-up prefers the time of sending.",
     {}},
    {PIPELINE_OPTION(cleanup.rows_per_second),
     "Highest average rate of deletes.",
     {.min = 1, .max = 1'000'000}},
    {PIPELINE_OPTION(cleanup.days_ahead),
     "How many days ahead partitions are made; not with `method: rows`.",
     {.min = 1, .max = 366}},
    {PIPELINE_OPTION(cleanup.other_slots),
     "Slots of other readers of the outbox, which must have passed a row before it is removed. A "
     "pipeline with a filter must set this list, even if it is empty.",
     {.may_be_empty = true, .written = WRITTEN_FLAG(cleanup.names_other_slots)}},
    {PIPELINE_OPTION(cleanup.other_types),
     "Event types that may go although no known filter selects them.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(limits.in_flight_records_max),
     "Reading pauses at this many unacknowledged records, and resumes at half. auto: 20,000 to "
     "220,000. A running Kafka producer holds at most twice the limit that it started with.",
     {.min = 1, .max = 10'000'000, .reloads = true, .automatic = true, .advanced = true}},
    {PIPELINE_OPTION(limits.in_flight_bytes_max),
     "Reading pauses at this many unacknowledged bytes. auto: 5 to 55 MiB. A larger event is "
     "sent alone.",
     {.min = 1'024, .max = 16 * kGiB, .reloads = true, .automatic = true, .advanced = true}},
    {PIPELINE_OPTION(limits.shutdown_timeout_ms),
     "Longest wait for acknowledgements after SIGTERM. The relay then exits with 75, and "
     "duplicates are possible. In a service that embeds the relay, the default is 15000.",
     {.min = 0, .max = 24 * kHourMs, .reloads = true}},
    {PIPELINE_OPTION(limits.stall_timeout_ms),
     "The pipeline is not ready when a write is unacknowledged for this long, or when work lies "
     "ahead of the source and it does not advance. The source gets at least three "
     "source.watch_interval_ms, or three source.polling.interval_ms. Exactly once waits for a "
     "write at least 2 s longer than delivery.transaction_max_ms.",
     {.min = 100, .max = 24 * kHourMs, .reloads = true}},
};

}  // namespace

const std::vector<Option>& options() {
  static const std::vector<Option> all = with_sink_options(kOptions);
  return all;
}

}  // namespace outrider
