// Double.toString and Float.toString: the shortest digits that identify a number, in Java's
// notation.
#include <array>
#include <charconv>
#include <cmath>
#include <string>

#include "formats/debezium/java/java_number.h"

namespace outrider {
namespace {

template <typename Real, typename... Precision>
std::string real_chars(Real value, std::chars_format format, Precision... precision) {
  std::array<char, 32> text{};
  char* const end =
      std::to_chars(text.data(), text.data() + text.size(), value, format, precision...).ptr;
  return {text.data(), end};
}

template <typename Real>
std::string java_real_text(Real value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  const double magnitude = std::fabs(static_cast<double>(value));
  if (magnitude == 0 || (magnitude >= 1e-3 && magnitude < 1e7)) {
    const std::string text = real_chars(value, std::chars_format::fixed);
    return text.find('.') == std::string::npos ? text + ".0" : text;
  }
  std::string text = real_chars(value, std::chars_format::scientific);
  // Java prints at least two digits, and chooses the nearest such pair: 4.9E-324 for 5e-324.
  if (text.find('.') == std::string::npos)
    text = real_chars(value, std::chars_format::scientific, 1);
  const std::size_t mark = text.find('e');
  return text.substr(0, mark) + "E" + std::to_string(std::stoi(text.substr(mark + 1)));
}

}  // namespace

std::string java_double_text(double value) { return java_real_text(value); }

std::string java_float_text(float value) { return java_real_text(value); }

}  // namespace outrider
