// Java's nested character classes in plain ones: [a-z&&[^x]] is (?:(?=[a-z])[^x]).
//
// Java has unions and intersections of classes, PCRE2 does not. Both texts are Java's syntax and
// mean the same; what has neither comes back as it is, and so does what makes no sense. Pure.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

std::string unfold_java_classes(std::string_view pattern);

}  // namespace outrider
