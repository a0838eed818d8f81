// Translates Java regular expressions into a subset that means the same in PCRE2 and PostgreSQL.
//
// Table patterns are matched in the relay and in the database, and the two must never disagree.
// Pure. Errors: `configuration`, quoting the unsupported construct.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace outrider {

/// Returns a regular expression that matches exactly `text`.
std::string regex_literal(std::string_view text);

/// Translates a Java regular expression into syntax that PCRE2 and PostgreSQL share. The result
/// ignores ASCII case, as Debezium's table lists do.
Result<std::string> portable_regex(std::string_view java);

/// Returns the length of the character, escape, class or group that `regex` begins with.
std::size_t regex_atom_length(std::string_view regex);

/// Splits a regular expression at each "|" outside groups and character classes.
std::vector<std::string_view> regex_alternatives(std::string_view regex);

}  // namespace outrider
