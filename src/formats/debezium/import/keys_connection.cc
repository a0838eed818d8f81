// How a connector reaches its database, its slot and its publication.
#include "base/text.h"
#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr std::string_view kDsn = "part of source.dsn";

KeyVerdict take_class(ImportDraft& /*draft*/, const std::string& value) {
  if (value == "io.debezium.connector.postgresql.PostgresConnector") {
    return {};
  }
  if (is_confluent_cloud_class(value)) {
    return {kRejected,
            "is Confluent Cloud's edition of Debezium's PostgreSQL connector, which has keys and "
            "defaults of its own"};
  }
  return {kRejected, "is not Debezium's PostgreSQL connector, the only one supported"};
}

KeyVerdict take_name(ImportDraft& draft, const std::string& value) {
  std::string name;
  for (char c : value) {
    name += is_alnum(c) || c == '-' ? to_lower(c) : '_';
  }
  draft.yaml.set_text("name", name.empty() ? "debezium" : name, "name");
  return {kMapped, {}};
}

KeyVerdict take_plugin(ImportDraft& draft, const std::string& value) {
  draft.yaml.set_text("source.plugin", "pgoutput", "plugin.name");
  if (value == "pgoutput") {
    return {};
  }
  return {kMapped,
          "Debezium's slot is a " + value.substr(0, value.find('_')) +
              " slot, and pgoutput takes its place: if the slot is still that, run outrider "
              "take-over before you stop Debezium",
          true};
}

// The factory decides whom the driver trusts.
KeyVerdict take_ssl_factory(ImportDraft& draft, const std::string& value) {
  if (value.empty() || value.ends_with(".LibPQFactory") ||
      value.ends_with(".NonValidatingFactory")) {
    return {};
  }
  const std::string mode = draft.value_of("database.sslmode");
  if (is_word(mode, "disable") || to_lower(mode).starts_with("verify-")) {
    return {kIgnored, "is Java code; libpq verifies the server with database.sslrootcert", true};
  }
  return {kRejected,
          "is Java code that verifies the server; set database.sslmode to verify-full and "
          "database.sslrootcert to a PEM file instead"};
}

// Such a socket, as Cloud SQL's, brings its own encryption.
KeyVerdict take_socket_factory(ImportDraft& draft, const std::string& value) {
  const std::string mode = to_lower(draft.value_of("database.sslmode"));
  if (value.empty() || mode == "require" || mode.starts_with("verify-")) {
    return {kIgnored, "is Java code; the relay connects to database.hostname", !value.empty()};
  }
  return {kRejected, {}};
}

KeyVerdict take_initial_statements(ImportDraft& draft, const std::string& /*value*/) {
  if (draft.value_of("heartbeat.action.query").empty()) return {};
  return {kIgnored, "heartbeat.action.query runs without them; use database.options", true};
}

KeyVerdict take_stream_parameters(ImportDraft& draft, const std::string& value) {
  const std::vector<std::string> parameters = list_items(value, ';');
  std::vector<std::string> unused;
  for (const std::string& parameter : parameters) {
    const std::vector<std::string> parts = list_items(parameter, '=');
    const bool is_origin = parts.size() == 2 && parts[0] == "origin";
    if (is_origin && is_word(parts[1], "none")) {
      draft.yaml.set_plain("outbox.skip_replicated", "true", "slot.stream.params");
    } else if (!is_origin || !is_word(parts[1], "any")) {
      unused.push_back(parameter.substr(0, parameter.find('=')));
    }
  }
  if (unused.empty()) return {};
  return {unused.size() == parameters.size() ? kIgnored : kMapped,
          "the plugin does not get " + join(unused, ", ") + ", so what that left out is published",
          true};
}

KeyVerdict take_autocreate(ImportDraft& draft, const std::string& value) {
  const bool creates = value != "disabled" && value != "no_tables";
  draft.yaml.set_plain("source.create_publication", creates ? "true" : "false",
                       "publication.autocreate.mode");
  if (!creates) {
    return {};
  }
  return {kMapped,
          "source.create_publication: a missing publication is made for inserts into the "
          "outbox tables only"};
}

KeyVerdict refuse_true(ImportDraft& /*draft*/, const std::string& value) {
  return is_true(value) ? KeyVerdict{kRejected, {}} : KeyVerdict{kIgnored, "is off"};
}

KeyVerdict take_failover(ImportDraft& draft, const std::string& value) {
  draft.yaml.set_plain("source.failover_slot", is_true(value) ? "true" : "false", "slot.failover");
  return {};
}

KeyVerdict take_flush_source(ImportDraft& /*draft*/, const std::string& value) {
  return is_true(value) ? KeyVerdict{}
                        : KeyVerdict{kRejected,
                                     "a position that is never confirmed keeps WAL until the disk "
                                     "is full"};
}

KeyVerdict take_flush_mode(ImportDraft& draft, const std::string& value) {
  return take_flush_source(draft, is_word(value, "manual") ? "false" : "true");
}

KeyVerdict take_snapshot(ImportDraft& draft, const std::string& value) {
  std::string_view mode = "initial";
  KeyVerdict verdict{kHonoured, "source.snapshot"};
  if (is_word(value, "no_data") || is_word(value, "schema_only") || is_word(value, "never")) {
    mode = "never";
  } else if (is_word(value, "initial_only")) {
    mode = "only";
  } else if (is_word(value, "always") || is_word(value, "when_needed")) {
    verdict = {kMapped, "source.snapshot: initial, that is once, when the slot is made",
               is_word(value, "always")};
  } else if (is_word(value, "custom") || is_word(value, "configuration_based")) {
    return {kRejected, "is a mode that runs code or conditions of its own; use initial or no_data"};
  } else if (!is_word(value, "initial") && !is_word(value, "exported")) {
    return {kRejected, "is not a supported mode; use initial or no_data"};
  }
  draft.yaml.set_text("source.snapshot", mode, "snapshot.mode");
  return verdict;
}

KeyVerdict take_snapshot_query(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, is_word(value, "custom")};
}

KeyVerdict take_read_only(ImportDraft& draft, const std::string& value) {
  if (!is_true(value)) {
    return {kIgnored, "is off"};
  }
  draft.yaml.set_plain("source.create_publication", "false", "read.only");
  return {kMapped, "source.create_publication: false"};
}

constexpr KeyRule kConnectionKeys[] = {
    custom_key("connector.class", kHonoured, "must be the PostgreSQL connector", take_class),
    {.key = "name",
     .bin = kMapped,
     .note = "name of the pipeline, in a-z, 0-9, _ and -",
     .standard = "debezium",
     .take = take_name},
    {.key = "database.hostname", .bin = kHonoured, .note = kDsn},
    {.key = "database.port", .bin = kHonoured, .note = kDsn},
    {.key = "database.user", .bin = kHonoured, .note = kDsn},
    {.key = "database.password", .bin = kHonoured, .note = kDsn},
    {.key = "database.dbname", .bin = kHonoured, .note = kDsn},
    {.key = "database.sslmode", .bin = kHonoured, .note = kDsn},
    {.key = "database.sslcert", .bin = kHonoured, .note = kDsn},
    {.key = "database.sslkey",
     .bin = kHonoured,
     .note = "part of source.dsn; an encrypted PKCS-8 key in DER form has to become PEM first"},
    {.key = "database.sslpassword", .bin = kHonoured, .note = kDsn},
    {.key = "database.sslrootcert", .bin = kHonoured, .note = kDsn},
    {.key = "database.tcpKeepAlive", .bin = kHonoured, .note = kDsn},
    // With a function, so that a reference in it is resolved before the connection string is made.
    custom_key("database.ssl", kMapped, "sslmode=verify-full, where none is named",
               [](ImportDraft& /*draft*/, const std::string& /*value*/) { return KeyVerdict{}; }),
    custom_key("database.sslfactory", kMapped,
               "NonValidatingFactory makes that sslmode=require; another one needs a verify mode",
               take_ssl_factory),
    custom_key("database.socketFactory", kRejected,
               "is Java code that may encrypt the connection; remove it and name a proxy as the "
               "host, or set database.sslmode to require or more",
               take_socket_factory),
    {.key = "database.channelBinding", .bin = kHonoured, .note = kDsn},
    {.key = "database.gssEncMode", .bin = kHonoured, .note = kDsn},
    {.key = "database.requireAuth", .bin = kHonoured, .note = "part of source.dsn; needs libpq 16"},
    {.key = "database.options", .bin = kHonoured, .note = kDsn},
    {.key = "database.currentSchema", .bin = kHonoured, .note = "search_path in source.dsn"},
    custom_key("database.initial.statements", kIgnored, "no record depends on a session's settings",
               take_initial_statements),
    ignored_key("database.query.timeout.ms", "catalog queries have their own timeouts"),
    ignored_key("database.shutdown.drain.timeout.ms",
                "the relay follows the server's shutdown by its own rules"),
    rejected_key("database.connection.factory.class", "is Java code"),
    ignored_key("connection.validation.timeout.ms", "use source.connect_timeout_ms"),
};

constexpr KeyRule kSlotKeys[] = {
    {.key = "plugin.name",
     .bin = kHonoured,
     .note = "source.plugin; decoderbufs, also as Debezium's default, and wal2json become pgoutput",
     .standard = "decoderbufs",
     .take = take_plugin,
     .words =
         "pgoutput decoderbufs wal2json wal2json_streaming wal2json_rds wal2json_rds_streaming"},
    {.key = "slot.name",
     .bin = kHonoured,
     .form = KeyForm::text,
     .to = "source.slot",
     .standard = "debezium"},
    custom_key("slot.drop.on.stop", kRejected,
               "a relay without its slot loses what is written while it is stopped", refuse_true),
    custom_key("slot.failover", kHonoured,
               "source.failover_slot; a new slot is refused before PostgreSQL 17, where Debezium "
               "silently makes an ordinary one",
               take_failover),
    ignored_key("slot.max.retries",
                "the relay waits for a slot in use as a standby, without limit"),
    number_key("slot.retry.delay.ms", kMapped, "source.slot_poll_interval_ms"),
    custom_key("slot.stream.params", kMapped,
               "origin=none becomes outbox.skip_replicated, which needs PostgreSQL 16; other "
               "parameters are not passed on, with a warning",
               take_stream_parameters),
    {.key = "publication.name",
     .bin = kHonoured,
     .form = KeyForm::text,
     .to = "source.publication",
     .standard = "dbz_publication"},
    {.key = "publication.autocreate.mode",
     .bin = kMapped,
     .note = "source.create_publication; a missing one is made for inserts into the outbox tables "
             "only, never for all tables",
     .standard = "all_tables",
     .take = take_autocreate,
     .words = "all_tables disabled filtered no_tables"},
    ignored_key("publish.via.partition.root",
                "a partition's rows are events of its outbox table either way"),
    ignored_key("replica.identity.autoset.values", "inserts need none"),
    number_key("status.update.interval.ms", kHonoured, "source.status_interval_ms"),
    ignored_key("xmin.fetch.interval.ms", "no record carries it"),
    custom_key("lsn.flush.mode", kHonoured, "positions are always confirmed; manual is refused",
               take_flush_mode),
    custom_key("flush.lsn.source", kHonoured, "positions are always confirmed; false is refused",
               take_flush_source),
    ignored_key("lsn.flush.timeout.*", "confirming does not wait"),
    ignored_key(
        "offset.mismatch.strategy",
        "the slot holds the position, and the checkpoint in Kafka verifies it (delivery.witness)"),
    {.key = "snapshot.mode",
     .bin = kHonoured,
     .note = "source.snapshot; always and when_needed become initial, custom modes are refused",
     .standard = "initial",
     .take = take_snapshot},
    ignored_key("snapshot.select.statement.overrides*",
                "a snapshot has all rows, in primary key order; a statement that does more than "
                "ORDER BY is refused unless the slot exists"),
    custom_key("snapshot.query.mode", kIgnored, "a snapshot has all rows and columns",
               take_snapshot_query),
    custom_key("snapshot.include.collection.list", kIgnored, "a snapshot has all outbox tables",
               warn_of_key),
    ignored_key("snapshot.*", "a snapshot paces itself and takes no locks"),
    ignored_key("legacy.snapshot.max.threads", "a snapshot paces itself"),
    ignored_key("streaming.delay.ms", "streaming begins when it can"),
    custom_key("read.only", kMapped, "source.create_publication: false", take_read_only),
    ignored_key("retriable.restart.connector.wait.ms",
                "use source.reconnect_first_ms and reconnect_max_ms"),
    number_key("errors.retry.delay.max.ms", kMapped, "source.reconnect_max_ms"),
    ignored_key("errors.retry.timeout", "a lost connection is always retried"),
    ignored_key("errors.max.retries", "a lost connection is always retried"),
};

}  // namespace

std::span<const KeyRule> connection_keys() { return kConnectionKeys; }
std::span<const KeyRule> slot_keys() { return kSlotKeys; }

}  // namespace outrider
