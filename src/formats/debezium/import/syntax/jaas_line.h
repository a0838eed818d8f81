// JaasLine: the login module and options of a sasl.jaas.config.
//
// Parsing follows Kafka's JaasConfig: single or double quotes with Java escapes, spaces around "=",
// and comments. If Kafka would reject the line, the parsable parts are kept. Pure; no errors.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

struct JaasLine {
  std::string module;  ///< The login module's class name.
  std::vector<std::pair<std::string, std::string>> options;

  static JaasLine parse(std::string_view text);

  /// Returns the value of the last option with this name; empty if there is none.
  std::string option(std::string_view name) const;
  bool has_option_like(std::string_view start) const;
};

}  // namespace outrider
