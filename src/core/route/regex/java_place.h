// Where in a Java pattern an error is, for people: " at character 4", counted from 1, or " at its
// end". Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "core/route/regex/java_pattern.h"

namespace outrider {

std::string place_in(std::string_view pattern, std::size_t byte);

/// For a byte of `made.pcre2`; empty if the place is not known.
std::string place_in_java(const JavaPattern& made, std::string_view pattern, std::size_t byte);

}  // namespace outrider
