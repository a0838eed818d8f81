// JsonExpansion: what `table.expand.json.payload` makes of a payload, and what a decoded logical
// message is: a schema inferred from a JSON text, and the values in it.
//
// The rules are Debezium's, defects included. The objects of an array share one struct, which has
// the members of them all. Pure.
// Errors: `poison`: no struct fits the values, and Debezium sends the text as it was.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "formats/debezium/connect_data.h"
#include "formats/debezium/name_adjustment.h"

namespace outrider {

struct JsonRules {
  using Names = NameAdjustment;

  Names names = Names::none;        ///< field.name.adjustment.mode
  bool nulls_as_bytes = false;      ///< table.json.payload.null.behavior=optional_bytes
  bool keeps_empty_arrays = false;  ///< table.json.payload.empty.array.behavior=optional_string
};

struct ExpandedJson {
  ConnectSchemaPtr schema;
  ConnectValue value;  ///< A struct.
};

/// `name` is the root struct's; nothing for a logical message.
Result<ExpandedJson> expand_json(std::string_view text, const std::optional<std::string>& name,
                                 const JsonRules& rules);

}  // namespace outrider
