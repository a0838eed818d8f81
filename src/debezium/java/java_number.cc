#include <cstdint>
#include <string_view>

#include "debezium/java/java_number.h"

namespace outrider {
std::string java_decimal_text(const ConnectDecimal& value) {
  std::string_view digits = value.unscaled;
  std::string text;
  if (digits.starts_with('-')) {
    text = "-";
    digits.remove_prefix(1);
  }
  const auto size = static_cast<std::int64_t>(digits.size());
  const std::int64_t scale = value.scale;
  const std::int64_t exponent = size - 1 - scale;
  if (scale == 0) {
    text += digits;
  } else if (scale > 0 && exponent >= -6) {
    if (size > scale) {
      text += digits.substr(0, static_cast<std::size_t>(size - scale));
      text += '.';
      text += digits.substr(static_cast<std::size_t>(size - scale));
    } else {
      text += "0.";
      text.append(static_cast<std::size_t>(scale - size), '0');
      text += digits;
    }
  } else {
    text += digits.substr(0, 1);
    if (size > 1) {
      text += '.';
      text += digits.substr(1);
    }
    if (exponent != 0) {
      text += exponent > 0 ? "E+" : "E";
      text += std::to_string(exponent);
    }
  }
  return text;
}

}  // namespace outrider
