// The options of Debezium's outbox event router, read from its own keys without their prefix
// (`route.by.field`, not `transforms.outbox.route.by.field`).
//
// Plain data. What Debezium refuses at start is refused here, and so is what it would only find out
// at the first row. Keys that it does not know are ignored, as it does. Errors: `configuration`,
// naming key and value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "formats/debezium/connect/converter.h"
#include "formats/debezium/connect/json_expansion.h"

namespace outrider {

/// A property of Debezium's Java process, by which OpenTelemetry starts there.
inline constexpr const char* kTelemetryKey = "otel.java.global-autoconfigure.enabled";
inline constexpr const char* kEmptyArraysKey = "table.json.payload.empty.array.behavior";

struct ColumnPlacement {
  enum class Where : std::uint8_t { header, envelope, partition };

  std::string column;
  Where where = Where::header;
  std::string alias;
};

struct RouterOptions {
  enum class Updates : std::uint8_t { warn, error, fatal };

  std::string id = "id";
  std::string key = "aggregateid";
  std::string type = "type";  ///< Debezium reads it nowhere; here it names events in the log.
  std::string payload = "payload";
  std::string route = "aggregatetype";
  std::optional<std::string> timestamp;
  std::optional<std::string> schema_version;
  std::optional<std::string> trace;  ///< Only where the Java process would have OpenTelemetry.
  bool trace_is_json = false;
  std::vector<ColumnPlacement> placements;
  bool has_envelope = false;  ///< Whether a column is placed there.
  bool missing_is_error = true;
  Updates updates = Updates::warn;
  bool expand = false;
  JsonRules json;
  bool empty_is_tombstone = false;
  std::string pattern = "(?<routedByValue>.*)";
  std::string replacement = "outbox.event.${routedByValue}";

  static Result<RouterOptions> from(const DebeziumProperties& properties);
};

}  // namespace outrider
