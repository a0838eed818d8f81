// Imports the settings of Confluent's AvroConverter from a connector's file.
//
// Schema settings go to debezium.properties. Registry settings hold secrets and go to the
// schema_registry section, which the key converter and the value converter share. Pure.
#pragma once

#include <span>
#include <string>

#include "formats/debezium/import/connector_keys.h"

namespace outrider {

/// Returns the import rules for AvroConverter's keys, named without a prefix like
/// "value.converter.".
std::span<const KeyRule> avro_keys();

/// Returns the import rule for `key`, or null if `key` does not belong to a converter that is
/// configured as AvroConverter.
const KeyRule* find_avro_rule(const ImportDraft& draft, const std::string& key);

/// Imports one AvroConverter setting into `draft`. find_avro_rule() must have accepted `key`.
KeyVerdict take_avro_key(ImportDraft& draft, const std::string& key, const std::string& value);

}  // namespace outrider
