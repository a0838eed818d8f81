// Percent-encoding (RFC 3986), for URLs, connection strings and header values.
//
// docs/internals/dependencies.md says why it does not use libcurl. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// Appends `text`, with %XX for each byte that is not a letter, a digit or one of `kept`.
void append_percent_encoded(std::string& out, std::string_view text, std::string_view kept);

/// Encodes all but the unreserved characters.
std::string percent_encoded(std::string_view text);

/// Returns nullopt if a "%" is not followed by two hexadecimal digits.
std::optional<std::string> percent_decoded(std::string_view text);

}  // namespace outrider
