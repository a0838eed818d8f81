#include "base/lsn.h"

#include <cstdio>

#include "base/parse_number.h"

namespace outrider {

std::optional<Lsn> Lsn::parse(std::string_view text) {
  std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) {
    return std::nullopt;
  }
  auto high = parse_hex(text.substr(0, slash));
  auto low = parse_hex(text.substr(slash + 1));
  if (!high || !low) {
    return std::nullopt;
  }
  return Lsn((static_cast<std::uint64_t>(*high) << 32) | *low);
}

std::string Lsn::to_string() const {
  char text[20];
  std::snprintf(text, sizeof text, "%X/%X", static_cast<unsigned>(value_ >> 32),
                static_cast<unsigned>(value_ & 0xFFFFFFFFU));
  return text;
}

}  // namespace outrider
