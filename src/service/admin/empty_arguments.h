// The check that keeps an empty argument of a request from being read as "no filter".
//
// It serves the control socket and the HTTP routes alike. Pure.
#pragma once

#include <algorithm>
#include <string>

#include "service/control/control_request.h"

namespace outrider {

/// Fails if an argument is an empty list, or has an empty text.
inline Result<> refuse_empty_arguments(const ControlArguments& arguments) {
  for (const auto& [name, values] : arguments) {
    if (values.empty() || std::ranges::count(values, std::string()) > 0) {
      return fail(ErrorKind::configuration, "argument \"" + name + "\" is empty",
                  "give a value, or leave the argument out");
    }
  }
  return {};
}

}  // namespace outrider
