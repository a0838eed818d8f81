#include "base/percent_encoding.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {

void append_percent_encoded(std::string& out, std::string_view text, std::string_view kept) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  // A table spares the branches that the digits and letters of a UUID would mispredict.
  static const auto kIsAlnum = [] {
    std::array<bool, 256> table{};
    for (std::size_t i = 0; i < table.size(); ++i) table.at(i) = is_alnum(static_cast<char>(i));
    return table;
  }();
  const auto is_kept = [kept](char c) {
    return kIsAlnum.at(static_cast<unsigned char>(c)) || kept.find(c) != kept.npos;
  };
  for (auto begin = text.begin();; ++begin) {
    const auto end = std::find_if_not(begin, text.end(), is_kept);
    out.append(begin, end);
    if (end == text.end()) return;
    const auto byte = static_cast<unsigned char>(*end);
    out.append({'%', kDigits[byte >> 4U], kDigits[byte & 15U]});
    begin = end;
  }
}

std::string percent_encoded(std::string_view text) {
  std::string encoded;
  append_percent_encoded(encoded, text, "-._~");
  return encoded;
}

std::optional<std::string> percent_decoded(std::string_view text) {
  std::string decoded;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '%') {
      decoded += text[at];
      continue;
    }
    const std::string_view digits = text.substr(at + 1, 2);
    const std::optional<std::uint32_t> byte = parse_hex(digits);
    if (digits.size() < 2 || !byte) return std::nullopt;
    decoded += static_cast<char>(*byte);
    at += digits.size();
  }
  return decoded;
}

}  // namespace outrider
