#include "formats/debezium/import/connector_file.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "base/java_properties.h"
#include "base/text.h"
#include "formats/debezium/import/connect_settings.h"
#include "formats/debezium/import/connector_document.h"
#include "formats/debezium/import/server_settings.h"
#include "formats/debezium/import/syntax/variable_references.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

bool is_json_text(std::string_view text) {
  text = trimmed(text);
  return (text.starts_with('[') ? trimmed(text.substr(1)) : text).starts_with('{');
}

/// Flat lines of "key: value" are properties too; nesting and quotes are YAML only.
bool is_yaml_text(std::string_view text) {
  const std::vector<std::string_view> lines = split_at(text, '\n');
  const bool assigns_class = std::ranges::any_of(lines, [](std::string_view line) {
    const std::string key = to_lower(trimmed(line.substr(0, line.find('='))));
    return !line.starts_with(' ') && is_alnum_or(key, "._%") && key.ends_with("class");
  });
  return !assigns_class && std::ranges::any_of(lines, [](std::string_view whole) {
    const std::string_view line = trimmed(whole);
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos || !is_alnum_or(line.substr(0, colon), "._-\"'")) {
      return false;
    }
    const std::string_view value = trimmed(line.substr(colon + 1));
    return value.empty() ? line.find('.') == std::string_view::npos
                         : std::string_view("\"'{#").find(value.front()) != std::string_view::npos;
  });
}

std::string_view without_export(std::string_view line) {
  constexpr std::string_view kExport = "export ";
  line = trimmed(line);
  return line.starts_with(kExport) ? trimmed(line.substr(kExport.size())) : line;
}

/// Reads a value of an env file. It has no escapes outside double quotes, and $NAME stays as text,
/// as for `docker run --env-file`.
std::string variable_value(std::string_view text) {
  text = trimmed(text);
  const bool is_quoted = text.starts_with('"') || text.starts_with('\'');
  if (!is_quoted) return std::string(trimmed(text.substr(0, text.find(" #"))));
  std::string value;
  for (std::size_t i = 1; i < text.size() && text[i] != text.front(); ++i) {
    const bool escapes = text.front() == '"' && text[i] == '\\' && i + 1 < text.size() &&
                         std::string_view("\"\\$").find(text[i + 1]) != std::string_view::npos;
    value += text[escapes ? ++i : i];
  }
  return value;
}

Result<ConnectorSettings> read_variable_lines(const std::vector<std::string_view>& lines) {
  const bool is_script = std::ranges::any_of(lines, [](std::string_view line) {
    return line.starts_with("#!") || without_export(line) != trimmed(line);
  });
  ConnectorSettings settings;
  AssignedVariables assigned;
  for (const std::string_view whole : lines) {
    const std::string_view line = without_export(whole);
    const std::size_t equals = line.find('=');
    if (line.starts_with('#') || equals == std::string_view::npos) continue;
    const std::string name(trimmed(line.substr(0, equals)));
    const std::string_view written = line.substr(equals + 1);
    const std::string value =
        is_script ? shell_value(trimmed(written), assigned) : variable_value(written);
    assigned[name] = value;
    // In HOST=${HOST:-db} the reference is to the environment, and not to this line.
    const bool has_default = is_script && value.starts_with("${" + name + ":");
    const std::string own = has_default ? value.substr(name.size() + 3) : "";
    const bool is_whole = own.ends_with('}');
    OUTRIDER_TRY(
        add_setting(settings, {name, is_whole ? own.substr(0, own.size() - 1) : value, name}));
  }
  return settings;
}

/// As in a script that registers the connector, or in a snippet of Markdown.
bool has_json_within(std::string_view text) {
  const std::size_t key = text.find("\"connector.class\"");
  return key != std::string_view::npos && text.rfind('{', key) != std::string_view::npos;
}

/// Whether a line opens one of the blocks in which Terraform's files have a connector.
bool is_terraform_text(std::string_view text) {
  return std::ranges::any_of(split_at(text, '\n'), [](std::string_view line) {
    const std::string_view block = line.substr(0, line.find_first_of(" {"));
    return line.find('{') != std::string_view::npos &&
           (block == "resource" || block == "module" || block == "locals" || block == "variable");
  });
}

Error settings_in_code(const std::string& language) {
  Error error = not_a_connector("it is " + language + ", which Outrider cannot evaluate");
  error.hint =
      "save the deployed settings from Kafka Connect's GET /connectors/NAME/config, or copy them "
      "into a file as lines of key=value, without quotes and with their variables filled in";
  return error;
}

/// As in a file of Terraform's variables, or in a program. JSON has a colon there.
bool assigns_class_in_code(std::string_view text) {
  constexpr std::string_view kKey = "\"connector.class\"";
  const std::size_t key = text.find(kKey);
  return key != std::string_view::npos && !trimmed(text.substr(key + kKey.size())).starts_with(':');
}

Error no_connector_in(std::string_view text, const std::string& why) {
  if (has_json_within(text) && assigns_class_in_code(text)) return settings_in_code("source code");
  return not_a_connector(has_json_within(text) ? "there is a comment or a command before its JSON"
                                               : why);
}

Result<ConnectorFile> read_any_form(const std::string& text, const ImportRequest& request) {
  if (is_json_text(text)) return read_connector_document(text);
  if (request.yaml_as_json && is_yaml_text(text)) {
    const Result<std::string> json = request.yaml_as_json(text);
    return json ? read_connector_document(*json)
                : fail(no_connector_in(text, json.error().message));
  }
  OUTRIDER_TRY(ConnectorSettings settings, read_setting_lines(text));
  if (!names_connector_class(settings)) {
    return fail(no_connector_in(text, "it has no \"connector.class\""));
  }
  for (const ConnectorSetting& setting : settings) {
    if (setting.key.ends_with("connector.class") && setting.value.starts_with('"')) {
      return fail(ErrorKind::configuration, "\"" + setting.key + "\" is in quotes",
                  "remove the quotes round the values: in properties they are part of the value");
    }
  }
  return ConnectorFile{std::move(settings)};
}

}  // namespace

Result<ConnectorSettings> read_setting_lines(const std::string& text) {
  const std::vector<std::string_view> lines = split_at(text, '\n');
  if (std::ranges::any_of(lines, [](std::string_view line) {
        return without_export(line).starts_with("DEBEZIUM_SOURCE_CONNECTOR_CLASS");
      })) {
    return read_variable_lines(lines);
  }
  auto entries = parse_java_properties(text);
  if (!entries) return fail(not_a_connector("a \\u in it has no four digits"));
  ConnectorSettings settings;
  for (auto& [key, value] : *entries) {
    OUTRIDER_TRY(add_setting(settings, {key, std::move(value), key}));
  }
  return settings;
}

Result<ConnectorFile> read_connector_file(const std::string& file, const ImportRequest& request) {
  const std::string text = file.find('\n') == file.npos ? replace_all(file, "\r", "\n") : file;
  Result<ConnectorFile> any = read_any_form(text, request);
  if (!any && is_terraform_text(text)) return fail(settings_in_code("a Terraform file"));
  OUTRIDER_TRY(ConnectorFile read, std::move(any));
  read.is_of_server = is_of_debezium_server(read.settings);
  if (read.is_of_server) {
    read.settings = from_debezium_server(std::move(read.settings), request.environment);
  } else {
    apply_worker_rules(read);
  }
  use_current_names(read);
  return read;
}

}  // namespace outrider
