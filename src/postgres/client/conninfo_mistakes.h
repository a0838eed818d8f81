// Mistakes in a connection string: the forms of other drivers, and passwords that slip their place.
//
// libpq takes `host=a;password=b` for a host, and the rest of a password with a "/" for a database;
// every error and log line would then show it. A mistake is told by its form. Of the string only
// the names of a scheme or of a parameter before any password are repeated. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace outrider {

struct ConninfoMistake {
  std::string what;  ///< Empty: nothing more is known.
  std::string hint;
};

/// Why libpq, which knows `keywords`, could not parse `dsn`.
ConninfoMistake unreadable_conninfo(std::string_view dsn, const std::set<std::string>& keywords);

/// Whether `values`, which libpq made of `dsn`, cannot be what was meant.
std::optional<ConninfoMistake> misread_conninfo(std::string_view dsn,
                                                const std::map<std::string, std::string>& values);

}  // namespace outrider
