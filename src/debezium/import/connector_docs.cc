// docs/reference/debezium.md, made from the table of keys.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "debezium/import/connector_keys.h"
#include "outrider/base/text.h"
#include "outrider/debezium/connector_import.h"

namespace outrider {
namespace {

constexpr std::string_view kIntro = R"(# Debezium compatibility

<!-- Made by `outrider debezium-docs` from the table of keys; change it there. -->

Outrider reads the configuration of Debezium's PostgreSQL connector with the Outbox Event Router,
and sends the events with Debezium's topics and bytes, but for the
[listed differences](#compared-with-the-real-connector). It refuses some keys, by name.
[Migrating](../guides/migrating.md) has the steps for switching.

```sh
outrider check-config --debezium connector.json --bootstrap-servers kafka:9092
outrider run --debezium connector.json --bootstrap-servers kafka:9092
outrider import-debezium connector.json --bootstrap-servers kafka:9092 > outrider.yaml
```

`check-config` reports how each key is handled, and warns of those whose effect differs. If the
database answers, it also fails for whatever there would stop `run`; Kafka is not asked.
`import-debezium` prints an equivalent configuration to keep, with passwords replaced by variables
such as `${env:DATABASE_PASSWORD}`. `status`, `dead-letters`, `doctor`, `teardown` and the other
operator commands also take `--debezium`. `--set` and environment variables work as usual.

- Brokers and default converters are in the Connect worker's settings. Pass `--bootstrap-servers`,
  and copy the worker's `key.converter` and `value.converter` into the file.
- `--table` replaces the file's [table lists](#table-lists) with names or patterns.

## Table lists

The table and schema lists, and the router's predicate, become `outbox.tables` and
`outbox.exclude_tables`. They match in any case, and a table that matches later is relayed without a
restart, provided that it is in the publication. A publication that the relay creates has only the
tables that match then; `outrider init` installs the event trigger that adds later ones.

- A captured table with the router's columns is an outbox.
- A plain name that does not exist gets a warning, and is an outbox once it is created. The start is
  refused if the file has no other source of events.
- A pattern's match that lacks only one of the columns, or has the name of another outbox or
  `outbox`, gets a warning. Its rows follow `dead_letters.on_poison`.
- Any other table that exists when the file is read gets a warning, and is no longer published. If
  there is one, later tables are excluded too, unless they are named like an outbox. If there is
  none, the rows of a later one follow `dead_letters.on_poison` until the file is read again.

Patterns may use literals, `.`, `\d`, `\w`, classes, groups, `|`, repetition and look-ahead. With
other syntax, or more than 200 tables to exclude, the lists are matched only when the file is read,
and a warning says so.

## Forms of the file

The form is recognised by the content. Text is UTF-8, UTF-16 with a byte order mark, or ISO-8859-1.

- **Kafka Connect:** JSON or YAML, flat or with `name` and `config`; the answer of
  `GET /connectors/NAME` or `/connectors?expand=info`; properties.
- **Kubernetes:** a `KafkaConnector` among any other resources; a `ConfigMap` that holds JSON or
  properties.
- **Debezium Server:** `application.properties` or YAML; the operator's `DebeziumServer`;
  `DEBEZIUM_` variables in an env file, a Compose file or a container's `env`.

Of several connectors the one with the Outbox Event Router is taken; two such are refused. A
`KafkaConnect` in the same file supplies brokers, converters, providers, exactly once and the
security protocol. Its certificates and login are Kubernetes secrets: add them as
`producer.override.*`.

## How values are read

- Words count in any case, and blanks round a value do not, except in passwords of the database
  and RabbitMQ and in `transforms.outbox.route.topic.regex` and `.replacement`. A null is not set.
  Nor is an empty `plugin.name`, `publication.autocreate.mode` or `exactly.once.support`.
- A limit or interval outside the relay's range becomes the nearest one, with a warning.
- `value.converter.*` counts only beside `value.converter`; so too for keys and headers.
- `driver.X` counts as `database.X`, which wins if the file has both, unless it is empty.
- `${env:NAME}`, `${file:/path:key}` and `${dir:/path:key}` work as in Kafka, also under names such
  as `directory`, `fileProvider` and `strimzienv`, or any whose `config.providers.NAME.class` is in
  the file. Any other provider, such as Strimzi's `${secrets:…}`, becomes an environment variable
  named after the key: `DATABASE_PASSWORD`, and `…_2` for a second reference in one value.
- The `whitelist` and `blacklist` keys and `ByteBufferConverter` count as their successors. In a
  file of Debezium 1.x (`database.server.name` and no `topic.prefix`) so do `sanitize.field.names`,
  `table.field.event.payload.id` and `debezium.op.invalid.behavior`. Records are those of 3.6.

Debezium Server's files follow its own rules:

- `${NAME}` and `${NAME:default}` stand for an environment variable or another key, and `$$` for
  one `$`.
- `%prod.KEY` overrides `KEY`; `QUARKUS_PROFILE` chooses another profile. `DEBEZIUM_` variables in
  the relay's environment override both.
- `debezium.format.key`, `.value` and `.header` choose the converters, by default `json`;
  `debezium.source.value.converter` is not read. `debezium.format.X` is an option of all three,
  unless one has its own.
- A `partition` placement and `table.field.event.timestamp` are left out with a warning, since the
  Server's sinks drop both.

## Other sinks

A file of Debezium Server with `debezium.sink.type` `rabbitmq`, `sqs`, `http` or `nats-jetstream`
sends there:

```text
outrider run --debezium application.properties
```

With `--bootstrap-servers` it sends to Kafka instead, as do the last two if they name Kafka's
brokers. The relay creates its [checkpoint table](../concepts/checkpoints.md); if the role may not,
run `sql/checkpoints.sql` first. Destination, headers and body stay as they were. What differs:

| | Debezium Server | Outrider |
|---|---|---|
| Order, except on SQS | of all events | of each key |
| [RabbitMQ](../sinks/rabbitmq.md): a message that no queue takes | is dropped | waits for one |
| `message_id` | none | the event's id |
| [SQS](../sinks/sqs.md): equal bodies | a FIFO queue drops repeats | all arrive: rows have ids |
| Headers on SQS | dropped | message attributes |
| A body that SQS cannot carry | stops the Server | is encoded, or is a dead letter |
| [HTTP](../sinks/webhook.md): an outage | stops the Server | is waited out |
| `webhook-id` | new after a restart | stays |
| OAuth2's id and secret | sent as they are | form-encoded first, by RFC 6749 |
| [NATS](../sinks/nats.md): `Nats-Msg-Id` | none | drops replays |

The sink `rabbitmqstream` is not supported.

## What becomes of each key

- **honoured**: means the same here.
- **mapped**: has an equivalent under another name.
- **ignored**: is not needed here. `run` warns of those that you might miss.
- **rejected**: asks for something that is not done. The relay does not start, and says why.

A key that is not listed is ignored, as Debezium does it, and named in the log. `*` stands for the
rest of a name, and the longest match applies.
)";

constexpr std::string_view kTransformsText =
    "\n## Other transforms\n\n"
    "| transform (SMT) | place | |\n|---|---|---|\n"
    "| `DecodeLogicalDecodingMessageContent` | before the router | makes rows of logical messages, "
    "which the router then takes as events; refused behind it |\n"
    "| `RegexRouter` | after the router | renames its topics; before it, without effect; refused "
    "with a predicate |\n"
    "| `InsertHeader` | anywhere | adds its text, boolean or plain number; refused with a "
    "predicate |\n"
    "| any whose predicate is false for every event, such as a `Filter` for heartbeats | "
    "anywhere | ignored; behind the router the pattern's literal start has to show it |\n"
    "| any other | | refused, with the reason: it would change the router's records |\n\n"
    "A predicate of the router is followed: `TopicNameMatches` chooses the outbox tables, a "
    "negated\n"
    "`RecordIsTombstone` has no effect, and all others are refused. So is one of the decoder, "
    "where\n"
    "`TopicNameMatches` has to let the topic of messages through, `<topic.prefix>.message`.\n"
    "\n## Tracing\n\n"
    "Debezium traces only where its Java process runs OpenTelemetry, which the connector's file "
    "does\n"
    "not tell. If yours did, add `\"otel.java.global-autoconfigure.enabled\": \"true\"` to the "
    "file.\n"
    "Then:\n\n"
    "- The text in the column that `tracing.span.context.field` names (`tracingspancontext`) "
    "becomes\n"
    "  the headers `traceparent`, `tracestate` and `baggage`, at the place where Debezium has "
    "them. A\n"
    "  text without a valid `traceparent` gives none; Debezium would begin a new trace.\n"
    "- No spans are made. Debezium puts its own between the application's and the consumer's, so "
    "its\n"
    "  `traceparent` names another span of the same trace; here the consumer's span is the child "
    "of\n"
    "  the application's. `tracing.operation.name` names such a span and has no effect.\n"
    "- Rows without a context get no trace headers, also with `tracing.with.context.field.only:\n"
    "  false`, by which Debezium begins a trace for each.\n\n"
    "Without that line no trace headers are sent, as with a Java process without OpenTelemetry.\n";

struct Difference {
  std::string_view what;
  std::string_view debezium;
  std::string_view native;
};

constexpr Difference kDifferences[] = {
    {"jsonb or json payload under JsonConverter", "a JSON text within JSON, `\"{\\\"a\\\": 1}\"`",
     "the payload itself, `{\"a\": 1}`"},
    {"payload NULL under JsonConverter",
     "the four bytes `null`, unless `transforms.outbox.route.tombstone.on.empty.payload` is on",
     "a tombstone"},
    {"key NULL under JsonConverter", "the four bytes `null`: all such records in one partition",
     "no key"},
    {"NULL in a column with a default", "the column's default", "NULL"},
    {"expanded JSON payload",
     "numbers become doubles, nulls and empty arrays vanish, members of arrays may lose data",
     "there is no need to expand: JSON goes out as it was written"},
    {"timestamp column", "`timestamp` only, read as UTC", "also `timestamptz` and `bigint`"},
    {"record timestamp without a timestamp column",
     "the time of the commit; with Debezium itself, the moment at which it handled the row. A "
     "record that its topic would not keep or accept gets "
     "[the present time](../sinks/kafka.md#expired-events)",
     "the time of the commit"},
    {"partition column", "`integer` only", "also `smallint` and `bigint`"},
    {"further headers", "four `__debezium.context.` headers on each record", "none"},
    {"types in headers", "Java's text of the value: a date is a number of days",
     "PostgreSQL's text of the value"},
};

std::string cell(std::string_view text) { return replace_all(text, "|", "\\|"); }

std::string note_of(const KeyRule& rule) {
  if (!rule.note.empty()) {
    return cell(rule.note);
  }
  if (rule.form == KeyForm::property) {
    return "`debezium.properties`";
  }
  return "`" + std::string(rule.to) + "`";
}

std::string section_text(const KeySection& section) {
  std::string out = "\n### " + std::string(section.title) + "\n\n";
  if (!section.prose.empty()) {
    out += std::string(section.prose) + "\n\n";
  }
  // Keys that are handled alike share a row.
  struct Row {
    std::string keys;
    std::string handling;
  };
  std::vector<Row> rows;
  for (const KeyRule& rule : section.rules) {
    const std::string key = "`" + std::string(section.prefix) + std::string(rule.key) + "`";
    const std::string handling = std::string(to_string(rule.bin)) + ": " + note_of(rule);
    const auto same = std::ranges::find(rows, handling, &Row::handling);
    if (same == rows.end()) {
      rows.push_back({key, handling});
    } else {
      same->keys += ", " + key;
    }
  }
  out += "| keys | handling |\n|---|---|\n";
  for (const Row& row : rows) {
    out += "| " + row.keys + " | " + row.handling + " |\n";
  }
  return out;
}

}  // namespace

std::string debezium_markdown() {
  std::string out(kIntro);
  for (const KeySection& section : key_sections()) {
    out += section_text(section);
  }
  out += kTransformsText;
  out +=
      "\n## The two routers\n\n"
      "A Debezium file gets `route.router: debezium`, whose records follow Debezium's rules. "
      "A new\nset-up is better off with `native`. Where they differ:\n\n"
      "| | `debezium` | `native` |\n|---|---|---|\n";
  for (const Difference& row : kDifferences) {
    out += "| " + cell(row.what) + " | " + cell(row.debezium) + " | " + cell(row.native) + " |\n";
  }
  return out;
}

}  // namespace outrider
