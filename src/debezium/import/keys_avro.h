// The keys of Confluent's AvroConverter in a connector's file.
//
// Those about the schema go to debezium.properties. Those about the registry hold secrets and go to
// the section schema_registry, which the key's and the value's converter share. Pure.
#pragma once

#include <span>
#include <string>

#include "debezium/import/connector_keys.h"

namespace outrider {

/// Returns the rules, whose keys omit the converter's prefix.
std::span<const KeyRule> avro_keys();

/// Null unless `key` is a setting of a converter that the file names as AvroConverter.
const KeyRule* find_avro_rule(const ImportDraft& draft, const std::string& key);

/// Imports a key for which find_avro_rule() returns a rule.
KeyVerdict take_avro_key(ImportDraft& draft, const std::string& key, const std::string& value);

}  // namespace outrider
