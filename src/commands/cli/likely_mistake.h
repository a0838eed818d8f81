// What somebody who typed a wrong command line probably meant. Pure.
#pragma once

#include <optional>
#include <string>

namespace CLI {
class App;
}

namespace outrider {

/// What CLI11 would call an unexpected argument, with what was probably meant; nothing if no rule
/// knows better.
std::optional<std::string> likely_mistake(CLI::App& app, int argc, char** argv);

}  // namespace outrider
