// Numbers, bytes and maps as Java's library has them: BigDecimal, BigInteger, HashMap.
//
// Pure functions. Errors: nothing for a text that Java would not parse. Limits: none of their own;
// a numeric of PostgreSQL has at most 131,072 digits before the point and 16,383 behind it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/parse_number.h"
#include "formats/debezium/connect_data.h"
#include "formats/debezium/postgres_text.h"

namespace outrider {

/// The whole text, or nothing; "+7" is a number.
template <typename Integer>
std::optional<Integer> read_integer(std::string_view text) {
  if (text.starts_with('+') && text.size() > 1 && text[1] != '-') {
    text.remove_prefix(1);
  }
  return parse_number<Integer>(text);
}

/// "-12.30": unscaled -1230, scale 2. No exponents, which PostgreSQL never prints.
std::optional<ConnectDecimal> read_decimal(std::string_view text);

/// Drop zeros behind the point.
void strip_zeros(ConnectDecimal& number);

/// False if digits other than zero would be lost.
bool set_scale(ConnectDecimal& number, std::int32_t scale);

void round_half_up(ConnectDecimal& number, std::int32_t scale);

/// BigDecimal.toPlainString().
std::string plain_text(const ConnectDecimal& number);

/// BigInteger.toByteArray(): big endian, as short as the sign allows.
std::string two_complement(std::string_view digits);

/// String.hashCode(), which counts in UTF-16 units.
std::uint32_t java_hash(std::string_view text);

/// In which order a HashMap or HashSet is walked that was filled with keys of these hashes.
std::vector<std::size_t> hash_order(const std::vector<std::uint32_t>& hashes);
std::vector<std::size_t> hash_map_order(const HstorePairs& pairs);

}  // namespace outrider
