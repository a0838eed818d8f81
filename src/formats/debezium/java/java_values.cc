#include "formats/debezium/java/java_values.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

bool is_zero(std::string_view digits) { return digits.find_first_not_of("-0") == digits.npos; }

/// Without leading zeros, and no minus before a zero.
std::string normalised(bool negative, std::string digits) {
  digits.erase(0, std::min(digits.find_first_not_of('0'), digits.size() - 1));
  return negative && digits != "0" ? "-" + digits : digits;
}

}  // namespace

std::uint32_t java_hash(std::string_view text) {
  std::uint32_t hash = 0;
  for (std::size_t i = 0; i < text.size();) {
    const auto lead = static_cast<unsigned char>(text[i]);
    const std::size_t size = lead < 0x80 ? 1 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
    std::uint32_t code = size == 1 ? lead : lead & (0xFFU >> (size + 1));
    for (std::size_t more = 1; more < size && i + more < text.size(); ++more) {
      code = code << 6U | (static_cast<unsigned char>(text[i + more]) & 0x3FU);
    }
    if (code >= 0x10000) {
      hash = hash * 31 + (0xD800U + ((code - 0x10000) >> 10U));
      code = 0xDC00U + ((code - 0x10000) & 0x3FFU);
    }
    hash = hash * 31 + code;
    i += size;
  }
  return hash;
}

std::optional<ConnectDecimal> read_decimal(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) {
    text.remove_prefix(1);
  }
  const std::size_t point = std::min(text.find('.'), text.size());
  std::string digits(text.substr(0, point));
  const std::string_view fraction = text.substr(std::min(point + 1, text.size()));
  digits += fraction;
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string::npos) {
    return std::nullopt;
  }
  return ConnectDecimal{normalised(negative, std::move(digits)),
                        static_cast<std::int32_t>(fraction.size())};
}

void strip_zeros(ConnectDecimal& number) {
  if (is_zero(number.unscaled)) {
    number = {};
    return;
  }
  while (number.scale > 0 && number.unscaled.ends_with('0')) {
    number.unscaled.pop_back();
    --number.scale;
  }
}

bool set_scale(ConnectDecimal& number, std::int32_t scale) {
  if (is_zero(number.unscaled)) {
    number.scale = scale;
    return true;
  }
  for (; number.scale > scale; --number.scale) {
    if (!number.unscaled.ends_with('0')) return false;
    number.unscaled.pop_back();
  }
  number.unscaled.append(static_cast<std::size_t>(scale - number.scale), '0');
  number.scale = scale;
  return true;
}

void round_half_up(ConnectDecimal& number, std::int32_t scale) {
  if (number.scale <= scale) {
    (void)set_scale(number, scale);
    return;
  }
  const bool negative = number.unscaled.starts_with('-');
  std::string digits = number.unscaled.substr(negative ? 1 : 0);
  const auto dropped = static_cast<std::size_t>(number.scale - scale);
  digits.insert(0, dropped + 1 > digits.size() ? dropped + 1 - digits.size() : 0, '0');
  bool carry = digits[digits.size() - dropped] >= '5';
  digits.resize(digits.size() - dropped);
  for (std::size_t i = digits.size(); carry && i > 0; --i) {
    carry = digits[i - 1] == '9';
    digits[i - 1] = carry ? '0' : static_cast<char>(digits[i - 1] + 1);
  }
  number = {normalised(negative, (carry ? "1" : "0") + digits), scale};
}

std::string plain_text(const ConnectDecimal& number) {
  const bool negative = number.unscaled.starts_with('-');
  std::string digits = number.unscaled.substr(negative ? 1 : 0);
  if (number.scale < 0) {
    digits.append(digits == "0" ? 0 : static_cast<std::size_t>(-number.scale), '0');
  } else if (number.scale > 0) {
    const auto scale = static_cast<std::size_t>(number.scale);
    digits.insert(0, digits.size() <= scale ? scale + 1 - digits.size() : 0, '0');
    digits.insert(digits.size() - scale, ".");
  }
  return negative ? "-" + digits : digits;
}

std::string two_complement(std::string_view digits) {
  const bool negative = digits.starts_with('-');
  digits.remove_prefix(negative ? 1 : 0);
  std::vector<std::uint32_t> words;  // Little endian, of the magnitude.
  while (!digits.empty()) {
    const std::size_t count = (digits.size() - 1) % 9 + 1;
    std::uint64_t carry = 0;
    std::uint64_t power = 1;
    for (const char digit : digits.substr(0, count)) {
      carry = carry * 10 + static_cast<std::uint64_t>(digit - '0');
      power *= 10;
    }
    digits.remove_prefix(count);
    for (std::uint32_t& word : words) {
      carry += word * power;
      word = static_cast<std::uint32_t>(carry);
      carry >>= 32U;
    }
    if (carry > 0) words.push_back(static_cast<std::uint32_t>(carry));
  }
  words.push_back(0);  // Room for the sign.
  std::uint64_t carry = 1;
  for (std::uint32_t& word : words) {
    if (!negative) break;
    carry += ~word;
    word = static_cast<std::uint32_t>(carry);
    carry >>= 32U;
  }
  std::string bytes;
  for (std::size_t i = words.size() * 4; i > 0; --i) {
    bytes += static_cast<char>(words[(i - 1) / 4] >> (i - 1) % 4 * 8 & 0xFFU);
  }
  const char sign = negative ? '\xFF' : '\0';
  std::size_t idle = 0;
  while (idle + 1 < bytes.size() && bytes[idle] == sign && ((bytes[idle + 1] ^ sign) & 0x80) == 0) {
    ++idle;
  }
  return bytes.substr(idle);
}

// Java's HashMap: chains in a table of a power of two that grows past three quarters, by the hash
// with its upper half folded in. (Chains of eight and more become trees there, which keep the order
// in all but rare cases.)
std::vector<std::size_t> hash_order(const std::vector<std::uint32_t>& hashes) {
  std::size_t size = 16;
  while (hashes.size() > size / 4 * 3) {
    size *= 2;
  }
  std::vector<std::pair<std::size_t, std::size_t>> slots;
  for (std::size_t i = 0; i < hashes.size(); ++i) {
    slots.emplace_back((hashes[i] ^ hashes[i] >> 16U) & (size - 1), i);
  }
  std::sort(slots.begin(), slots.end());
  std::vector<std::size_t> order;
  for (const auto& [slot, index] : slots) {
    order.push_back(index);
  }
  return order;
}

std::vector<std::size_t> hash_map_order(const HstorePairs& pairs) {
  std::vector<std::uint32_t> hashes;
  for (const auto& [key, value] : pairs) {
    hashes.push_back(java_hash(key));
  }
  return hash_order(hashes);
}

}  // namespace outrider
