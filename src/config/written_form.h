// Normalises the alternative ways in which users write a name or a value.
//
// Lists and comma-separated strings are interchangeable, and ${...} references are expanded except
// in secrets (expansion.h). Anything else is left unchanged, for values.h to validate.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "config/values.h"

namespace outrider {

/// Maps "bootstrap_servers", "bootstrapServers" and "BOOTSTRAP-SERVERS" to the same string.
std::string folded_name(std::string_view name);

/// Returns the index of the first character `wanted` outside quotes, or npos. A quote character
/// before the index `quotes_from` does not start a quoted string.
std::size_t find_unquoted(std::string_view text, char wanted, std::size_t quotes_from = 0);

std::optional<ValueFault> to_usual_form(const Option& option, const Field& field, Node& node);

}  // namespace outrider
