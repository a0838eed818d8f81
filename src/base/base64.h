// Base64 and base64url (RFC 4648). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

enum class Base64 : std::uint8_t { standard, url_safe };

/// Encodes with padding.
std::string base64(std::string_view bytes, Base64 alphabet);

/// Returns the decoded bytes, or nullopt for invalid input. Padding is optional; the standard
/// alphabet allows line breaks.
std::optional<std::string> decode_base64(std::string_view text, Base64 alphabet);
std::optional<std::string> decode_base64url(std::string_view text);

}  // namespace outrider
