// The part of Java's regular expressions that PCRE2 and PostgreSQL read alike.
//
// Table patterns are matched in the relay and in the database, and the two must never disagree.
// Pure. Errors: `configuration`, with the construct that has no common meaning.
#pragma once

#include <string>
#include <string_view>

#include "outrider/base/result.h"

namespace outrider {

/// An expression that matches exactly this text.
std::string regex_literal(std::string_view text);

/// The same expression in common syntax, matching ASCII letters in either case as Debezium's lists
/// do.
Result<std::string> portable_regex(std::string_view java);

}  // namespace outrider
