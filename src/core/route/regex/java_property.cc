#include "core/route/regex/java_property.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "base/text.h"

namespace outrider {
namespace {

struct NamePair {
  std::string_view java;
  std::string_view pcre2;
};

// Java's POSIX properties are ASCII only, and so are PCRE2's POSIX classes without UCP; the
// properties that PCRE2 has under the same names are Unicode's.
constexpr std::array<std::string_view, 13> kPosixClasses = {
    "Lower", "Upper", "ASCII", "Alpha", "Digit",  "Alnum", "Punct",
    "Graph", "Print", "Blank", "Cntrl", "XDigit", "Space"};

constexpr std::array<NamePair, 10> kBinaryProperties{{{"Alphabetic", "Alphabetic"},
                                                      {"Ideographic", "Ideographic"},
                                                      {"Letter", "L"},
                                                      {"Lowercase", "Lowercase"},
                                                      {"Uppercase", "Uppercase"},
                                                      {"Titlecase", "Lt"},
                                                      {"Punctuation", "P"},
                                                      {"Control", "Cc"},
                                                      {"White_Space", "White_Space"},
                                                      {"Digit", "Nd"}}};

bool is_category(std::string_view name) {
  return (name.size() == 1 || (name.size() == 2 && name[1] >= 'a' && name[1] <= 'z')) &&
         name[0] >= 'A' && name[0] <= 'Z';
}

}  // namespace

bool is_cased_property(std::string_view name) {
  constexpr std::array<std::string_view, 9> kCased{
      "Lu", "Ll", "Lt", "Lower", "Upper", "Lowercase", "Uppercase", "Titlecase", "LC"};
  std::string_view bare = name.substr(0, 2) == "Is" ? name.substr(2) : name;
  return std::find(kCased.begin(), kCased.end(), bare) != kCased.end();
}

std::string pcre2_property(std::string_view name, bool negated, bool in_class) {
  if (std::ranges::count(kPosixClasses, name) > 0) {
    std::string item = (negated ? "[:^" : "[:") + to_lower(name) + ":]";
    return in_class ? item : "[" + item + "]";
  }
  std::string property;
  std::string_view bare = name.substr(0, 2) == "Is" ? name.substr(2) : name;
  const auto* binary = std::ranges::find(kBinaryProperties, bare, &NamePair::java);
  if (bare == "LC") {
    property = "L&";
  } else if (is_category(bare)) {
    property = bare;
  } else if (bare.size() != name.size() && binary != kBinaryProperties.end()) {
    property = binary->pcre2;
  } else if (bare.size() != name.size()) {
    property = "sc:" + std::string(bare);
  } else if (name.substr(0, 7) == "script=") {
    property = "sc:" + std::string(name.substr(7));
  } else if (name.substr(0, 3) == "sc=") {
    property = "sc:" + std::string(name.substr(3));
  } else {
    return {};
  }
  return (negated ? "\\P{" : "\\p{") + property + "}";
}

}  // namespace outrider
