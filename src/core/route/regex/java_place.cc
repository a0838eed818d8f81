#include "core/route/regex/java_place.h"

#include "base/utf8.h"

namespace outrider {

std::string place_in(std::string_view pattern, std::size_t byte) {
  if (byte >= pattern.size()) {
    return " at its end";
  }
  return " at character " + std::to_string(count_characters(pattern.substr(0, byte)) + 1);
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
