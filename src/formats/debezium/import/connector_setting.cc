#include "formats/debezium/import/connector_setting.h"

#include <algorithm>
#include <map>
#include <utility>

namespace outrider {

void ConnectorSetting::warn(std::string what) {
  note = note.empty() ? std::move(what) : note + "; " + what;
  matters = true;
}

void ConnectorSetting::leave_out(std::string why, bool is_missed) {
  is_read = false;
  note = std::move(why);
  matters = is_missed;
}

const ConnectorSetting* find_setting(const ConnectorSettings& settings, std::string_view key) {
  const auto found = std::find_if(settings.rbegin(), settings.rend(), [key](const auto& each) {
    return each.is_read && each.key == key;
  });
  return found == settings.rend() ? nullptr : &*found;
}

Result<> add_setting(ConnectorSettings& settings, ConnectorSetting setting) {
  const auto found = std::ranges::find(settings, setting.key, &ConnectorSetting::key);
  if (found != settings.end()) {
    *found = std::move(setting);
    return {};
  }
  if (settings.size() == kConnectorSettingsMax) {
    return fail(
        not_a_connector("it has more than " + std::to_string(kConnectorSettingsMax) + " keys"));
  }
  settings.push_back(std::move(setting));
  return {};
}

void keep_highest_ranks(ConnectorSettings& settings) {
  std::map<std::string_view, const ConnectorSetting*> highest;
  for (const ConnectorSetting& setting : settings) {
    if (!setting.is_read) continue;
    const ConnectorSetting*& best = highest[setting.key];
    if (best == nullptr || best->rank <= setting.rank) best = &setting;
  }
  for (ConnectorSetting& setting : settings) {
    if (setting.is_read && highest[setting.key] != &setting) {
      setting.leave_out(highest[setting.key]->written + " takes its place", false);
    }
  }
}

Error not_a_connector(const std::string& why) {
  return {ErrorKind::configuration,
          "this is not a connector configuration: " + why,
          "give Kafka Connect's JSON or properties, a KafkaConnector resource, or Debezium "
          "Server's properties, YAML or DEBEZIUM_ variables",
          {}};
}

}  // namespace outrider
