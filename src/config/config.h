// Config: everything an operator can set, as plain typed data.
//
// Filled by src/config from file, environment and flags (one table of options,
// docs/internals/design/program.md); the other rooms read the struct of their own concern from here
// and nothing else of the config room. Units are in the names. Defaults here are the defaults: the
// table of options takes them from a default-constructed Config.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/secret_text.h"
#include "config/sink_list.h"

namespace outrider {

/// The value of a number that is written "auto".
inline constexpr std::int64_t kAutomatic = 0;

enum class PluginChoice : std::uint8_t { automatic, wal2json, pgoutput };

/// What becomes of the rows that are in the outbox tables before the slot is made.
enum class SnapshotMode : std::uint8_t { never, initial, only };

/// wal: what a replication slot streams. polling: rows that are selected from the outbox table.
enum class SourceMode : std::uint8_t { wal, polling };
/// per_key: no row passes an earlier one of its key. none: a row that waits holds up nobody.
enum class PollingOrder : std::uint8_t { per_key, none };
enum class OnPublished : std::uint8_t { mark, remove };

/// How a polled table tells sent rows from waiting ones. With nothing named, `processed_at` does.
struct MarkConfig {
  bool is_named() const { return !sent_column.empty() || !status_column.empty(); }

  std::string sent_column;
  std::string status_column;  ///< If set, it decides, and sent_column is only written.
  std::vector<std::string> waiting_values;
  std::string sent_value;
  std::string sent_time_column;  ///< Is written together with a flag in sent_column.
  bool zero_waits = true;        ///< Also in a nullable integer that has no default.
};

struct PollingConfig : MarkConfig {
  PollingOrder ordering = PollingOrder::per_key;
  OnPublished on_success = OnPublished::mark;
  std::string order_by = "number";  ///< Column with the order of insertion.
  std::string due_column;           ///< A row waits until this time; empty: none does.
  std::string due_zone;             ///< Required for a due_column that has no zone.
  std::string channel = "outrider";  ///< A NOTIFY on it wakes the relay.
  std::int64_t batch_rows_max = 0;   ///< 0: auto.
  std::int64_t batch_bytes_max = 1024 * 1024;
  std::int64_t interval_ms = 5'000;   ///< Between two looks while nothing wakes the relay.
  std::int64_t hold_max_ms = 10'000;  ///< Rows are locked no longer than this.
};

struct SourceConfig {
  SourceMode mode = SourceMode::wal;
  PollingConfig polling;
  SecretText dsn;    ///< libpq conninfo, URI or key=value; several hosts allowed.
  std::string name;  ///< Of the server, in the checkpoint's key; empty: none.
  std::string slot = "outrider";
  bool create_slot = false;
  bool failover_slot = false;
  bool names_failover_slot = false;  ///< No option: whether that one is written.
  SnapshotMode snapshot = SnapshotMode::never;
  bool names_snapshot = false;  ///< No option: whether that one is written.
  /// Set by `outrider change-over`: the SQL condition of the waiting rows, by quoted table name.
  /// The snapshot then has only those rows, in polling's order.
  std::map<std::string, std::string> left_by_polling;
  PluginChoice plugin = PluginChoice::automatic;
  std::string publication = "outrider";
  bool create_publication = false;
  bool allow_row_filter = false;  ///< Rows that the publication hides are no events.
  bool streaming = true;          ///< pgoutput sends large transactions before they commit.
  std::int64_t streaming_bytes_max = 16 * 1024 * 1024;  ///< What is held of them, in all.
  std::int64_t connect_timeout_ms = 10'000;
  std::int64_t status_interval_ms = 5'000;  ///< Upper bound; a shorter server timeout shortens it.
  std::int64_t confirm_interval_ms = 5;     ///< Coalesces statuses that only move the position.
  bool names_confirm_interval = false;      ///< No option: whether that one is written.
  std::int64_t wal_sender_timeout_ms = 30'000;  ///< Set for our own session; 0 keeps the server's.
  std::int64_t silence_probe_ms =
      15'000;  ///< Nothing heard for so long: ask for a reply; twice: lost.
  std::int64_t reconnect_first_ms = 100;
  std::int64_t reconnect_max_ms = 3'000;
  std::int64_t slot_poll_interval_ms =
      250;                                 ///< How often a standby looks whether the slot is free.
  std::int64_t evict_holder_after_ms = 0;  ///< End a silent holder's backend; 0: never.
  std::int64_t watch_interval_ms = 1'000;  ///< How often sync_state is looked at while streaming.
  std::int64_t lock_timeout_ms = 10'000;   ///< For CREATE_REPLICATION_SLOT and CREATE PUBLICATION.
  std::int64_t read_pause_us = 10'000;     ///< The tick of a busy stream; 0: none.
  std::int64_t busy_threshold = 2'500;     ///< Events and other commits in a second.
  std::int64_t decoding_work_mem_mb = 0;   ///< For the WAL sender; 0 keeps the server's.
  std::string heartbeat_sql;               ///< Empty: none.
  std::int64_t heartbeat_interval_ms = 10'000;
  std::vector<std::string>
      former_partitions;                    ///< Detached or dropped leaves whose rows are events.
  std::vector<std::string> foreign_tables;  ///< Look like leaves and are none (wal2json only).
};

/// Which column carries what. An empty name: recognised from the table's columns.
struct ColumnMapping {
  std::string id;
  std::string event_type;
  std::string aggregate_type;
  std::string aggregate_id;
  std::string payload;
  // Never recognised: without a name there is no such column.
  std::string timestamp = {};
  std::string partition = {};
  std::string trace_context = {};
  /// A JSON object, each member a header. Unless the option is written, that of init's own table.
  std::string headers = {};
  bool names_headers = false;  ///< No option: whether that one is written.
};

/// Also a member of the envelope.
struct HeaderColumn {
  std::string column;
  std::string header;  ///< Empty: the column's name.

  bool operator==(const HeaderColumn&) const = default;
};

/// Events sent with pg_logical_emit_message(), without a table.
struct MessageConfig {
  std::vector<std::string> prefixes;  ///< Empty: none, and the server is not asked for any.
  bool non_transactional = false;     ///< Those are events too, whatever becomes of a transaction.
  bool names_prefixes = false;        ///< No option: whether `prefixes` is written.
};

enum class MissingColumn : std::uint8_t { refuse, ignore };
enum class EmptyPayload : std::uint8_t { send, tombstone };
enum class RecordKey : std::uint8_t { aggregate_id, none };
enum class PayloadEncoding : std::uint8_t { none, base64 };

/// Attributes of CloudEvents 1.0 as headers.
struct CloudEventsConfig {
  std::string source;  ///< Empty: none.
  std::string content_type = "application/json";
};

/// A column that Debezium's router reads from each row.
struct RouterColumn {
  enum class Kind : std::uint8_t { any, text, integer, timestamp };

  std::string column;
  std::string property;  ///< That names it.
  Kind kind = Kind::any;
  bool may_miss = false;
  /// A column's name as the router sees it, where the connector adjusts names.
  std::string (*field_of)(std::string_view column) = nullptr;

  bool operator==(const RouterColumn&) const = default;
};

/// Event types, in which `*` stands for any text (route/event_filter.h).
struct FilterConfig {
  bool empty() const { return include.empty() && exclude.empty(); }

  std::vector<std::string> include;  ///< Empty: all.
  std::vector<std::string> exclude;
};

struct OutboxConfig {
  std::vector<std::string> tables = {"public.outbox"};  ///< Names and patterns (TableRule).
  std::vector<std::string> exclude_tables;              ///< What the patterns leave out.
  ColumnMapping columns;
  std::vector<HeaderColumn> headers;
  std::vector<HeaderColumn> envelope;  ///< Not empty: the value is an object of payload and these.
  MissingColumn missing_columns = MissingColumn::refuse;  ///< Of headers and envelope.
  EmptyPayload empty_payload = EmptyPayload::send;
  RecordKey key = RecordKey::aggregate_id;
  PayloadEncoding payload_encoding = PayloadEncoding::none;
  bool names_payload_encoding = false;  ///< No option: whether that one is written.
  bool timestamp_is_utc = false;  ///< Required for a columns.timestamp that has no zone.
  bool position_headers = false;
  bool source_headers = false;
  bool baggage = false;  ///< W3C baggage is passed on wherever the trace context is.
  bool skip_replicated = false;  ///< Rows that have a replication origin are no events.
  CloudEventsConfig cloudevents;
  MessageConfig messages;
  /// The section `filter`. It is here because it decides, with the tables, what an event is.
  FilterConfig filter;
  /// No option: what debezium.properties say, brought here by with_native_columns().
  std::vector<RouterColumn> router_columns;
};

/// native: as OutboxConfig and RouteConfig say. debezium: as Debezium does it (DebeziumConfig).
enum class RouterKind : std::uint8_t { native, debezium };

struct RouteConfig {
  RouterKind router = RouterKind::native;
  std::string topic;  ///< Not empty: every row goes to this topic; the rest is not used.
  std::string by = "event_type";  ///< event_type, aggregate_type or a column's name.
  std::string pattern = "(?<routedByValue>.*)";
  std::string replacement = "outbox.event.${routedByValue}";
  std::int64_t topics_max = 1'000;  ///< Distinct topics in a process's life; one more is poison.
  /// No option: the loading sets it from the section that is written. Topics follow its rules.
  SinkKind sink = kDefaultSink;
};

/// For RouterKind::debezium.
struct DebeziumConfig {
  std::map<std::string, std::string> properties;  ///< Debezium's own keys and values, verbatim.
};

/// What a native payload already is, if it is to be framed with a schema's id.
enum class Framing : std::uint8_t { none, avro, protobuf, json };

/// A registry with Confluent's REST interface, for framing and for Debezium's AvroConverter.
struct SchemaRegistryConfig {
  SecretText url;        ///< Several with commas; empty: no registry.
  SecretText user_info;  ///< user:password
  SecretText token;
  std::map<std::string, SecretText> headers;
  std::string ca_file;  ///< Empty: the host's authorities.
  std::string certificate_file;
  std::string key_file;
  SecretText key_password;
  std::int64_t timeout_ms = 10'000;
  Framing framing = Framing::none;
  // These three may name ${topic}, ${event_type} and ${header:NAME}.
  std::string subject = "${topic}-value";
  std::string version = "latest";
  std::string message_indexes = "0";  ///< Protobuf: the path to the message within its schema.
  std::int64_t latest_ttl_ms = 60'000;
};

enum class OnPoison : std::uint8_t { dead_letter, park_key, stop };
enum class OnTopicError : std::uint8_t { wait, stop, dead_letter };
enum class OnExpired : std::uint8_t { warn, stamp_now, stop };
/// automatic: only the letters that park a key, whose retry keeps the order.
enum class AutomaticRetry : std::uint8_t { automatic, on, off };

struct DeadLetterConfig {
  OnPoison on_poison = OnPoison::park_key;  ///< Unless written, dead_letter beside `topic`.
  OnTopicError on_topic_error = OnTopicError::wait;
  SecretText dsn;     ///< Where the table is; empty: source.dsn.
  std::string topic;  ///< Not empty: dead letters go to this topic and no table is used.
  std::int64_t parked_keys_max = 10'000;  ///< One more key: the relay pauses until one is released.
  std::int64_t burst = 100;               ///< So many at once, then per_minute: the breaker.
  std::int64_t per_minute = 10;
  AutomaticRetry automatic_retry = AutomaticRetry::automatic;
  std::int64_t max_attempts = 5;
  std::int64_t retry_first_ms = 5'000;
  std::int64_t retry_max_ms = 600'000;
};

enum class Delivery : std::uint8_t { at_least_once, exactly_once };
enum class OnLargeTransaction : std::uint8_t { split, stop };
/// automatic stops too, but may first make a new slot, and allows a recovery.
enum class OnSlotLost : std::uint8_t { automatic, stop, recreate };
/// automatic sends where receipts are in use and rows do not leave at once, and else reports.
enum class OnMissedRows : std::uint8_t { automatic, report, send };
/// automatic: where `init` has prepared them.
enum class Receipts : std::uint8_t { automatic, on, off };

struct DeliveryConfig {
  Delivery guarantee = Delivery::at_least_once;
  bool witness = true;
  Receipts receipts = Receipts::automatic;
  std::string position_topic = "outrider.positions";
  SecretText checkpoint_dsn;  ///< Where the checkpoint table is; empty: source.dsn.
  OnSlotLost on_slot_lost = OnSlotLost::automatic;
  OnMissedRows on_missed_rows = OnMissedRows::automatic;
  std::string order_by;  ///< Sorts the rows that are sent from a table; empty: it is recognised.
  OnExpired on_expired = OnExpired::stamp_now;  ///< An event near its topic's retention.
  OnLargeTransaction on_large_transaction = OnLargeTransaction::split;
  std::int64_t transaction_records_max = 100'000;
  std::int64_t transaction_bytes_max = 64 * 1024 * 1024;
  std::int64_t transaction_ms = kAutomatic;      ///< A Kafka transaction is ended after so long.
  std::int64_t transaction_max_ms = 10'000;      ///< Within one PostgreSQL transaction: then split.
  std::int64_t transaction_timeout_ms = 60'000;  ///< The broker's patience with an open one.
};

struct LimitConfig {
  /// Where an automatic window starts, and how far it grows. Records grow in proportion.
  static constexpr std::int64_t kRecordsFirst = 20'000;
  static constexpr std::int64_t kBytesFirst = 5 * 1024 * 1024;
  static constexpr std::int64_t kBytesCap = 55 * 1024 * 1024;

  std::int64_t records_cap() const {
    return in_flight_records_max == kAutomatic ? kRecordsFirst * kBytesCap / kBytesFirst
                                               : in_flight_records_max;
  }
  std::int64_t bytes_cap() const {
    return in_flight_bytes_max == kAutomatic ? kBytesCap : in_flight_bytes_max;
  }

  std::int64_t in_flight_records_max = kAutomatic;
  std::int64_t in_flight_bytes_max = kAutomatic;
  std::int64_t shutdown_timeout_ms = 30'000;
  std::int64_t stall_timeout_ms = 15'000;  ///< No acknowledgement for so long: not ready.
};

/// rows: one by one. The others end whole partitions of a table that is partitioned by time.
enum class CleanupMethod : std::uint8_t { rows, drop_partitions, detach_partitions };

struct PipelineConfig;

struct CleanupConfig {
  std::int64_t retention_ms = 0;  ///< 0: nothing is removed.
  CleanupMethod method = CleanupMethod::rows;
  std::string time_column = "created_at";
  std::int64_t rows_per_second = 50'000;
  std::int64_t days_ahead = 7;  ///< Partitions made before their day comes.
  std::vector<std::string> other_slots;  ///< Must have passed a row, too.
  std::vector<std::string> other_types;  ///< May go although no known filter selects them.
  /// No options: whether other_slots is written, and all pipelines of the file (null: unknown).
  bool names_other_slots = false;
  std::shared_ptr<const std::vector<PipelineConfig>> file_pipelines;
};

struct PipelineConfig {
  /// Of the sinks' sections only this one counts.
  SinkKind sink() const { return route.sink; }

  std::string name;
  SourceConfig source;
  OutboxConfig outbox;
  RouteConfig route;
  DebeziumConfig debezium;
  SchemaRegistryConfig schema_registry;
#define OUTRIDER_SINK(name, Settings) Settings name;
  OUTRIDER_SINKS(OUTRIDER_SINK)
#undef OUTRIDER_SINK
  DeliveryConfig delivery;
  DeadLetterConfig dead_letters;
  CleanupConfig cleanup;
  LimitConfig limits;
};

enum class LogFormat : std::uint8_t { text, json };
enum class LogLevel : std::uint8_t { debug, info, warn, error };

struct LogConfig {
  LogLevel level = LogLevel::info;
  LogFormat format = LogFormat::text;
};

struct HttpConfig {
  std::string listen = "127.0.0.1:9640";  ///< host:port; empty: no HTTP.
  SecretText token;        ///< Bearer token for all but the probes; empty: none is asked for.
  SecretText admin_token;  ///< Bearer token for actions and payloads; empty: they are refused.
};

struct ControlConfig {
  std::string socket = "auto";  ///< Or the absolute path of the socket for commands; empty: none.
};

struct SpansConfig {
  bool enabled = false;
  SecretText endpoint;  ///< The whole URL; empty: as the OTEL_ variables say.
};

/// exit: a pipeline that fails ends the process. isolate: the others go on.
enum class OnPipelineFailure : std::uint8_t { exit, isolate };

struct Config {
  OnPipelineFailure on_pipeline_failure = OnPipelineFailure::exit;
  LogConfig log;
  HttpConfig http;
  ControlConfig control;
  SpansConfig spans;
  std::vector<PipelineConfig> pipelines;
};

}  // namespace outrider
