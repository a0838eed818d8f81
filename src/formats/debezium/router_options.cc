#include "base/text.h"
#include "formats/debezium/property_word.h"
#include "formats/debezium/router_options.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>
#include <utility>

namespace outrider {
namespace {

constexpr const char* kPlacementKey = "table.fields.additional.placement";

/// String.split: what follows the last part that is not empty is no part.
std::vector<std::string_view> split(std::string_view text, char at) {
  if (text.empty()) return {text};
  std::vector<std::string_view> parts = split_at(text, at);
  while (!parts.empty() && parts.back().empty()) parts.pop_back();
  return parts;
}

tl::unexpected<Error> bad_placement(std::string_view item, const std::string& reason) {
  return fail(ErrorKind::configuration,
              std::string("Debezium property ") + kPlacementKey + " has the entry \"" +
                  std::string(item) + "\": " + reason,
              "write each entry as column:header, column:envelope or column:partition, with "
              ":alias behind it for another name");
}

Result<ColumnPlacement> read_placement(std::string_view item) {
  using Where = ColumnPlacement::Where;
  const std::vector<std::string_view> parts = split(item, ':');
  if (parts.size() != 2 && parts.size() != 3) {
    return bad_placement(item, "it has not two or three parts");
  }
  ColumnPlacement placement;
  placement.column = trimmed(parts[0]);
  placement.alias = trimmed(parts.size() == 3 ? parts[2] : parts[0]);
  if (is_word(parts[1], "header")) {
    placement.where = Where::header;
  } else if (is_word(parts[1], "envelope")) {
    placement.where = Where::envelope;
  } else if (is_word(parts[1], "partition")) {
    placement.where = Where::partition;
  } else {
    return bad_placement(item, "there is no such place");
  }
  return placement;
}

/// Two members of one name in the value: unless one of the columns may be missing, every row fails.
Result<> check_aliases(const RouterOptions& options) {
  std::vector<std::string_view> names = {"payload"};
  for (const ColumnPlacement& placement : options.placements) {
    if (placement.where != ColumnPlacement::Where::envelope) continue;
    const bool known = std::find(names.begin(), names.end(), placement.alias) != names.end();
    if (placement.alias.empty() || (known && options.missing_is_error)) {
      return bad_placement(placement.column + ":envelope:" + placement.alias,
                           "the value has a member of that name, or the name is empty");
    }
    names.push_back(placement.alias);
  }
  return {};
}

Result<> read_placements(const DebeziumProperties& properties, RouterOptions& options) {
  const auto found = properties.find(kPlacementKey);
  if (found == properties.end()) return {};
  for (std::string_view item : split(found->second, ',')) {
    OUTRIDER_TRY(ColumnPlacement placement, read_placement(item));
    options.has_envelope |= placement.where == ColumnPlacement::Where::envelope;
    options.placements.push_back(std::move(placement));
  }
  return check_aliases(options);
}

void read_texts(const DebeziumProperties& properties, RouterOptions& options) {
  const std::array<std::pair<const char*, std::string*>, 7> required = {{
      {"table.field.event.id", &options.id},
      {"table.field.event.key", &options.key},
      {"table.field.event.type", &options.type},
      {"table.field.event.payload", &options.payload},
      {"route.by.field", &options.route},
      {"route.topic.regex", &options.pattern},
      {"route.topic.replacement", &options.replacement},
  }};
  for (const auto& [key, target] : required) {
    *target = find_property(properties, key).value_or(*target);
  }
  options.timestamp = find_property(properties, "table.field.event.timestamp");
  options.schema_version = find_property(properties, "table.field.event.schema.version");
}

}  // namespace

Result<RouterOptions> RouterOptions::from(const DebeziumProperties& properties) {
  RouterOptions options;
  read_texts(properties, options);
  OUTRIDER_TRY(read_word(
      properties, "table.op.invalid.behavior",
      Words<Updates, 3>{
          {{"warn", Updates::warn}, {"error", Updates::error}, {"fatal", Updates::fatal}}},
      options.updates));
  OUTRIDER_TRY(read_word(properties, "table.field.additional.missing",
                         Words<bool, 2>{{{"error", true}, {"ignore", false}}},
                         options.missing_is_error));
  OUTRIDER_TRY(read_word(properties, "table.json.payload.null.behavior",
                         Words<bool, 2>{{{"ignore", false}, {"optional_bytes", true}}},
                         options.json.nulls_as_bytes));
  OUTRIDER_TRY(read_word(properties, kEmptyArraysKey,
                         Words<bool, 2>{{{"ignore", false}, {"optional_string", true}}},
                         options.json.keeps_empty_arrays));
  OUTRIDER_TRY(options.expand, read_switch(properties, "table.expand.json.payload", false));
  OUTRIDER_TRY(options.empty_is_tombstone,
               read_switch(properties, "route.tombstone.on.empty.payload", false));
  OUTRIDER_TRY(const bool has_telemetry, read_switch(properties, kTelemetryKey, false));
  if (has_telemetry) {
    options.trace =
        find_property(properties, "tracing.span.context.field").value_or("tracingspancontext");
    OUTRIDER_TRY(read_word(properties, "tracing.span.context.format",
                           Words<bool, 2>{{{"properties", false}, {"json", true}}},
                           options.trace_is_json));
  }
  if (options.expand) {  // Else nobody looks at the word.
    OUTRIDER_TRY(options.json.names, read_name_adjustment(properties, kFieldNamesKey));
  }
  OUTRIDER_TRY(read_placements(properties, options));
  return options;
}

}  // namespace outrider
