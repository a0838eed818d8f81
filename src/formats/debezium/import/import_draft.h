// ImportDraft: what the rules of one import read and write.
//
// Owns the YAML under way and the router's properties; knows every key of the file, since some
// rules need several. Values come with their references ("${file:/run/x:password}"), which secret()
// brings into our form.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/native_yaml.h"

namespace outrider {

/// Which bin a value puts its key in, and why, where the rule's own word does not hold for it.
struct KeyVerdict {
  KeyBin bin = KeyBin::honoured;
  std::string note;      ///< Empty: the rule's.
  bool matters = false;  ///< ImportedKey::matters.
};

using KeyValues = std::map<std::string, std::string>;

struct ImportDraft {
  NativeYaml yaml;
  KeyValues values;      ///< Every key of the file.
  KeyValues properties;  ///< For debezium.properties.
  std::vector<std::string> notices;
  std::string sink = "kafka";  ///< Or a ServerSink's type.
  std::string router;  ///< Alias of the Outbox Event Router in `transforms`.
  std::set<std::string> idle_transforms;  ///< Those that see no event.
  decltype(ImportRequest::range_of) range_of;

  std::string value_of(const std::string& key, std::string_view standard = {}) const;

  /// Sets the option `path`, to the nearest value that it takes. `bin`: the verdict if all is well.
  KeyVerdict set_number(std::string_view path, std::string_view value, std::string_view key,
                        KeyBin bin);
};

/// The value of `key` for an option that resolves references itself. Kafka's ${dir:…} becomes a
/// ${file:…}; text that the file holds itself is shown as a variable named after the key.
/// Errors: `configuration` for a provider that only a Kubernetes cluster has.
Result<NativeYaml::Secret> import_secret(std::string_view key, const std::string& value);

/// Replaces the references to providers that only a Connect worker can call, such as Strimzi's
/// ${secrets:…}, by environment variables. Returns their names, in the order of the references.
std::vector<std::string> replace_foreign_references(std::string_view key, std::string& value);

/// Whether the value has a reference to a configuration provider.
bool has_reference(std::string_view value);

/// "DATABASE_PASSWORD" for "database.password".
std::string variable_of(std::string_view key);

/// The items of a list, without blanks round them and without empty ones.
std::vector<std::string> list_items(std::string_view list, char separator = ',');

bool is_true(std::string_view value);

}  // namespace outrider
