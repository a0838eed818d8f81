// Bytes as hexadecimal digits, in lower case, and back.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace outrider {

std::string to_hex(std::string_view bytes);

/// Of text that to_hex() or PostgreSQL has written; an odd last digit is left out.
std::string from_hex(std::string_view digits);

/// So many bytes from the system's generator: a name that nobody else has.
std::string random_hex(std::size_t bytes);

}  // namespace outrider
