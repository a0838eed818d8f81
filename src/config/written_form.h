// Written forms: the other ways in which people write a name or a value, brought to the usual one.
//
// A list may be one text with commas, and a text with commas a list; references in what is no
// secret are resolved (expansion.h). What fits no form is left as it is, for values.h to refuse.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "config/values.h"

namespace outrider {

/// What "bootstrap_servers", "bootstrapServers" and "BOOTSTRAP-SERVERS" have in common.
std::string folded_name(std::string_view name);

/// The first `wanted` outside of quotes, which count from `quotes_from` on.
std::size_t find_unquoted(std::string_view text, char wanted, std::size_t quotes_from = 0);

std::optional<ValueFault> to_usual_form(const Option& option, const Field& field, Node& node);

}  // namespace outrider
