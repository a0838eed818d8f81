#include "formats/debezium/import/server_settings.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "formats/debezium/import/import_draft.h"
#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr const char* kRecordParts[] = {"key", "value", "header"};

struct ServerPrefix {
  std::string_view server;
  std::string_view connector;
  int rank;
};

// Maps Debezium Server's key prefixes to Kafka Connect's. The first match wins, and "*" stands for
// each of "key", "value" and "header".
constexpr ServerPrefix kServerPrefixes[] = {
    {"debezium.sink.kafka.producer.bootstrap.servers", "bootstrap.servers", 3},
    {"debezium.sink.kafka.producer.", "producer.override.", 3},
    {"debezium.source.converter.", "*.converter.", 1},
    {"debezium.source.", "", 2},
    {"debezium.transforms", "transforms", 3},
    {"debezium.predicates", "predicates", 3},
    {"debezium.format.key", "key.converter", 4},
    {"debezium.format.value", "value.converter", 4},
    {"debezium.format.header", "header.converter", 4},
    {"debezium.format.", "*.converter.", 3},
};

struct ServerFormat {
  std::string_view word;
  std::string_view converter;
};

// Maps debezium.format.* values to converter classes. An unlisted format is left unchanged, so that
// the error which rejects it can name it.
constexpr ServerFormat kServerFormats[] = {
    {"json", "org.apache.kafka.connect.json.JsonConverter"},
    {"jsonbytearray", "org.apache.kafka.connect.json.JsonConverter"},
    {"simplestring", "org.apache.kafka.connect.storage.StringConverter"},
    {"binary", "io.debezium.converters.BinaryDataConverter"},
    {"avro", "io.confluent.connect.avro.AvroConverter"},
};

/// Converts a name like DEBEZIUM_SOURCE_SLOT_NAME to "debezium.source.slot.name".
std::string dotted_name(const std::string& name) {
  const std::string lower = to_lower(name);
  const bool is_variable = lower.starts_with("debezium_") || lower.starts_with("quarkus_");
  if (is_variable) return spelled_sink_key(replace_all(lower, "_", "."));
  // RabbitMQ's client accepts Spring's spelling of TLS keys too, so normalise "ssl.key-store" to
  // "ssl.key.store".
  const bool is_of_tls = name.starts_with("debezium.sink.rabbitmq.connection.ssl.");
  return is_of_tls ? replace_all(name, "-", ".") : name;
}

std::string profiles_of(const ConnectorSettings& settings, const NamedTexts& environment) {
  const ConnectorSetting* written = find_setting(settings, "quarkus.profile");
  return find_property(environment, "QUARKUS_PROFILE")
      .value_or(written == nullptr ? "prod" : written->value);
}

void apply_profiles(ConnectorSettings& settings, const NamedTexts& environment) {
  const std::vector<std::string> active = list_items(profiles_of(settings, environment));
  for (ConnectorSetting& setting : settings) {
    const std::size_t dot = setting.key.find('.');
    if (!setting.key.starts_with('%') || dot == std::string::npos) continue;
    const std::vector<std::string> own = list_items(setting.key.substr(1, dot - 1));
    if (std::ranges::find_first_of(own, active) == own.end()) {
      setting.leave_out("is for another profile of Quarkus", false);
    } else {
      setting.key.erase(0, dot + 1);
      setting.rank = 1;
    }
  }
}

void apply_variables(ConnectorSettings& settings, const NamedTexts& environment) {
  // Maps environment variable names to the file's keys, since a variable's name cannot express a
  // key's dashes and letter case.
  NamedTexts spellings;
  for (ConnectorSetting& setting : settings) {
    const std::string dotted = dotted_name(setting.key);
    if (dotted == setting.key) spellings[variable_of(dotted)] = dotted;
    setting.key = dotted;
  }
  for (const auto& [name, value] : environment) {
    const std::string key = find_property(spellings, name).value_or(dotted_name(name));
    const auto fits = [&key](const ServerPrefix& each) { return key.starts_with(each.server); };
    if (key == "debezium.sink.type" || find_server_sink(sink_of_key(key)) != nullptr ||
        std::ranges::any_of(kServerPrefixes, fits)) {
      settings.push_back({key, "${" + name + "}", name, 2});
    }
    // Knative tells a source in this variable where to post.
    if (name == "K_SINK") settings.push_back({"debezium.sink.http.url", "${K_SINK}", name, 3});
  }
}

void expand_values(ConnectorSettings& settings, const NamedTexts& environment) {
  NamedTexts keys;
  for (const ConnectorSetting& setting : settings) {
    if (setting.is_read) keys[setting.key] = setting.value;
  }
  ServerExpressions expressions(keys, environment);
  for (ConnectorSetting& setting : settings) {
    if (setting.is_read) expressions.expand(setting);
  }
}

void add_without_prefix(ConnectorSetting setting, ConnectorSettings& out) {
  const std::string key = setting.key;
  const auto* prefix = std::ranges::find_if(
      kServerPrefixes, [&key](const ServerPrefix& each) { return key.starts_with(each.server); });
  if (prefix == std::end(kServerPrefixes)) {
    setting.rank = 0;
    if (setting.is_read && !key.starts_with("debezium.") && !key.starts_with("quarkus.")) {
      setting.warn("Debezium Server reads it only with the prefix debezium.source.");
    }
    out.push_back(std::move(setting));
    return;
  }
  const std::string rest = key.substr(prefix->server.size());
  setting.rank = prefix->rank;
  if (prefix->connector.starts_with('*')) {
    for (const char* part : kRecordParts) {
      setting.key = part + std::string(prefix->connector.substr(1)) + rest;
      out.push_back(setting);
    }
    return;
  }
  setting.key = std::string(prefix->connector) + rest;
  for (const std::string part : kRecordParts) {
    if (prefix->connector.empty() && rest == part + ".converter") {
      setting.leave_out("Debezium Server does not read it: debezium.format." + part + " decides",
                        true);
    }
  }
  out.push_back(std::move(setting));
}

/// Replaces a format name such as "json" in the setting `key` with its Kafka Connect converter
/// class, unless the converter's `class` option names another.
void choose_converter(ConnectorSettings& settings, const std::string& key) {
  if (find_setting(settings, key) == nullptr) settings.push_back({key, "json", ""});
  const auto find = [&settings](const std::string& name) {
    return std::ranges::find_if(
        settings, [&name](const auto& each) { return each.is_read && each.key == name; });
  };
  std::string& value = find(key)->value;
  const std::string word = to_lower(trimmed(value));
  const auto* format = std::ranges::find(kServerFormats, word, &ServerFormat::word);
  if (format != std::end(kServerFormats)) value = format->converter;
  if (word == "avro" && find_setting(settings, key + ".apicurio.registry.url") != nullptr) {
    value = "io.apicurio.registry.utils.converter.AvroConverter";
  }
  const auto named = find(key + ".class");
  if (named == settings.end()) return;
  find(key)->leave_out("the format's class decides", false);
  named->key = key;
}

// Drops the settings for a record's partition and timestamp, which Debezium Server's sinks ignore.
void follow_server_sink(ConnectorSetting& setting) {
  if (!setting.is_read || !setting.key.starts_with("transforms.")) return;
  if (setting.key.ends_with(".table.field.event.timestamp")) {
    setting.leave_out("Debezium Server does not pass the timestamp on", true);
  }
  if (!setting.key.ends_with(".table.fields.additional.placement")) return;
  std::vector<std::string> items = list_items(setting.value);
  const std::size_t dropped = std::erase_if(items, [](const std::string& item) {
    const std::vector<std::string_view> parts = split_at(item, ':');
    return parts.size() > 1 && is_word(parts[1], "partition");
  });
  if (dropped == 0) return;
  setting.value = join(items, ",");
  setting.is_read = !items.empty();
  setting.warn("its partition is left out, as by Debezium Server: the key decides");
}

}  // namespace

bool is_of_debezium_server(const ConnectorSettings& written) {
  return std::ranges::any_of(written, [](const ConnectorSetting& each) {
    return dotted_name(each.key).ends_with("debezium.source.connector.class");
  });
}

bool names_connector_class(const ConnectorSettings& written) {
  return find_setting(written, "connector.class") != nullptr || is_of_debezium_server(written);
}

ConnectorSettings from_debezium_server(ConnectorSettings written, const NamedTexts& environment) {
  apply_profiles(written, environment);
  apply_variables(written, environment);
  keep_highest_ranks(written);
  expand_values(written, environment);
  ConnectorSettings settings;
  for (ConnectorSetting& setting : written) add_without_prefix(std::move(setting), settings);
  keep_highest_ranks(settings);
  for (const std::string part : kRecordParts) choose_converter(settings, part + ".converter");
  for (ConnectorSetting& setting : settings) {
    follow_server_sink(setting);
    setting.rank = 0;
  }
  return settings;
}

}  // namespace outrider
