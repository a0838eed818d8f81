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
     "Version of this file's format, the first thing to write. This release reads "
     "version 1.",
     {.min = 1, .max = 1, .required = true, .file_only = true}},
    {PROCESS_OPTION(on_pipeline_failure),
     "When a pipeline stops on an error. exit: the process ends. isolate: the other pipelines "
     "go on.",
     {.words = {"exit", "isolate"}}},
    {PROCESS_OPTION(log.level),
     "Lowest level that is logged.",
     {.words = {"debug", "info", "warn", "error"}, .reloads = true}},
    {PROCESS_OPTION(log.format), "Format of the log lines.", {.words = {"text", "json"}}},
    {PROCESS_OPTION(http.listen),
     "Address to listen on, as `host:port` or `[ipv6]:port`. Empty: no HTTP.",
     {.may_be_empty = true}},
    {PROCESS_OPTION(http.token),
     "Bearer token that status, metrics and recent events need (`Authorization: Bearer "
     "…`); /livez, /readyz and the page itself, which holds no figure, stay open. "
     "Read again at each request. Write it as `${env:NAME}` or `${file:/path}`. "
     "Empty: no token.",
     {.may_be_empty = true, .hidden = true}},
    {PROCESS_OPTION(control.socket),
     "Absolute path of the Unix socket through which `outrider status`, `pause`, "
     "`resume`, `restart`, `reload`, `log-level`, `republish` and `dead-letters` reach this "
     "process, for example `/run/outrider-shop/control.sock`. Only the relay's user and root may "
     "use it; its folder has to exist. `${config_name}` stands for the file's name without "
     "its extension. `auto`: the relay chooses a path, and runs without a socket if it finds none. "
     "Empty: no such commands.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(name),
     "Name of the pipeline in logs, metrics and overrides: a-z, 0-9, _ and -. Must be "
     "unique.",
     {.required = true}},
    {PIPELINE_OPTION(source.mode),
     "wal: stream rows from a replication slot. polling: select and mark them in the table.",
     {.words = {"wal", "polling"}}},
    {PIPELINE_OPTION(source.dsn),
     "How to reach the database: any libpq connection string, URI or key=value, several "
     "hosts allowed. Write the password as `${env:NAME}` or `${file:/path}`. For an IAM login to "
     "Amazon RDS add `aws_iam=on`, and if needed `aws_region` and `aws_profile`.",
     {.required = true, .conninfo = true}},
    {PIPELINE_OPTION(source.name),
     "Tells apart the checkpoints of servers with the same database and slot names: up to 63 "
     "of a-z, 0-9 and _. A primary and its standbys share one name.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.slot),
     "Name of the logical replication slot: 1 to 63 of a-z, 0-9 and _. Each pipeline "
     "needs its own.",
     {}},
    {PIPELINE_OPTION(source.create_slot),
     "Create the slot when it does not exist. Rows written before that moment are not "
     "relayed.",
     {}},
    {PIPELINE_OPTION(source.failover_slot),
     "Create the slot as a failover slot, which PostgreSQL 17 and later copy to standbys. Never "
     "list such a slot under Patroni's `slots`.",
     {}},
    {PIPELINE_OPTION(source.snapshot),
     "Whether rows older than the slot are published. initial: create the slot, publish them, "
     "then stream. only: exit after them. An existing slot gets no snapshot.",
     {.words = {"never", "initial", "only"}}},
    {PIPELINE_OPTION(source.plugin),
     "Output plugin of the slot. With auto an existing slot keeps its own; a new one "
     "takes wal2json where the server has and allows it, else pgoutput.",
     {.words = {"auto", "wal2json", "pgoutput"}}},
    {PIPELINE_OPTION(source.publication),
     "Name of the publication that pgoutput reads. Not used with wal2json.",
     {}},
    {PIPELINE_OPTION(source.create_publication),
     "Create an insert-only publication of the outbox tables when it does not exist.",
     {}},
    {PIPELINE_OPTION(source.allow_row_filter),
     "Accept a publication with a row filter on an outbox. Hidden rows are never streamed.",
     {}},
    {PIPELINE_OPTION(source.streaming),
     "pgoutput only: receive large transactions while they are open, so that later events do "
     "not wait. Nothing is published before its commit.",
     {}},
    {PIPELINE_OPTION(source.streaming_bytes_max),
     "Memory for the published rows of open transactions. Beyond it the relay reconnects, and "
     "reads them after their commit.",
     {.min = 4'096, .max = 16 * kGiB}},
    {PIPELINE_OPTION(source.connect_timeout_ms),
     "Longest time for one attempt to connect.",
     {.min = 100, .max = kHourMs}},
    {PIPELINE_OPTION(source.status_interval_ms),
     "Longest time between two status messages to the server. A short "
     "wal_sender_timeout shortens it further.",
     {.min = 10, .max = kHourMs}},
    {PIPELINE_OPTION(source.confirm_interval_ms),
     "How long acknowledged positions are gathered before they are confirmed to the "
     "server. Longer means more repeats after a crash; at most status_interval_ms.",
     {.min = 0, .max = kHourMs}},
    {PIPELINE_OPTION(source.wal_sender_timeout_ms),
     "wal_sender_timeout of our own session, after which the server frees the slot of a "
     "dead relay. 0 keeps the server's setting.",
     {.min = 0, .max = 24 * kHourMs}},
    {PIPELINE_OPTION(source.silence_probe_ms),
     "The relay probes a server that is silent for this long, and reconnects after twice that.",
     {.min = 100, .max = kHourMs}},
    {PIPELINE_OPTION(source.reconnect_first_ms),
     "Pause before the first new attempt to connect; it doubles, with jitter, up to "
     "reconnect_max_ms.",
     {.min = 1, .max = kHourMs}},
    {PIPELINE_OPTION(source.reconnect_max_ms),
     "Longest pause between two attempts to connect.",
     {.min = 1, .max = kHourMs}},
    {PIPELINE_OPTION(source.slot_poll_interval_ms),
     "How often a standby relay looks whether the slot has become free.",
     {.min = 10, .max = kHourMs}},
    {PIPELINE_OPTION(source.evict_holder_after_ms),
     "A standby disconnects a relay that holds the slot and is silent for this long. At least "
     "twice status_interval_ms. 0: never.",
     {.min = 0, .max = kHourMs}},
    {PIPELINE_OPTION(source.watch_interval_ms),
     "How often the slot and the synchronous standbys are checked. Every third check includes "
     "the publication and tables.",
     {.min = 10, .max = kHourMs}},
    {PIPELINE_OPTION(source.lock_timeout_ms),
     "Longest wait for a lock while the slot or the publication is created.",
     {.min = 1, .max = kHourMs}},
    {PIPELINE_OPTION(source.read_pause_us),
     "Longest pause between reads above 2,500 events a second, which saves CPU. A backlog from "
     "a local server pauses up to 100 ms. 0: no pauses.",
     {.min = 0, .max = 100'000}},
    {PIPELINE_OPTION(source.heartbeat_sql),
     "Statement to run periodically, such as an insert of a heartbeat event. It has the role's "
     "search path. It is not needed to free WAL.",
     {.may_be_empty = true, .has_placeholders = true}},
    {PIPELINE_OPTION(source.heartbeat_interval_ms),
     "Time between two runs of heartbeat_sql.",
     {.min = 100, .max = 24 * kHourMs}},
    {PIPELINE_OPTION(source.former_partitions),
     "Partitions that were detached or dropped while they held rows not yet relayed. "
     "Their rows count as events of the outbox table.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.foreign_tables),
     "Tables whose rows are never events. With a partitioned outbox wal2json sends all tables, "
     "so list any other table with the outbox's columns. Listing busy tables saves traffic.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(source.polling.ordering),
     "per_key: a key's rows are published in order, and wait behind a refused one. none: no "
     "row waits for another.",
     {.words = {"per_key", "none"}}},
    {PIPELINE_OPTION(source.polling.on_success),
     "What becomes of a row that the broker has acknowledged. mark: `processed_at` is "
     "set. delete: the row is removed.",
     {.words = {"mark", "delete"}}},
    {PIPELINE_OPTION(source.polling.order_by),
     "Column that gives the order of insertion, ideally an identity with CACHE 1. Without a "
     "column `number`, a serial column is used, or else `created_at`.",
     {}},
    {PIPELINE_OPTION(source.polling.channel),
     "The channel that your own trigger or application notifies after an insert, spelt as in "
     "`pg_notify()`. The relay also listens on `outrider`, which `sql/outbox_notify.sql` uses.",
     {}},
    {PIPELINE_OPTION(source.polling.batch_rows_max),
     "Rows that are selected, locked and published at once. More: higher throughput, "
     "and more repeats after a crash.",
     {.min = 1, .max = 10'000}},
    {PIPELINE_OPTION(source.polling.batch_bytes_max),
     "Stored bytes in one batch. A larger row is sent alone.",
     {.min = 1'024, .max = kGiB}},
    {PIPELINE_OPTION(source.polling.interval_ms),
     "How often an idle relay looks for rows when no notification wakes it "
     "(`sql/outbox_notify.sql`).",
     {.min = 10, .max = kHourMs}},
    {PIPELINE_OPTION(source.polling.hold_max_ms),
     "Longest time that rows stay locked while the broker does not acknowledge them. Then "
     "they are given back, and tried again.",
     {.min = 100, .max = kHourMs}},
    {PIPELINE_OPTION(outbox.tables),
     "Outbox tables, as `schema.table`, quoted as in SQL where the name needs it, or as patterns: "
     "`tenant_*.outbox`, or a `/regular expression/`. An empty list with `messages.prefixes`: "
     "events come as messages only.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(outbox.exclude_tables),
     "Names and patterns to exclude from the patterns in `tables`.",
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
     "Column with the record's timestamp: timestamptz, timestamp (read as UTC) or "
     "bigint (milliseconds since 1970). Empty, or NULL in a row: the time of the "
     "commit.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.partition),
     "Kafka only: column with the number of the record's partition: smallint, integer or bigint. "
     "Empty, or NULL in a row: the key decides.",
     {.may_be_empty = true, .native_router = true, .needs = &SinkCapabilities::partitions}},
    {PIPELINE_OPTION(outbox.columns.trace_context),
     "Column with a W3C trace context, sent as headers `traceparent` and "
     "`tracestate`: a traceparent, or properties text with entries of these names, "
     "which Debezium's outbox libraries write into `tracingspancontext`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.columns.headers),
     "Column with a JSON object, each member of which is sent as a header.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.key),
     "The record's key. none: the table needs no such column, and records go to any partition, "
     "without order.",
     {.words = {"aggregate_id", "none"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.payload_encoding),
     "How the payload is stored. base64: a row's payload is decoded, and its bytes are sent.",
     {.words = {"none", "base64"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.headers),
     "Further columns sent as record headers, each `column` or `column:header`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.messages.prefixes),
     "Prefixes of the messages that are events, from a-z, A-Z, 0-9 and `_-.:/`. "
     "`outrider.emit_message()` uses `outrider`.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.messages.non_transactional),
     "Also send non-transactional messages, even if their transaction rolls back.",
     {.native_router = true}},
    {PIPELINE_OPTION(outbox.envelope),
     "Further columns sent in the value, each `column` or `column:name`: the value is "
     "then a JSON object of `payload` and these.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.missing_columns),
     "A column of headers or envelope that the table does not have. refuse: the relay "
     "does not start, and a row written without it is refused. ignore: it is left "
     "out.",
     {.words = {"refuse", "ignore"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.empty_payload),
     "A payload of no bytes or white space only, and with an envelope also NULL. "
     "send: as it is. tombstone: a null value. Without an envelope NULL always is a "
     "null value.",
     {.words = {"send", "tombstone"}, .native_router = true}},
    {PIPELINE_OPTION(outbox.position_headers),
     "Add the headers `outrider.xid`, `outrider.commit_lsn` and `outrider.index`.",
     {.native_router = true}},
    {PIPELINE_OPTION(outbox.source_headers),
     "Send the name of the event's outbox table, as headers `outrider.schema` and "
     "`outrider.table`. Consumers need them where ids are unique only within a table.",
     {}},
    {PIPELINE_OPTION(outbox.cloudevents.source),
     "`source` of the events, a URI reference such as `/shop/orders`. Makes each "
     "record a CloudEvent 1.0 in binary mode. Empty: no such headers.",
     {.may_be_empty = true, .native_router = true}},
    {PIPELINE_OPTION(outbox.cloudevents.content_type),
     "What the payload is, sent as header `content-type`.",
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
     "native: this section and `outbox` shape the records. debezium: `debezium.properties` do, "
     "and `by`, `pattern`, `replacement`, `topic`, `outbox.columns` and `outbox.headers` are "
     "not used.",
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
     "Regular expression that the value of `by` has to match as a whole; with "
     "Debezium's meaning.",
     {.excluded_by = kOneTopic, .native_router = true, .has_placeholders = true}},
    {PIPELINE_OPTION(route.replacement),
     "Topic name, in which `${name}` or `$1` stands for a group of the pattern, and "
     "`${schema}` and `${table}` for the event's outbox table.",
     {.excluded_by = kOneTopic, .native_router = true, .has_placeholders = true}},
    {PIPELINE_OPTION(route.topics_max),
     "Most topics that one run sends to or creates. An event for a further topic is refused. "
     "Missing and forbidden topics do not count.",
     {.min = 1, .max = 1'000'000}},
    {PIPELINE_OPTION(debezium.properties),
     "Debezium's own keys and values, as in the connector's JSON file: "
     "`topic.prefix`, `value.converter`, `transforms.outbox.table.field.event.id`. "
     "Only with `route.router: debezium`.",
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
     "PEM file of its private key. Empty: the key is in certificate_file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(schema_registry.key_password),
     "Password of that key, if it has one.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(schema_registry.timeout_ms),
     "Longest time for one request to one address.",
     {.min = 100, .max = kHourMs}},
    {PIPELINE_OPTION(schema_registry.framing),
     "What the payloads already are. Other than none: each gets the id of a registered schema "
     "before it, in Confluent's wire format.",
     {.words = {"none", "avro", "protobuf", "json"}, .native_router = true}},
    {PIPELINE_OPTION(schema_registry.subject),
     "For framing: the schema's subject. `${topic}`, `${event_type}` and `${header:NAME}` stand "
     "for parts of the event, here and in the next two options.",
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
     {.min = 100, .max = 24 * kHourMs, .native_router = true}},
    {PIPELINE_OPTION(delivery.guarantee),
     "at_least_once: a crash may repeat records. exactly_once: Kafka consumers with "
     "`read_committed` see no repeats.",
     {.words = {"at_least_once", "exactly_once"}}},
    {PIPELINE_OPTION(delivery.witness),
     "Keep a checkpoint, which reveals a dropped, advanced or restored slot. Exactly once "
     "needs it.",
     {}},
    {PIPELINE_OPTION(delivery.position_topic),
     "Kafka only: compacted topic for checkpoints. Pipelines may share it.",
     {.needs = &SinkCapabilities::position_topic}},
    {PIPELINE_OPTION(delivery.checkpoint_dsn),
     "Not for Kafka: database with the table `outrider.checkpoints`, needed when the "
     "source is a standby, which takes no writes. Empty: source.dsn.",
     {.may_be_empty = true, .checkpoint_table = true, .conninfo = true}},
    {PIPELINE_OPTION(delivery.on_slot_lost),
     "The slot is missing or does not fit its checkpoint. stop: end and say "
     "which rows may be missing. recreate: make a new slot, log that gap and go on; also while "
     "the relay runs, and on a new server.",
     {.words = {"stop", "recreate"}}},
    {PIPELINE_OPTION(delivery.on_expired),
     "Kafka only: an event older than its topic's retention, which may be deleted at once. warn: "
     "send it as it is. stamp_now: with the present time, its own in a header. stop: "
     "end. One that has become [too old for the topic to accept](../sinks/kafka.md#expired-events) "
     "always gets the present time.",
     {.words = {"warn", "stamp_now", "stop"}, .needs = &SinkCapabilities::retention}},
    {PIPELINE_OPTION(delivery.on_large_transaction),
     "Exactly once only: a PostgreSQL transaction exceeds the limits below. split: use several "
     "Kafka transactions. stop: exit before any of it is visible.",
     {.words = {"split", "stop"}, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(delivery.transaction_records_max),
     "Exactly once only: records in one Kafka transaction.",
     {.min = 1, .max = 10'000'000, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(delivery.transaction_bytes_max),
     "Exactly once only: bytes in one Kafka transaction.",
     {.min = 1'024, .max = 16 * kGiB, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(delivery.transaction_ms),
     "Exactly once only: how long a Kafka transaction gathers records while consumers wait. "
     "auto: adapt to the load.",
     {.min = 1, .max = kHourMs, .needs = &SinkCapabilities::transactions, .automatic = true}},
    {PIPELINE_OPTION(delivery.transaction_max_ms),
     "Exactly once only: longest time for one PostgreSQL transaction, then "
     "on_large_transaction. At least transaction_ms.",
     {.min = 1, .max = kHourMs, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(delivery.transaction_timeout_ms),
     "Exactly once only: when the broker aborts a dead relay's transaction. More than "
     "transaction_max_ms, at most the broker's `transaction.max.timeout.ms`.",
     {.min = 1'000, .max = kHourMs, .needs = &SinkCapabilities::transactions}},
    {PIPELINE_OPTION(dead_letters.on_poison),
     "A row cannot be sent. dead_letter: store it and go on. park_key: also store later rows "
     "of its key. stop: exit with 65. Under polling, `source.polling.ordering` decides unless "
     "this is stop.",
     {.words = {"dead_letter", "park_key", "stop"}}},
    {PIPELINE_OPTION(dead_letters.on_topic_error),
     "A topic is missing or forbidden. wait: all rows wait. stop: exit. dead_letter: its rows "
     "become dead letters.",
     {.words = {"wait", "stop", "dead_letter"}}},
    {PIPELINE_OPTION(dead_letters.dsn),
     "Database with the table of dead letters, needed when the source is a standby, "
     "which takes no writes. Empty: source.dsn.",
     {.may_be_empty = true, .excluded_by = kLetterTopic, .conninfo = true}},
    {PIPELINE_OPTION(dead_letters.topic),
     "Topic for dead letters in place of the table. There is no retry from a topic, "
     "and no park_key.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(dead_letters.parked_keys_max),
     "Keys parked at once under park_key. At one more the relay pauses, not ready, "
     "until one is released.",
     {.min = 1, .max = 10'000'000}},
    {PIPELINE_OPTION(dead_letters.burst),
     "Dead letters allowed at once. Beyond that the relay slows to per_minute, and is not "
     "ready.",
     {.min = 1, .max = 1'000'000}},
    {PIPELINE_OPTION(dead_letters.per_minute),
     "Dead letters allowed each minute after a burst.",
     {.min = 1, .max = 1'000'000}},
    {PIPELINE_OPTION(dead_letters.automatic_retry),
     "Retry dead letters automatically. auto: only with park_key, where that keeps order.",
     {.words = {"auto", "on", "off"}, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(dead_letters.max_attempts),
     "Refusals, the first included, after which automatic retries end.",
     {.min = 1, .max = 1'000, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(dead_letters.retry_first_ms),
     "Pause before the first automatic retry of a letter; it doubles with each, up to "
     "retry_max_ms.",
     {.min = 100, .max = 24 * kHourMs, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(dead_letters.retry_max_ms),
     "Longest pause between two automatic retries of a letter.",
     {.min = 100, .max = 24 * kHourMs, .excluded_by = kLetterTopic}},
    {PIPELINE_OPTION(cleanup.retention_ms),
     "Published rows are removed from the outbox tables when they are this old. 0: "
     "nothing is removed.",
     {.min = 0, .max = 10 * 365 * 24 * kHourMs}},
    {PIPELINE_OPTION(cleanup.method),
     "rows: they are deleted. drop_partitions, detach_partitions: whole partitions go, "
     "and new ones are made ahead; for a table like that of "
     "`sql/outbox_table_partitioned.sql`.",
     {.words = {"rows", "drop_partitions", "detach_partitions"}}},
    {PIPELINE_OPTION(cleanup.time_column),
     "Column that tells how old a row is. A time without zone is taken as UTC. With "
     "`source.mode: polling` it is `processed_at` instead, for rows.",
     {}},
    {PIPELINE_OPTION(cleanup.rows_per_second),
     "Highest average rate of deletes.",
     {.min = 1, .max = 1'000'000}},
    {PIPELINE_OPTION(cleanup.days_ahead),
     "How many days ahead partitions are made; not with `method: rows`.",
     {.min = 1, .max = 366}},
    {PIPELINE_OPTION(cleanup.other_slots),
     "Other slots that must have passed a row before it goes. With a filter it is required, even "
     "if empty.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(cleanup.other_types),
     "Event types that may go although no known filter selects them.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(limits.in_flight_records_max),
     "Reading pauses at this many unacknowledged records, and resumes at half. auto: 20,000 to "
     "220,000. A running Kafka producer holds at most twice the limit that it started with.",
     {.min = 1, .max = 10'000'000, .reloads = true, .automatic = true}},
    {PIPELINE_OPTION(limits.in_flight_bytes_max),
     "Reading pauses at this many unacknowledged bytes. auto: 5 to 55 MiB. A larger event is "
     "sent alone.",
     {.min = 1'024, .max = 16 * kGiB, .reloads = true, .automatic = true}},
    {PIPELINE_OPTION(limits.shutdown_timeout_ms),
     "Longest wait for acknowledgements after SIGTERM. The relay then exits with 75, and "
     "duplicates are possible.",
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
