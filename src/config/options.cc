#include "config/options.h"

#include <algorithm>

namespace outrider {
namespace {

void add_process_options(std::vector<Option>& rows) {
  rows.push_back({"version",
                  [](Scope s) -> Field { return s.version; },
                  "Version of this file's format, the first thing to write. This release reads "
                  "version 1.",
                  {.min = 1, .max = 1, .required = true, .file_only = true}});
  rows.push_back({PROCESS_OPTION(log.level),
                  "Least important log line that is still written. Read again at SIGHUP; "
                  "`outrider log-level` changes it until then.",
                  {.words = {"debug", "info", "warn", "error"}, .reloads = true}});
  rows.push_back({PROCESS_OPTION(log.format),
                  "Form of a log line on standard error: text for people, json for collectors.",
                  {.words = {"text", "json"}}});
  rows.push_back({PROCESS_OPTION(http.listen),
                  "Address and port, as `host:port` or `[ipv6]:port`, that serves the status "
                  "page, /status, /metrics, /livez and /readyz. Empty: no HTTP.",
                  {.may_be_empty = true}});
  rows.push_back({PROCESS_OPTION(http.token),
                  "Bearer token that /status and /metrics then ask for (`Authorization: Bearer "
                  "…`); /livez, /readyz and the page itself, which holds no figure, stay open. "
                  "Read again at each request. Write it as `${env:NAME}` or `${file:/path}`. "
                  "Empty: no token.",
                  {.may_be_empty = true, .hidden = true}});
  rows.push_back(
      {PROCESS_OPTION(control.socket),
       "Absolute path of the Unix socket through which `outrider status`, `pause`, "
       "`resume`, `log-level`, `republish` and `dead-letters` reach this process, for example "
       "`/run/outrider-shop/control.sock`. Only the relay's user and root may use it; "
       "its folder has to exist. Empty: no such commands.",
       {.may_be_empty = true}});
}

void add_source_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(name),
                  "Name of the pipeline in logs, metrics and overrides: a-z, 0-9, _ and -. Must be "
                  "unique.",
                  {.required = true}});
  rows.push_back({PIPELINE_OPTION(source.mode),
                  "How rows are found. wal: a replication slot streams them, in commit order. "
                  "polling: they are selected from the table and marked there, which needs no "
                  "right to replicate.",
                  {.words = {"wal", "polling"}}});
  rows.push_back(
      {PIPELINE_OPTION(source.dsn),
       "How to reach the database: any libpq connection string, URI or key=value, several "
       "hosts allowed. Write the password as `${env:NAME}` or `${file:/path}`.",
       {.required = true, .conninfo = true}});
  rows.push_back({PIPELINE_OPTION(source.slot),
                  "Name of the logical replication slot: 1 to 63 of a-z, 0-9 and _. Each pipeline "
                  "needs its own.",
                  {}});
  rows.push_back({PIPELINE_OPTION(source.create_slot),
                  "Create the slot when it does not exist. Rows written before that moment are not "
                  "relayed.",
                  {}});
  rows.push_back(
      {PIPELINE_OPTION(source.snapshot),
       "Rows that are in the outbox tables before the slot is made. never: they are not relayed. "
       "initial: the relay makes the slot if it is missing, publishes those rows in the order of "
       "their primary key, then what was committed since. only: the same, and it ends when they "
       "are published. A slot that is there already gets no snapshot.",
       {.words = {"never", "initial", "only"}}});
  rows.push_back({PIPELINE_OPTION(source.plugin),
                  "Output plugin of the slot. With auto an existing slot keeps its own; a new one "
                  "takes wal2json where the server has and allows it, else pgoutput.",
                  {.words = {"auto", "wal2json", "pgoutput"}}});
  rows.push_back({PIPELINE_OPTION(source.publication),
                  "Name of the publication that pgoutput reads. Not used with wal2json.",
                  {}});
  rows.push_back({PIPELINE_OPTION(source.create_publication),
                  "Create an insert-only publication of the outbox tables when it does not exist.",
                  {}});
}

void add_source_timing(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(source.connect_timeout_ms),
                  "Longest time for one attempt to connect.",
                  {.min = 100, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.status_interval_ms),
                  "Longest time between two status messages to the server. A short "
                  "wal_sender_timeout shortens it further.",
                  {.min = 10, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.confirm_interval_ms),
                  "How long acknowledged positions are gathered before they are confirmed to the "
                  "server. Longer means more repeats after a crash; at most status_interval_ms.",
                  {.min = 0, .max = kHourMs}});
  rows.push_back(
      {PIPELINE_OPTION(source.wal_sender_timeout_ms),
       "wal_sender_timeout of our own session, after which the server frees the slot of a "
       "dead relay. 0 keeps the server's setting.",
       {.min = 0, .max = 24 * kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.silence_probe_ms),
                  "After so long without a word from the server a reply is asked for; after twice "
                  "the time the connection counts as lost.",
                  {.min = 100, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.reconnect_first_ms),
                  "Pause before the first new attempt to connect; it doubles, with jitter, up to "
                  "reconnect_max_ms.",
                  {.min = 1, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.reconnect_max_ms),
                  "Longest pause between two attempts to connect.",
                  {.min = 1, .max = kHourMs}});
}

void add_source_watches(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(source.slot_poll_interval_ms),
                  "How often a standby relay looks whether the slot has become free.",
                  {.min = 10, .max = kHourMs}});
  rows.push_back(
      {PIPELINE_OPTION(source.evict_holder_after_ms),
       "A standby ends the server process of a holder that has reported nothing for so long (a "
       "frozen relay, a dead link), sooner than wal_sender_timeout would. At least twice "
       "status_interval_ms. 0: never.",
       {.min = 0, .max = kHourMs}});
  rows.push_back(
      {PIPELINE_OPTION(source.watch_interval_ms),
       "How often the server is asked whether it counts this relay as a synchronous standby, and "
       "what it says about the slot; every third time also about publication and table.",
       {.min = 10, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.lock_timeout_ms),
                  "Longest wait for a lock while the slot or the publication is created.",
                  {.min = 1, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.read_pause_us),
                  "Longest pause, in microseconds, between two reads of a dense stream (from about "
                  "3,000 events a second on); it saves wake-ups. A backlog from a server on this "
                  "host has pauses of up to 100 ms. 0: neither.",
                  {.min = 0, .max = 100'000}});
  rows.push_back({PIPELINE_OPTION(source.heartbeat_sql),
                  "Statement that is run every heartbeat_interval_ms while the relay streams, for "
                  "readers that want a sign of life: an insert into the outbox table becomes a "
                  "record like any other. Name tables with their schema. Nothing else needs it; "
                  "WAL is freed without. Empty: "
                  "none.",
                  {.may_be_empty = true}});
  rows.push_back({PIPELINE_OPTION(source.heartbeat_interval_ms),
                  "Time between two runs of heartbeat_sql.",
                  {.min = 100, .max = 24 * kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.former_partitions),
                  "Partitions that were detached or dropped while they held rows not yet relayed. "
                  "Their rows count as events of the outbox table.",
                  {.may_be_empty = true}});
  rows.push_back(
      {PIPELINE_OPTION(source.foreign_tables),
       "Tables whose rows never are events. With a partitioned outbox wal2json sends every "
       "table of the database: one with the outbox table's columns that is no partition "
       "of it (the outbox of another service) has to be listed here, a busy one may be, "
       "so that the server need not send it. Other set-ups do not need it.",
       {.may_be_empty = true}});
}

void add_kafka_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(kafka.bootstrap_servers),
                  "Brokers to ask first: `host:port`, several with commas.",
                  {.required = true}});
  rows.push_back({PIPELINE_OPTION(kafka.properties),
                  "Any producer property of librdkafka by its own name. Those that would break the "
                  "delivery guarantees are refused with the reason.",
                  {.may_be_empty = true}});
  rows.push_back({PIPELINE_OPTION(kafka.oauth.token_file),
                  "File with the token for `sasl.mechanism: OAUTHBEARER`, kept fresh by somebody "
                  "else and replaced by a rename. It is read when four fifths of the last token's "
                  "time are over (`exp` of a JWT; any other token: every four minutes).",
                  {.may_be_empty = true}});
  rows.push_back({PIPELINE_OPTION(kafka.oauth.extensions),
                  "SASL extensions sent with the token, such as `logicalCluster`.",
                  {.may_be_empty = true}});
  rows.push_back({PIPELINE_OPTION(kafka.topics.create),
                  "Create a topic that does not exist. Otherwise the relay waits for it, not "
                  "ready, until somebody makes it.",
                  {}});
  rows.push_back({PIPELINE_OPTION(kafka.topics.partitions),
                  "Partitions of a created topic; -1 takes the broker's default.",
                  {.min = -1, .max = 100'000}});
  rows.push_back({PIPELINE_OPTION(kafka.topics.replication_factor),
                  "Replicas of a created topic; -1 takes the broker's default.",
                  {.min = -1, .max = 1'000}});
  rows.push_back({PIPELINE_OPTION(kafka.topics.config),
                  "Settings of a created topic by Kafka's own names, such as `retention.ms`.",
                  {.may_be_empty = true}});
  rows.push_back(
      {PIPELINE_OPTION(kafka.fatal_errors_max),
       "So many lost producers within one minute end the relay; fewer mean a new producer "
       "and a replay.",
       {.min = 1, .max = 1'000}});
}

void add_limit_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(limits.in_flight_records_max),
                  "Records waiting for Kafka's acknowledgement at which reading pauses; it goes on "
                  "at half. Read again at SIGHUP; the Kafka client's own queue is sized when a "
                  "producer is made, and holds twice the limit of that time.",
                  {.min = 1, .max = 10'000'000, .reloads = true}});
  rows.push_back({PIPELINE_OPTION(limits.in_flight_bytes_max),
                  "The same in bytes. One larger event still passes, alone. Read again at SIGHUP.",
                  {.min = 1'024, .max = 16 * kGiB, .reloads = true}});
  rows.push_back({PIPELINE_OPTION(limits.shutdown_timeout_ms),
                  "Longest time from SIGTERM to the last acknowledgement. Past it the relay ends "
                  "with its own exit code and duplicates are possible. Read again at SIGHUP.",
                  {.min = 0, .max = 24 * kHourMs, .reloads = true}});
}

std::vector<Option> make_options() {
  std::vector<Option> rows;
  add_process_options(rows);
  add_source_options(rows);
  add_source_timing(rows);
  add_source_watches(rows);
  add_polling_options(rows);
  add_outbox_options(rows);
  add_record_options(rows);
  add_route_options(rows);
  add_debezium_options(rows);
  add_kafka_options(rows);
  add_delivery_options(rows);
  add_dead_letter_options(rows);
  add_cleanup_options(rows);
  add_limit_options(rows);
  return rows;
}

}  // namespace

std::string_view Option::section() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? std::string_view{} : path.substr(0, dot);
}

std::string_view Option::key() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? path : path.substr(dot + 1);
}

std::string Option::concrete_path(std::size_t pipeline) const {
  if (!in_pipeline()) {
    return std::string(path);
  }
  return "pipelines[" + std::to_string(pipeline) + "]" +
         std::string(path.substr(std::string_view("pipelines[]").size()));
}

const std::vector<Option>& options() {
  static const std::vector<Option> rows = make_options();
  return rows;
}

const Option* find_option(std::string_view path) {
  const auto found = std::ranges::find(options(), path, &Option::path);
  return found == options().end() ? nullptr : &*found;
}

const std::vector<Section>& sections() {
  static const std::vector<Section> rows = {
      {"", "The file begins with its version."},
      {"log", "Log lines go to standard error. They never hold payloads, headers or secrets."},
      {"http", "One small endpoint for the whole process."},
      {"control", "How the commands that talk to a running relay find it."},
      {"pipelines[]",
       "A list, at least one. A pipeline is one database, one slot, one set of outbox tables and "
       "one Kafka cluster; pipelines share nothing but the process, which ends with the first that "
       "has to stop."},
      {"pipelines[].source", "The PostgreSQL side: connection, slot, plugin and timing."},
      {"pipelines[].source.polling",
       "Only for `source.mode: polling`. What the table needs, and what this mode promises: "
       "[POLLING](POLLING.md)."},
      {"pipelines[].outbox", "Which tables are the outbox, and what else goes into a record."},
      {"pipelines[].outbox.columns",
       "Needed only where the table's columns have names that are not recognised."},
      {"pipelines[].outbox.messages",
       "An outbox without a table: events written with pg_logical_emit_message(). What they hold: "
       "[RECORDS](RECORDS.md#messages)."},
      {"pipelines[].outbox.cloudevents",
       "Records as CloudEvents 1.0 in binary mode, after the Kafka protocol binding: the value "
       "stays the payload, the attributes are headers."},
      {"pipelines[].route",
       "How an event finds its topic. Order holds per topic and key, so events that need a common "
       "order belong in a common topic."},
      {"pipelines[].debezium",
       "For `route.router: debezium`: the settings of Debezium's Outbox Event Router, converters "
       "and connector, under the names and with the values that Debezium gives them."},
      {"pipelines[].kafka", "The Kafka side."},
      {"pipelines[].kafka.oauth",
       "Login with a token (`sasl.mechanism: OAUTHBEARER` in properties). The relay fetches no "
       "token: a sidecar or a timer writes the file."},
      {"pipelines[].kafka.topics", "What happens when a topic does not exist."},
      {"pipelines[].delivery",
       "What is promised, and what happens when the slot does not hold what it should. At least "
       "once: a crash may repeat records. Exactly once: records and position are written in one "
       "Kafka transaction, and consumers read with `isolation.level=read_committed`."},
      {"pipelines[].dead_letters",
       "What happens to a row that cannot be sent. A row is at fault when it has no topic, is too "
       "large or ill-dated, or cannot be decoded; a topic is at fault when it is missing or "
       "forbidden, and that is not the row's fault. Letters are kept in a table that "
       "`outrider init` makes, or in a topic."},
      {"pipelines[].cleanup",
       "Whether the relay removes rows that it has published. Only those go of which that is "
       "certain: [OPERATIONS](OPERATIONS.md#removing-old-rows)."},
      {"pipelines[].limits", "Bounds on memory and on the time to stop."},
  };
  return rows;
}

bool is_list(const Field& field) {
  return std::holds_alternative<std::vector<std::string>*>(field) ||
         std::holds_alternative<std::vector<HeaderColumn>*>(field);
}

bool is_map(const Field& field) {
  return std::holds_alternative<std::map<std::string, std::string>*>(field) ||
         std::holds_alternative<std::map<std::string, SecretText>*>(field);
}

}  // namespace outrider
