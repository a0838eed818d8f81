// Reads the JSON value at the beginning of a text, as Jackson does for Debezium.
//
// It is the parser of json.h, except that it ignores what follows the value. Thread: any.
#pragma once

#include <optional>
#include <string_view>

#include "base/json.h"

namespace outrider {

/// The handler also gets the outermost value. Views are valid until the call returns.
[[nodiscard]] std::optional<JsonError> read_json_prefix(std::string_view text, int depth_max,
                                                        JsonHandler& handler);

}  // namespace outrider
