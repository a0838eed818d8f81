#include "route/regex/java_place.h"

#include <algorithm>

namespace outrider {

std::string place_in(std::string_view pattern, std::size_t byte) {
  if (byte >= pattern.size()) {
    return " at its end";
  }
  const auto before = pattern.substr(0, byte);
  const auto characters = std::count_if(before.begin(), before.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U;
  });
  return " at character " + std::to_string(characters + 1);
}

std::string place_in_java(const JavaPattern& made, std::string_view pattern, std::size_t byte) {
  if (made.places.empty()) {
    return {};
  }
  std::size_t place = pattern.size();
  for (const auto& [begin, origin] : made.places) {
    if (begin <= byte && byte < made.pcre2.size()) {
      place = origin;
    }
  }
  return place_in(pattern, place);
}

}  // namespace outrider
