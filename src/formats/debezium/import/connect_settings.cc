#include "formats/debezium/import/connect_settings.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "formats/debezium/import/import_database.h"
#include "formats/debezium/import/import_draft.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

struct FormerName {
  std::string_view former;
  std::string_view present;
};

constexpr FormerName kFormerLists[] = {
    {"table.whitelist", "table.include.list"},   {"table.blacklist", "table.exclude.list"},
    {"schema.whitelist", "schema.include.list"}, {"schema.blacklist", "schema.exclude.list"},
    {"column.whitelist", "column.include.list"}, {"column.blacklist", "column.exclude.list"},
};

// Maps the EventRouter option suffixes of Debezium 1.x to their current names. They are renamed
// only for a 1.x connector: later versions accept the old options but produce different records.
constexpr FormerName kFormerRouterKeys[] = {
    {".table.field.event.payload.id", ".table.field.event.key"},
    {".debezium.op.invalid.behavior", ".table.op.invalid.behavior"},
};

// Plugin classes that a Connect worker also accepts without the package or the
// "Converter"/"Connector" suffix.
constexpr std::string_view kPluginClasses[] = {
    "io.debezium.connector.postgresql.PostgresConnector",
    "io.debezium.transforms.outbox.EventRouter",
    "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent",
    "org.apache.kafka.connect.transforms.RegexRouter",
    "org.apache.kafka.connect.transforms.InsertHeader",
    "org.apache.kafka.connect.storage.StringConverter",
    "org.apache.kafka.connect.json.JsonConverter",
    "org.apache.kafka.connect.converters.ByteArrayConverter",
    "org.apache.kafka.connect.storage.SimpleHeaderConverter",
    "io.debezium.converters.BinaryDataConverter",
    "io.confluent.connect.avro.AvroConverter",
};

std::string full_class_name(const std::string& name) {
  if (name == "io.debezium.converters.ByteBufferConverter" || name == "ByteBufferConverter") {
    return "io.debezium.converters.BinaryDataConverter";
  }
  for (const std::string_view full : kPluginClasses) {
    const std::string_view last = full.substr(full.rfind('.') + 1);
    if (last == name || last == name + "Converter" || last == name + "Connector") {
      return std::string(full);
    }
  }
  return name;
}

bool names_class(std::string_view key) {
  return key == "connector.class" || key.ends_with(".converter") ||
         key.ends_with(".delegate.converter.type") ||
         (key.starts_with("transforms.") && key.ends_with(".type") &&
          !key.ends_with(".table.field.event.type"));
}

/// Maps a config provider's alias, such as "strimzienv", to "env", "dir" or "file"; empty if it is
/// unsupported. If config.providers.ALIAS.class is set, the class name is used, not the alias.
std::string_view usual_provider(const std::string& alias, const ConnectorFile& file) {
  const std::string key = "config.providers." + alias + ".class";
  const ConnectorSetting* named = find_setting(file.settings, key);
  if (named == nullptr) named = find_setting(file.worker, key);
  const std::string_view given = trimmed(named == nullptr ? alias : named->value);
  std::string word = to_lower(given.substr(given.rfind('.') + 1));
  for (const char* filler : {"strimzi", "config", "provider", "-", "_"}) {
    word = replace_all(word, filler, "");
  }
  if (word == "env" || word == "envvar" || word == "environment") return "env";
  if (word == "dir" || word == "directory") return "dir";
  return word == "file" ? "file" : "";
}

std::string with_usual_providers(std::string_view value, const ConnectorFile& file) {
  constexpr std::size_t kAliasBytesMax = 100;
  std::string out;
  for (std::size_t at = value.find("${"); at != std::string_view::npos; at = value.find("${")) {
    out += value.substr(0, at + 2);
    value.remove_prefix(at + 2);
    const std::size_t end = value.substr(0, kAliasBytesMax).find_first_of(":}");
    if (end == std::string_view::npos || value[end] != ':') continue;
    const std::string_view usual = usual_provider(std::string(value.substr(0, end)), file);
    out += usual;
    value.remove_prefix(usual.empty() ? 0 : end);
  }
  return out + std::string(value);
}

void trim_value(ConnectorSetting& setting) {
  const std::string& key = setting.key;
  const bool has_login = key.starts_with("database.") || key.starts_with("debezium.sink.rabbitmq.");
  const bool blanks_count = (has_login && key.ends_with("password")) ||
                            key.ends_with(".route.topic.regex") ||
                            key.ends_with(".route.topic.replacement");
  if (!blanks_count) {
    setting.value = std::string(trimmed(setting.value));
  } else if (trimmed(setting.value) != setting.value) {
    setting.warn("begins or ends with a blank, which counts here as in Debezium");
  }
}

void rename_setting(ConnectorSetting& setting, std::string key) {
  setting.key = std::move(key);
  setting.rank = -1;
}

void rename_former_key(ConnectorSetting& setting, bool is_version_1) {
  const std::string key = setting.key;
  for (const FormerName& name : kFormerLists) {
    if (key != name.former) continue;
    rename_setting(setting, std::string(name.present));
    if (!is_version_1) {
      setting.warn("counts as " + setting.key + ", though Debezium 2 and later do not read it");
    }
  }
  if (!is_version_1) return;
  for (const FormerName& name : kFormerRouterKeys) {
    if (key.starts_with("transforms.") && key.ends_with(name.former)) {
      rename_setting(setting,
                     key.substr(0, key.size() - name.former.size()) + std::string(name.present));
    }
  }
  if (key == "sanitize.field.names") {
    rename_setting(setting, "field.name.adjustment.mode");
    setting.value = is_true(setting.value) ? "avro" : "none";
  }
}

// Splits parameters off database.dbname. Debezium puts that value into the driver's URL, so
// "shop?sslmode=require" works there.
void split_url_parameters(ConnectorSettings& settings) {
  const auto name = std::ranges::find_if(
      settings, [](const auto& each) { return each.is_read && each.key == "database.dbname"; });
  const std::size_t mark = name == settings.end() ? std::string::npos : name->value.find('?');
  if (mark == std::string::npos || name->value.find('=', mark) == std::string::npos) return;
  const std::string written = name->written;
  const std::vector<std::string> parameters = list_items(name->value.substr(mark + 1), '&');
  name->value.erase(mark);
  for (const std::string& parameter : parameters) {
    const std::string key = parameter.substr(0, parameter.find('='));
    const std::string value = parameter.substr(std::min(key.size() + 1, parameter.size()));
    settings.push_back({"database." + key, value, written + "?" + key, 1});
  }
}

/// True if a database.* connection setting is empty. It then counts as unset, so that it does not
/// override the same setting under another name. database.ssl is exempt: empty means true there.
bool is_empty_connection_key(const ConnectorSetting& setting) {
  return setting.value.empty() && setting.key.starts_with("database.") &&
         setting.key != "database.ssl" && is_connection_key(setting.key);
}

void warn_of_overridden_tls(ConnectorSettings& settings) {
  for (ConnectorSetting& setting : settings) {
    if (setting.is_read || setting.value.empty() || !setting.key.starts_with("database.ssl")) {
      continue;
    }
    const ConnectorSetting* taken = find_setting(settings, setting.key);
    if (taken != nullptr && taken->value != setting.value) setting.matters = true;
  }
}

/// Whether the value has a placeholder like "${DB_HOST}", which envsubst expands but Connect keeps.
bool has_placeholder(const ConnectorSetting& setting) {
  const std::size_t at = setting.value.find("${");
  if (at == std::string::npos || setting.key.ends_with(".replacement")) return false;
  const std::string name = setting.value.substr(at + 2, setting.value.find('}', at) - at - 2);
  return !name.empty() && name == variable_of(name);
}

void add_from_worker(ConnectorFile& file, const ConnectorSetting& of_worker, std::string key) {
  ConnectorSetting& added = file.settings.emplace_back(of_worker);
  added.written = "KafkaConnect's " + of_worker.written;
  rename_setting(added, std::move(key));
}

}  // namespace

void apply_worker_rules(ConnectorFile& file) {
  for (const std::string key : {"key.converter", "value.converter", "header.converter"}) {
    if (find_setting(file.settings, key) != nullptr) continue;
    for (ConnectorSetting& setting : file.settings) {
      if (!setting.key.starts_with(key + ".")) continue;
      setting.leave_out("Kafka Connect reads it only beside " + key + "; add that to make it count",
                        true);
    }
    for (const ConnectorSetting& setting : file.worker) {
      if (setting.key.starts_with(key)) add_from_worker(file, setting, setting.key);
    }
  }
  constexpr std::string_view kProducer = "producer.";
  for (const ConnectorSetting& setting : file.worker) {
    if (setting.key == "bootstrap.servers") add_from_worker(file, setting, setting.key);
    if (setting.key.starts_with(kProducer)) {
      add_from_worker(file, setting, "producer.override." + setting.key.substr(kProducer.size()));
    }
    if (setting.key == "exactly.once.source.support" && is_word(setting.value, "enabled")) {
      add_from_worker(file, {{}, "required", setting.written}, "exactly.once.support");
      file.settings.back().rank = 1;
    }
  }
  for (ConnectorSetting& setting : file.settings) {
    if (setting.is_read && has_placeholder(setting)) {
      setting.warn("has a ${NAME}, which Kafka Connect takes as text; write ${env:NAME}");
    }
  }
}

void use_current_names(ConnectorFile& file) {
  constexpr std::string_view kDriver = "driver.";
  ConnectorSettings& settings = file.settings;
  const bool is_version_1 = find_setting(settings, "topic.prefix") == nullptr &&
                            find_setting(settings, "database.server.name") != nullptr;
  split_url_parameters(settings);
  for (ConnectorSetting& setting : settings) {
    if (!setting.is_read) continue;
    if (setting.key.starts_with(kDriver)) {
      std::string key = "database." + setting.key.substr(kDriver.size());
      if (is_connection_key(key)) rename_setting(setting, std::move(key));
    }
    if (setting.key == "producer.override.bootstrap.servers") {
      setting.key = "bootstrap.servers";
      setting.rank = 1;
    }
    trim_value(setting);
    if (is_empty_connection_key(setting)) setting.rank = -2;
    rename_former_key(setting, is_version_1);
    setting.value = with_usual_providers(setting.value, file);
    if (names_class(setting.key)) setting.value = full_class_name(setting.value);
    if (setting.key == "bootstrap.servers") {
      // Strip listener prefixes such as "PLAINTEXT://", which Kafka's Java client ignores.
      setting.value = join(list_items(setting.value), ",", [](const std::string& server) {
        const std::size_t scheme = server.find("://");
        return scheme == std::string::npos || has_reference(server) ? server
                                                                    : server.substr(scheme + 3);
      });
    }
  }
  keep_highest_ranks(settings);
  warn_of_overridden_tls(settings);
  if (is_version_1) {
    file.notices.emplace_back(
        "the file is of Debezium 1.x, and the records are those of 3.8: to keep its "
        "__debezium.context headers out, add extended.headers.enabled=false");
  }
}

}  // namespace outrider
