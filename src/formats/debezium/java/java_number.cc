#include <cstdint>

#include "formats/debezium/java/java_number.h"
#include "formats/debezium/java/java_values.h"

namespace outrider {
std::string java_decimal_text(const ConnectDecimal& value) {
  const auto size = static_cast<std::int32_t>(value.unscaled.size());
  const std::int32_t after_first = size - (value.unscaled.starts_with('-') ? 2 : 1);
  const std::int64_t exponent = std::int64_t{after_first} - value.scale;
  if (value.scale == 0 || (value.scale > 0 && exponent >= -6)) return plain_text(value);
  return plain_text({value.unscaled, after_first}) + (exponent > 0 ? "E+" : "E") +
         std::to_string(exponent);
}

}  // namespace outrider
