#include "debezium/import/connector_file.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include "outrider/base/java_properties.h"
#include "outrider/base/json.h"
#include "outrider/base/utf8.h"

namespace outrider {
namespace {

constexpr char kForms[] =
    "give the JSON that Kafka Connect gets, {\"connector.class\": …} or {\"name\": …, \"config\": "
    "{…}}, or Debezium Server's application.properties";

constexpr std::size_t kSettingsMax = 1'000;

struct Prefix {
  std::string_view server;
  std::string_view connector;
};

// Debezium Server's names, the longest first.
constexpr Prefix kServerPrefixes[] = {
    {"debezium.sink.kafka.producer.bootstrap.servers", "bootstrap.servers"},
    {"debezium.sink.kafka.producer.", "producer.override."},
    {"debezium.source.", ""},
    {"debezium.transforms", "transforms"},
    {"debezium.predicates", "predicates"},
};

struct Format {
  std::string_view word;
  std::string_view converter;
};

// debezium.format.value and its like; what is not here stays as it is and is refused by its name.
constexpr Format kFormats[] = {
    {"json", "org.apache.kafka.connect.json.JsonConverter"},
    {"simplestring", "org.apache.kafka.connect.storage.StringConverter"},
    {"binary", "io.debezium.converters.BinaryDataConverter"},
};

Error not_a_connector(const std::string& why) {
  return {ErrorKind::configuration, "this is no connector's configuration: " + why, kForms, {}};
}

std::string too_many_settings() {
  return "it has more than " + std::to_string(kSettingsMax) + " keys";
}

/// "line 3, column 7", counted from 1.
std::string place_in(std::string_view text, std::size_t byte) {
  const std::string_view before = text.substr(0, byte);
  const std::string_view line = before.substr(before.rfind('\n') + 1);
  return "line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) +
         ", column " + std::to_string(count_characters(line) + 1);
}

class JsonForm final : private JsonHandler {
 public:
  Result<std::vector<ConnectorSetting>> read(const std::string& text) {
    std::string scratch;
    if (const auto error = read_json_object(text, scratch, *this)) {
      return fail(not_a_connector(error->why + " at " + place_in(text, error->at)));
    }
    if (nested_) {
      return fail(not_a_connector("\"" + *nested_ + "\" is no text, number or boolean"));
    }
    return std::move(settings_);
  }

 private:
  bool enter(std::string_view key, JsonKind kind) override {
    return key == "config" && kind == JsonKind::object && !std::exchange(in_config_, true);
  }

  bool leave(JsonKind /*kind*/, unsigned /*size*/) override {
    in_config_ = false;
    return true;
  }

  bool value(std::string_view key, const JsonValue& value) override {
    if (value.is_nested()) {
      nested_ = key;
    }
    add(std::string(key), std::string(value.text));
    return settings_.size() <= kSettingsMax || refuse(too_many_settings());
  }

  // A member written twice: the last one counts.
  void add(const std::string& key, std::string value) {
    auto found = std::ranges::find(settings_, key, &ConnectorSetting::key);
    if (found == settings_.end()) {
      settings_.push_back({key, std::move(value), key});
    } else {
      found->value = std::move(value);
    }
  }

  bool in_config_ = false;
  std::vector<ConnectorSetting> settings_;
  std::optional<std::string> nested_;
};

ConnectorSetting server_setting(const std::string& written, const std::string& value) {
  constexpr std::string_view kFormat = "debezium.format.";
  for (const Prefix& prefix : kServerPrefixes) {
    if (written.starts_with(prefix.server)) {
      return {std::string(prefix.connector) + written.substr(prefix.server.size()), value, written};
    }
  }
  if (!written.starts_with(kFormat)) {
    return {written, value, written};
  }
  // "value" and "value.schemas.enable", "key…", "header…".
  const std::string part = written.substr(kFormat.size());
  const std::size_t dot = part.find('.');
  const std::string key = part.substr(0, dot) + ".converter" +
                          (dot == std::string::npos ? std::string() : part.substr(dot));
  if (dot != std::string::npos) {
    return {key, value, written};
  }
  for (const Format& format : kFormats) {
    if (value == format.word) {
      return {key, std::string(format.converter), written};
    }
  }
  return {key, value, written};
}

Result<std::vector<ConnectorSetting>> read_properties(const std::string& text) {
  const auto entries = parse_java_properties(text);
  if (!entries) {
    return fail(not_a_connector("a \\u in it has no four digits"));
  }
  std::vector<ConnectorSetting> settings;
  for (const auto& [key, value] : *entries) {
    ConnectorSetting setting = server_setting(key, value);
    std::erase_if(settings,
                  [&setting](const ConnectorSetting& each) { return each.key == setting.key; });
    settings.push_back(std::move(setting));
    if (settings.size() > kSettingsMax) {
      return fail(not_a_connector(too_many_settings()));
    }
  }
  return settings;
}

}  // namespace

Result<std::vector<ConnectorSetting>> read_connector_file(const std::string& file) {
  const std::string text(without_byte_order_mark(file));
  const std::size_t begin = text.find_first_not_of(" \t\r\n");
  const bool is_json = begin != std::string::npos && text[begin] == '{';
  OUTRIDER_TRY(std::vector<ConnectorSetting> settings,
               is_json ? JsonForm().read(text) : read_properties(text));
  const bool is_connector =
      std::any_of(settings.begin(), settings.end(),
                  [](const ConnectorSetting& each) { return each.key == "connector.class"; });
  if (!is_connector) {
    return fail(not_a_connector("it has no \"connector.class\""));
  }
  return settings;
}

}  // namespace outrider
