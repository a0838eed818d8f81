#include "outrider/base/text.h"

#include <algorithm>

namespace outrider {

bool is_alnum_or(std::string_view text, std::string_view others) {
  return std::ranges::all_of(
      text, [others](char c) { return is_alnum(c) || others.find(c) != std::string_view::npos; });
}

std::string to_lower(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = to_lower(c);
  return out;
}

std::string to_upper(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = to_upper(c);
  return out;
}

}  // namespace outrider
