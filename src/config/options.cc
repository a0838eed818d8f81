#include "config/options.h"

#include <algorithm>

namespace outrider {

std::string_view Option::section() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? std::string_view{} : path.substr(0, dot);
}

std::string_view Option::key() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? path : path.substr(dot + 1);
}

std::optional<SinkKind> Option::sink() const {
  for (const SinkKind kind : kSinkKinds) {
    if (path.starts_with(std::string("pipelines[].") + words_of(kind).section + ".")) {
      return kind;
    }
  }
  return std::nullopt;
}

bool Option::applies_to(SinkKind kind) const {
  const bool excluded = kind == SinkKind::kafka ? rule.not_for_kafka : rule.kafka_only;
  return !excluded && sink().value_or(kind) == kind;
}

std::string Option::concrete_path(std::size_t pipeline) const {
  if (!in_pipeline()) {
    return std::string(path);
  }
  return "pipelines[" + std::to_string(pipeline) + "]" +
         std::string(path.substr(std::string_view("pipelines[]").size()));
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
       "one sink: it has exactly one of the sections `kafka`, `rabbitmq` and `sqs`. Pipelines "
       "share nothing but the process; see `on_pipeline_failure`."},
      {"pipelines[].source", "The PostgreSQL side: connection, slot, plugin and timing."},
      {"pipelines[].source.polling",
       "Only for `source.mode: polling`. What the table needs, and what this mode promises: "
       "[POLLING](../guides/polling.md)."},
      {"pipelines[].outbox", "Which tables are the outbox, and what else goes into a record."},
      {"pipelines[].outbox.columns",
       "Needed only where the table's columns have names that are not recognised. All but `id` may "
       "be `column->member`, [inside a JSON column](records.md#inside-a-json-column)."},
      {"pipelines[].outbox.messages",
       "An outbox without a table: events written with pg_logical_emit_message(). What they hold: "
       "[RECORDS](records.md#messages)."},
      {"pipelines[].outbox.cloudevents",
       "Records as CloudEvents 1.0 in binary mode, after the Kafka protocol binding: the value "
       "stays the payload, the attributes are headers."},
      {"pipelines[].route",
       "How an event finds its topic. Order holds per topic and key, so events that need a common "
       "order belong in a common topic. For Kafka a topic is up to 249 of a-z, A-Z, 0-9, `.`, `_` "
       "and `-`. For the other sinks it is up to 255 bytes of UTF-8 without control characters, "
       "and `${topic}` puts it into an exchange, a routing key or a queue's name."},
      {"pipelines[].debezium",
       "For `route.router: debezium`: the settings of Debezium's Outbox Event Router, converters "
       "and connector, under the names and with the values that Debezium gives them."},
      {"pipelines[].schema_registry",
       "A registry with Confluent's REST interface, for Debezium's AvroConverter or for framing "
       "native payloads: [SCHEMA_REGISTRY](../guides/schema-registry.md). Secrets and files are "
       "read again for each request."},
      {"pipelines[].kafka", "The Kafka side."},
      {"pipelines[].kafka.oauth",
       "Login with a token that a sidecar or a timer writes to a file (`sasl.mechanism: "
       "OAUTHBEARER` in properties). OIDC and `aws_iam` need no file."},
      {"pipelines[].kafka.topics", "What happens when a topic does not exist."},
      {"pipelines[].rabbitmq",
       "RabbitMQ in place of Kafka: [RABBITMQ](../sinks/rabbitmq.md). Secrets and files are read "
       "again for each connection."},
      {"pipelines[].sqs", "Amazon SQS in place of Kafka: [SQS](../sinks/sqs.md)."},
      {"pipelines[].delivery",
       "What is promised, and what happens when the slot does not hold what it should. At least "
       "once: a crash may repeat records. Exactly once: records and position are written in one "
       "Kafka transaction, and consumers read with `isolation.level=read_committed`. The other "
       "sinks give at least once only."},
      {"pipelines[].dead_letters",
       "What happens to a row that cannot be sent. A row is at fault when it has no topic, is too "
       "large or ill-dated, or cannot be decoded; a topic is at fault when it is missing or "
       "forbidden, and that is not the row's fault. Letters are kept in a table that "
       "`outrider init` makes, or in a topic."},
      {"pipelines[].cleanup",
       "Whether the relay removes rows that it has published. Only those go of which that is "
       "certain: [OPERATIONS](../operations/running.md#removing-old-rows)."},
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
