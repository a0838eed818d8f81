// Computes a regular expression's derivative: a regex for what may follow a given prefix.
//
// The import needs this because the outbox router's topic predicate matches "prefix.schema.table",
// while outbox.tables matches "schema.table". Pure. Unsupported syntax gives nullopt, not an error.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace outrider {

/// Returns expressions that together match exactly the texts T for which `regex` matches `start`
/// followed by T. Returns nothing if matching `start` involves a {n,m} quantifier, a look-around or
/// a flag.
std::optional<std::vector<std::string>> regex_rest(std::string_view regex, std::string_view start);

}  // namespace outrider
